// Carries out every transfer of the leadership and every change of the voters that the rules or an operator ask for,
// with their guards and backoff. Raft itself transfers the leadership in two cases, without regard to the health table:
// when the leader's disk or commit index stalls, and when a committed configuration has taken the leader's vote.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "kernel/leader/damper.hpp"
#include "kernel/leader/health_monitor.hpp"
#include "kernel/leader/voters.hpp"

namespace coterie::engine {

class executor {
 public:
  executor(kernel& k, health_monitor& m) : k_(k), monitor_(m) {}

  /// The role, the leader or the term has changed.
  void on_role();
  /// Builds the health table and acts on it. The leader calls this every 100 ms.
  void reconcile();
  /// An operator wants that member, which may be this node, to lead. Only the leader acts on it.
  void on_request(node_id to);
  /// Transfers the leadership at once, because this node is stopping. Returns false unless it leads several voters.
  bool hand_over();
  /// Until that time, this node transfers its vote to a ready standby whenever it is the only voter.
  void offer_vote_until(instant);
  bool offers_vote() const;

 private:
  struct last_attempt {
    log_index commit;  ///< at the time of the attempt
    duration backoff{};
    instant retry_at = instant::min();
  };

  /// These return true if a transfer has begun.
  bool transfer(const member_row& target, motive);
  bool fall_back(const health_table&, bool is_stopping);
  void relieve(const health_table&);
  void place_leader(const health_table&);
  std::vector<node_id> successors(const health_table&);
  void plan_sole_vote(const health_table&);
  void change_voters(const health_table&);

  kernel& k_;
  health_monitor& monitor_;
  term_number term_;  // of the last leader that was known
  instant leads_since_ = instant::min();

  lead_damper damper_;
  std::vector<lead_candidate> ranking_;
  std::string lead_zone_;
  std::map<node_id, last_attempt> attempts_;  // It has the voters that have not led since a transfer to them.
  instant next_placement_ = instant::min(), next_vote_report_ = instant::min();

  vote_plans plans_;
  node_id requested_;  // An operator wants the only vote to go there.
  instant requested_until_ = instant::min(), offers_vote_until_ = instant::min(), probe_expires_ = instant::min();
  instant chosen_until_ = instant::min();  // An operator wants it to stay here, although this machine is passive.
  instant next_spread_ = instant::min();
};

}  // namespace coterie::engine
