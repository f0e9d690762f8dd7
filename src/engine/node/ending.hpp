// The end of a node: stopping, which keeps its place in the cluster, and leaving, which gives it up. Knows the order in
// which things are put down, not what they are.
#pragma once

#include <optional>

#include "engine/context.hpp"
#include "engine/leader/handovers.hpp"
#include "engine/leader/joining.hpp"
#include "engine/leader/leadership.hpp"
#include "engine/members/member_waits.hpp"
#include "engine/members/session.hpp"
#include "engine/node/activity.hpp"
#include "engine/requests/outbox.hpp"
#include "engine/services/jobs/job_calls.hpp"
#include "engine/services/journal_calls.hpp"
#include "engine/services/locks/lock_calls.hpp"
#include "engine/services/queues/queue_work.hpp"

namespace coterie::engine {

class ending {
 public:
  /// What has to be told that the node ends, or has to come to its own end first.
  struct parts {
    swim::membership& members;
    std::optional<coterie::engine::replica>& replica;
    coterie::engine::session& session;
    coterie::engine::outbox& outbox;
    coterie::engine::leadership& leadership;
    coterie::engine::joining& joining;
    coterie::engine::handovers& handovers;
    coterie::engine::member_waits& member_waits;
    lock_calls& locks;
    job_calls& jobs;
    queue_work& queues;
    journal_calls& journals;
    coterie::engine::activity& activity;
  };
  ending(context& c, const parts& p) : ctx_(c), all_(p) {}

  void begin(call_id, end_wanted, duration timeout);
  /// True when this node has left: what members_ says of it is to be sent, then it is written down.
  bool settle();
  /// No other session is wanted.
  bool gives_up_session() const { return now_ && (now_->session_abandoned || all_.joining.is_removed()); }
  void on_session_ended(node_id who) {
    if (now_ && who == ctx_.self) now_->closed = true;
  }

 private:
  struct state {
    call_id call;
    bool out = false, closed = false, session_abandoned = false, done = false, late_told = false;
    instant deadline, drain_until, next_removal = instant::min();
    instant led_by_others = instant::min();  // at the latest, while it waits to hand its vote on
  };
  void give_up_leaving();
  /// Its vote is on its way to another member.
  bool hands_vote_on();
  /// Returns true if the leader can still move votes to the members that keep running.
  bool votes_can_move() const;
  context& ctx_;
  parts all_;
  std::optional<state> now_;
};

}  // namespace coterie::engine
