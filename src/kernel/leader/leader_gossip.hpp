// What the leader gossips, so that every node's status can show it: why it leads, how many voters it has to spare, and
// whose address it cannot reach.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kernel/leader/damper.hpp"
#include "kernel/leader/health_monitor.hpp"
#include "kernel/leader/tolerance.hpp"

namespace coterie::engine {

class leader_gossip {
 public:
  leader_gossip(kernel& k, const health_monitor& m) : k_(k), monitor_(m) {}

  void publish_reason(const std::vector<lead_candidate>& ranking, const lead_damper::verdict&, bool is_held);
  /// Publishes the vote report if this node leads: at once if the number has fallen, and otherwise at most once per
  /// second.
  void publish_votes();

 private:
  kernel& k_;
  const health_monitor& monitor_;
  std::string reason_;
  std::optional<vote_report> votes_;
  instant next_votes_ = instant::min();
};

/// Returns the predicate of a sentence about the voter that takes over for this motive.
std::string_view advantage_of_successor(motive);

/// These return nothing if that leader has not published it yet, or runs the first release.
std::string reason_of(node_id leader, const swim::membership&);
std::optional<vote_report> votes_reported_by(node_id leader, const swim::membership&);

/// A leader of the first release closes the connection on a report or on the question whether a node may stop, and
/// does not move the votes of stopping nodes. A newer leader may advertise that level too, if its operator holds it.
bool accepts_reports(node_id leader, const swim::membership&);
bool moves_votes(node_id leader, const swim::membership&);

}  // namespace coterie::engine
