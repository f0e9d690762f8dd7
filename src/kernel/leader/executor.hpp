// Carries out every transfer of the leadership and every change of the voters that the rules or an operator ask for,
// with their guards and backoff. The only other transfer is Raft's own, when the leader's disk stalls.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "kernel/leader/damper.hpp"
#include "kernel/leader/health_monitor.hpp"
#include "kernel/leader/leader_gossip.hpp"
#include "kernel/leader/succession.hpp"
#include "kernel/leader/voters.hpp"

namespace coterie::engine {

class executor {
 public:
  executor(kernel& k, health_monitor& m, succession& s) : k_(k), monitor_(m), succession_(s) {}

  /// The role, the leader or the term has changed.
  void on_role();

  // ---- who leads ----
  /// Moves the leadership to the best voter once the damper allows it, and renews what the leader gossips.
  void chore();
  /// Moves it without backoff, once this leader's disk has been nearly full or failing for a second.
  void relieve_disk();
  void on_disk_space(bool is_low);
  /// Moves it without backoff, because this node is stopping. Returns false if it does not lead, or is the only voter.
  bool hand_over();
  /// Moves it to the voter that an operator has chosen, or keeps it here. This node must be the leader.
  void on_request(node_id to);

  // ---- who votes ----
  /// Proposes the next configuration if one is due. The leader calls this every 100 ms.
  void reconcile_voters();
  /// Until that time, this node transfers its vote to a ready standby whenever it is the only voter.
  void offer_vote_until(instant);
  bool offers_vote() const;

 private:
  struct failed_transfer {
    log_index commit;  ///< at the time of the attempt
    duration backoff{};
    instant retry_at = instant::min();
  };

  void hold();
  void place_leader();
  /// These return true if a transfer has begun.
  bool fall_back(const health_table&, bool is_stopping);
  bool transfer(const member_row& target, motive);
  void renew_readiness_probe();

  kernel& k_;
  health_monitor& monitor_;
  succession& succession_;
  leader_gossip gossip_{k_, monitor_};
  node_id leader_;
  term_number term_;

  lead_damper damper_;
  std::vector<lead_candidate> ranking_;
  std::optional<std::string> lead_zone_;
  std::map<node_id, failed_transfer> failures_;  // It has the voters that have not led since a transfer to them.
  instant next_placement_ = instant::min(), next_relief_ = instant::min();

  vote_plans plans_;
  instant probe_expires_ = instant::min(), offers_vote_until_ = instant::min(), next_spread_ = instant::min();
};

}  // namespace coterie::engine
