// Decides to which members the only voter wants to give its vote while it keeps running (docs/internals/consensus.md
// 1.4). It does not know whether they are fit for the vote, or how the configuration changes.
#pragma once

#include <optional>
#include <vector>

#include "kernel/context.hpp"
#include "kernel/log/replica.hpp"
#include "swim/membership.hpp"

namespace coterie::engine {

class succession {
 public:
  succession(const context& c, swim::membership& m, const std::optional<replica>& r)
      : ctx_(c), members_(m), replica_(r) {}

  /// This node leads from now on.
  void on_lead();
  /// An operator wants that member, which may be this node, to have the vote. The request expires unless it is
  /// repeated.
  void on_request(node_id);
  /// This node has announced a stop, or has withdrawn the announcement.
  void on_announcement(bool is_stopping);
  /// Returns the members that should have the vote instead of this leader, sorted by id.
  std::vector<node_id> successors();
  /// Gossips whether this node transfers its vote, and whether it wants the vote of a passive voter.
  void chore();

 private:
  /// Returns the active members that want the vote if this node's machine is passive, and otherwise none.
  std::vector<node_id> active_partners() const;

  const context& ctx_;
  swim::membership& members_;
  const std::optional<replica>& replica_;
  node_id requested_;
  instant requested_until_ = instant::min();
  instant settled_at_ = instant::min(),
          chosen_until_ = instant::min();  // Before these, a passive voter keeps its vote.
  instant announced_until_ = instant::min();
};

/// Returns true if the member has the setting transfer-vote-on-stop.
bool transfers_vote_on_stop(node_id, const swim::membership&);
/// Returns true if it also runs a version that transfers its vote at an operator's request.
bool transfers_vote_on_request(node_id, const swim::membership&);

}  // namespace coterie::engine
