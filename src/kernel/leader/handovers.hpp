// Transfers leadership to another voter when this node stops, its disk is full or failing, or an operator requests it.
#pragma once

#include <map>
#include <string>

#include "kernel/context.hpp"
#include "kernel/leader/lead_placement.hpp"
#include "kernel/leader/succession.hpp"
#include "kernel/links.hpp"
#include "kernel/log/replica.hpp"
#include "kernel/members/names.hpp"
#include "swim/membership.hpp"

namespace coterie::engine {

class handovers {
 public:
  handovers(context& c, links& l, swim::membership& m, std::optional<replica>& r, const names& n, lead_placement& p,
            succession& s)
      : ctx_(c), links_(l), members_(m), replica_(r), names_(n), placement_(p), succession_(s) {}

  /// As the leader: asks a voter that answers to take over, the best whose disk has room. True while there are other
  /// voters, so while it may happen yet.
  bool hand_over();
  /// The others hear of it: who has room should lead.
  void on_disk_space(bool low);
  /// A leader that may take no data stands in the way of those that could (docs/internals/consensus.md 1.6).
  void relieve();

  /// An operator's wish, from whatever node: repeated to whoever leads until it is so. In a pair, the vote moves too.
  void begin(call_id, const std::string& node, instant deadline);
  /// The same, as the leader hears of it.
  void on_wish(node_id to);
  void retry();
  void cancel(call_id id) { wishes_.erase(id); }
  bool waits() const { return !wishes_.empty(); }
  void begin_stop();

 private:
  /// Returns true if there is only one vote, and an operator can move it.
  bool has_movable_vote() const;
  /// Returns why that member cannot be made the leader, or an empty string.
  std::string obstacle(node_id to) const;
  bool is_fulfilled(node_id to) const;
  void pass_on(node_id to);
  bool attempt(node_id to, motive);
  struct last_attempt {
    log_index commit;
    duration backoff{};
    instant again = instant::min();
  };
  struct wish {
    node_id to;
    instant deadline, again;
  };
  context& ctx_;
  links& links_;
  swim::membership& members_;
  std::optional<replica>& replica_;
  const names& names_;
  lead_placement& placement_;
  succession& succession_;
  std::map<call_id, wish> wishes_;
  std::map<node_id, last_attempt> attempts_;  // It has the voters that have not led since a transfer to them.
  instant next_relief_ = instant::min();
};

}  // namespace coterie::engine
