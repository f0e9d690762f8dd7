// Changes of the keys of all members, for an operator. The node that is asked orders each member to change its own key
// file, itself at last, and tells what came of it. Keys pass through here; what a node has is known by name only.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>

#include "kernel/context.hpp"
#include "kernel/links.hpp"
#include "kernel/log/replica.hpp"
#include "swim/membership.hpp"
#include "wire/peer.hpp"

namespace coterie::engine {

class key_changes {
 public:
  key_changes(context& c, links& l, const swim::membership& m, const std::optional<replica>& r)
      : ctx_(c), links_(l), members_(m), replica_(r) {}

  void begin(call_id, wire::change_keys, instant deadline);
  /// Members that were told to change their files do that.
  void cancel(call_id);
  void retry();
  bool waits() const { return !changes_.empty(); }

  void on_order(node_id from, wire::key_order);
  void on_report(node_id from, const wire::key_report&);
  void on_changed(const key_file_changed&);

 private:
  struct part {
    std::string name;
    instant asked = instant::min();
    std::optional<wire::key_report> said{};
  };
  struct change {
    call_id call;
    wire::change_keys what;
    instant begun, deadline;
    bool ordered = false;
    std::map<node_id, part> parts{};
  };
  /// An order that this node got. It is done once, however often it comes.
  struct task {
    std::uint64_t id = 0;
    node_id from;
    std::optional<wire::key_report> said{};
  };

  /// False when it is over.
  bool work(std::uint64_t id, change&);
  /// Why it can't begin; empty = it can.
  std::string obstacle(const wire::change_keys&) const;
  void list_members(change&) const;
  std::string why_not(const swim::member&, wire::key_change) const;
  void order_others(std::uint64_t id, change&);
  void say(task&);

  context& ctx_;
  links& links_;
  const swim::membership& members_;
  const std::optional<replica>& replica_;
  std::map<std::uint64_t, change> changes_;
  std::deque<task> tasks_;  // the last ones
};

}  // namespace coterie::engine
