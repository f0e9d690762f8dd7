// Tells callers whether this node's replica is current: a quorum has recently confirmed a commit index, and the node
// has applied it. One rule thus covers a node that is partitioned, paused, restarting, healing or far behind. It knows
// nothing about what the callers do with the answer.
#pragma once

#include <map>
#include <optional>
#include <set>

#include "kernel/context.hpp"
#include "kernel/log/replica.hpp"
#include "kernel/requests/reads.hpp"

namespace coterie::engine {

class quorum_watch {
 public:
  quorum_watch(context& c, const std::optional<replica>& r, reads& confirmations)
      : ctx_(c), replica_(r), reads_(confirmations) {}

  /// Serves wire::follow_quorum.
  void follow(call_id, duration timeout);
  bool cancel(call_id id) { return waiting_.erase(id) + admitted_.erase(id) != 0; }
  /// Responds to the callers. It must be called at the end of each turn.
  void respond();
  /// Asks a quorum for a new confirmation if callers depend on one that is getting old.
  void chore();
  bool is_current() const;
  /// Asks a quorum for a confirmation, unless the replica is current.
  void refresh();
  failure why_not_current() const;

 private:
  context& ctx_;
  const std::optional<replica>& replica_;
  reads& reads_;
  std::map<call_id, instant> waiting_;  // with their deadlines
  std::set<call_id> admitted_;
};

}  // namespace coterie::engine
