// What a leader owes the cluster beside the log itself: others' commands, sessions that expire, jobs that fire, and a
// configuration, a view and a feature level that follow the members. Does nothing on nodes that do not lead.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "kernel/context.hpp"
#include "kernel/event_feed.hpp"
#include "kernel/leader/clock_watch.hpp"
#include "kernel/leader/executor.hpp"
#include "kernel/leader/job_watch.hpp"
#include "kernel/leader/views.hpp"
#include "kernel/leader_calls.hpp"
#include "kernel/links.hpp"
#include "kernel/log/replica.hpp"
#include "kernel/members/levels.hpp"
#include "kernel/members/names.hpp"
#include "kernel/members/session.hpp"
#include "kernel/members/upgrade_guard.hpp"
#include "swim/membership.hpp"

namespace coterie::engine {

class leadership final : public leader_calls {
 public:
  leadership(kernel&, const health_monitor&, executor&);

  /// Role, leader or term changed. True: there is another leader, or another term of it.
  bool on_role();
  /// Renewals are for this node to confirm.
  bool leading() const { return keeper_.leading(); }
  /// What is due, and what follows from it.
  void settle();
  instant next_wake() const;

  void submit(machine::command_body) override;
  /// Leader only. False: the log takes nothing now, while leadership is handed over or too much waits for its commit.
  bool propose(std::vector<machine::command_body>);
  /// Asks the leader to remove this node. The request must be repeated until the removal is applied.
  void request_leave();
  void admit_leave(node_id) override;
  /// Returns true while a rise is required, or proposed but not applied. A newcomer might not support that level.
  bool raises_level() const { return is_below_base_level() || raised_ > replica_->core().applied(); }

  // ---- sessions ----
  void on_keepalive(node_id from, const wire::keepalive&) override;
  /// A quorum confirmed this node's leadership, or did not; nullopt: the round was not begun here. What is confirmed to
  /// this node itself is returned.
  std::optional<std::vector<wire::keepalive_ack>> on_round(const raft::read_state&);

  // ---- what is seen of members ----
  void on_member(const swim::event&);
  void on_forgotten(node_id id) { job_watch_.on_gone(id); }
  /// Its process refuses connections.
  void on_refused(node_id);
  /// The log's entries of sessions are applied.
  void on_session_ended(const machine::session_ended&);
  void on_client_opened(session_epoch) override;
  void on_client_ended(session_epoch) override;
  void wake_duties() override { behind_ = behind_ || replica_->leading(); }
  void on_settled();
  /// Tells all nodes whose clocks are wrong.
  void chore();

 private:
  bool is_below_base_level() const { return replica_->machine().globals().level < base_level; }
  void force_base_level();
  void expire_clients();
  void revoke_expired_tokens();
  void reconcile_read_lease();
  void reconcile_view();
  void reap_members();
  void reconcile_level();
  void propose_duties();
  std::vector<wire::keepalive_ack> acknowledge(const std::vector<session_keeper::waiting>&, log_index commit);

  context& ctx_;
  links& links_;
  swim::membership& members_;
  std::optional<replica>& replica_;
  const names& names_;
  const levels& levels_;
  const upgrade_guard& guard_;
  const health_monitor& monitor_;
  executor& executor_;
  event_feed& events_;

  session_keeper keeper_, client_keeper_;
  job_watch job_watch_;
  view_cut cut_;
  clock_report clocks_;
  std::optional<wire::condition> told_clocks_;
  std::map<std::uint64_t, std::vector<session_keeper::waiting>> rounds_;  // renewals that wait for a quorum
  std::map<node_id, log_index> leaves_;  // the removals that this leader has admitted but not applied
  log_index inherited_;                  // the end of the log when this node became the leader
  log_index last_duty_;                  // the last one proposed: wait for it
  log_index raised_;                     // that of the last level
  term_number led_, followed_;           // the last one in which this node, or another, led
  node_id leader_;
  bool leads_ = false, duties_due_ = false, behind_ = false;
  instant next_ = instant::min(), next_clocks_ = instant::min();
};

}  // namespace coterie::engine
