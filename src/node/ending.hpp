// The end of a node: stopping, which keeps its place in the cluster, and leaving, which gives it up. Knows the order in
// which things are put down, not what they are.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "kernel/context.hpp"
#include "kernel/leader/parts.hpp"
#include "kernel/log/replica.hpp"
#include "kernel/members/member_waits.hpp"
#include "kernel/members/session.hpp"
#include "kernel/requests/outbox.hpp"
#include "node/activity.hpp"

namespace coterie::engine {

class ending {
 public:
  /// What has to be told that the node ends, or has to come to its own end first.
  struct parts {
    swim::membership& members;
    std::optional<coterie::engine::replica>& replica;
    coterie::engine::session& session;
    coterie::engine::outbox& outbox;
    leader_parts& leader;
    coterie::engine::member_waits& member_waits;
    service_list& services;
    coterie::engine::activity& activity;
  };
  ending(context& c, const parts& p) : ctx_(c), all_(p) {}

  void begin(call_id, end_wanted, duration timeout);
  /// Begins a stop that does not halt the node. Either begin() completes that stop, or resume() reverses it.
  /// A node that keeps serving only hands over its leadership, or the only vote.
  void announce(call_id, duration timeout, bool keeps_serving);
  void resume(call_id);
  /// Returns true once this node has left or stopped. The caller must then send its last gossip, and end it.
  bool settle();
  /// No other session is wanted.
  bool gives_up_session() const { return now_ && (now_->session_abandoned || all_.leader.joining.is_removed()); }
  void on_session_ended(node_id who) {
    if (now_ && who == ctx_.self) now_->closed = true;
  }

 private:
  struct state {
    call_id call;
    bool out = false, closed = false, session_abandoned = false, done = false, late_told = false;
    bool is_reversible = false;
    instant deadline, votes_until{}, drain_until{}, next_removal = instant::min();
    instant led_by_others = instant::min();  // at the latest, while it waits to hand its vote on
    instant caller_gives_up{};               // This is before the deadline if the call's timeout is very short.
    std::optional<instant> lingers_until{};  // It is set at the farewell.
  };
  /// The announcements of a node that keeps serving. They are answered when its leadership or its vote has moved.
  struct busy_announcement {
    std::vector<call_id> calls;
    instant deadline, transfer_ends;
  };
  /// Decides how much of the time until the deadline the node spends waiting for its vote to move and its work to end.
  void divide_time();
  /// Returns true if the node has contact with a quorum, or will have it after the election that is probably under way.
  bool expects_quorum() const;
  bool busy_announcement_waits();
  void answer_busy_announcement();
  void complete_announced_stop(call_id, duration timeout);
  /// Returns why the registry does not let this node leave, or an empty string.
  std::string reason_to_stay() const;
  /// Takes the next step of the farewell. Returns true once the other members have had the time to receive it.
  bool completes_farewell();
  void give_up_leaving();
  void keep_running();
  /// Returns true while this node leads and may yet hand that over.
  bool hands_over();
  bool has_peer() const;
  bool leads_beside_staying_voter() const;
  /// Its vote is on its way to another member.
  bool hands_vote_on();
  /// Returns true while the only vote of the cluster is moving, or may still move away from this node.
  bool awaits_sole_vote();
  context& ctx_;
  parts all_;
  std::optional<state> now_;
  std::optional<busy_announcement> busy_;
  instant next_voter_leads_by_ = instant::min();
};

}  // namespace coterie::engine
