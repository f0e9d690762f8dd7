#include "node/ending.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "kernel/leader/succession.hpp"
#include "kernel/members/non_voters.hpp"
#include "node/services.hpp"
#include "raft/quorum.hpp"

namespace coterie::engine {

namespace {
constexpr duration removal_period = 500ms;
constexpr duration next_leader_within = 1s;
constexpr duration min_timeout = 1s;
constexpr duration max_vote_wait = 30s;  // A stop without a timeout must end even if nobody takes the vote.
constexpr int awaited_elections = 3;
}  // namespace

void ending::begin(call_id id, end_wanted how, duration timeout) {
  answer_busy_announcement();
  if (now_) return complete_announced_stop(id, timeout);
  const bool leaving = how == end_wanted::leave;
  if (leaving) {
    if (!all_.leader.joining.is_member())
      return ctx_.refuse(id, errc::unavailable,
                         "the node is not a member yet, so it cannot leave the cluster: stop it instead");
    if (auto why = reason_to_stay(); !why.empty()) return ctx_.refuse(id, errc::unavailable, std::move(why));
    if (!outbox::quorum_contact(&*all_.replica, ctx_.now.steady))
      return ctx_.refuse(id, errc::no_quorum,
                         "leaving the cluster requires contact with a majority of the voters: stop the node instead");
    const auto stays = [this](const auto& m) {
      return may_stay_for(ctx_.self, m.second, all_.members) && all_.members.lives(m.first);
    };
    if (std::ranges::none_of(all_.replica->machine().members(), stays))
      return ctx_.refuse(id, errc::unavailable,
                         "this node cannot leave while all other members that may vote are down: start one of them");
  }
  ctx_.end = how;
  now_ = state{.call = id, .deadline = ctx_.now.steady + std::max(timeout, min_timeout)};
  now_->caller_gives_up = ctx_.now.steady + timeout;
  divide_time();
  if (!leaving) all_.members.say_stopping(ctx_.now);
  if (all_.session.epoch()) all_.outbox.submit_quietly(machine::set_activity{false, true});
  all_.activity.begin_stop();
  all_.services.enter(work_stage::stopping);
  all_.member_waits.begin_stop();
  all_.leader.transfers.begin_stop();
}

std::string ending::reason_to_stay() const {
  const auto& replicated = all_.replica->machine();
  if (replicated.who().member_count() <= 1) return "the last member cannot leave its cluster: stop the node instead";
  const auto stays = [this](const auto& m) { return may_stay_for(ctx_.self, m.second, all_.members); };
  if (std::ranges::any_of(replicated.members(), stays)) return {};
  return "this node cannot leave, because all other members are non-voters: add a member that may vote first";
}

// Both waits get half of the time. At a stop, work gets at least half of the call timeout, as far as that leaves time
// to close the session.
void ending::divide_time() {
  auto& e = *now_;
  const auto now = ctx_.now.steady;
  e.drain_until = now + (e.deadline - now) / 2;
  e.votes_until = std::min(e.drain_until, now + max_vote_wait);
  if (ctx_.end == end_wanted::leave) return all_.leader.executor.offer_vote_until(instant::min());
  e.drain_until = std::clamp<instant>(now + ctx_.opt->call_timeout / 2, e.drain_until, e.deadline - min_timeout / 2);
  all_.leader.executor.offer_vote_until(e.votes_until);
}

bool ending::expects_quorum() const {
  if (!all_.replica) return false;
  if (outbox::quorum_contact(&*all_.replica, ctx_.now.steady)) return true;
  const auto& core = all_.replica->core();
  return ctx_.now.steady - ctx_.had_quorum < awaited_elections * core.longest_election_timeout() &&
         raft::is_quorum(core.conf(), [this](node_id id) { return id == ctx_.self || all_.members.lives(id); });
}

void ending::announce(call_id id, duration timeout, bool keeps_serving) {
  if (now_ || !has_peer()) return ctx_.reply(id, wire::done{});
  // A reload must not take away a lock of the CLI or interrupt a runner.
  if (const auto work = all_.services.pending(work_stage::active); keeps_serving || work.leased || work.running) {
    if (busy_) return busy_->calls.push_back(id);
    const auto now = ctx_.now.steady;
    const auto patience = std::max(timeout, min_timeout);
    all_.leader.executor.offer_vote_until(now + patience / 2);
    // There is only one attempt, because the cluster accepts no writes during a transfer of the leadership.
    busy_ = {{id}, now + patience, hands_over() ? now + next_leader_within : now};
    return;
  }
  begin(id, end_wanted::stop, timeout);
  now_->is_reversible = true;
}

void ending::answer_busy_announcement() {
  if (!busy_) return;
  const auto answered = std::exchange(busy_, std::nullopt);
  for (const auto call : answered->calls) ctx_.reply(call, wire::done{});
  all_.leader.executor.offer_vote_until(instant::min());
}

bool ending::busy_announcement_waits() {
  const auto now = ctx_.now.steady;
  const bool is_transferring = now < busy_->transfer_ends && all_.replica->leader() == ctx_.self;
  return now < busy_->deadline && (is_transferring || awaits_sole_vote());
}

void ending::complete_announced_stop(call_id id, duration timeout) {
  if (!now_->is_reversible) return ctx_.refuse(id, errc::unavailable, "the node is already stopping");
  if (!now_->done) ctx_.reply(now_->call, wire::done{});
  now_->call = id;
  now_->is_reversible = now_->done = false;
  now_->lingers_until.reset();
  const auto patience = std::max(timeout, min_timeout);
  now_->deadline = ctx_.now.steady + patience;
  now_->caller_gives_up = ctx_.now.steady + timeout;
  all_.leader.executor.offer_vote_until(ctx_.now.steady + patience / 2);
}

void ending::resume(call_id id) {
  answer_busy_announcement();
  if (now_ && !now_->is_reversible) return ctx_.refuse(id, errc::unavailable, "the node is stopping and cannot resume");
  if (now_) {
    if (!now_->done) ctx_.reply(now_->call, wire::done{});
    all_.members.say_alive(ctx_.now);
    keep_running();
  }
  ctx_.reply(id, wire::done{});
}

// Drain, (leave the registry,) close the session, hand over leadership, say farewell, go.
bool ending::settle() {
  if (busy_ && !busy_announcement_waits()) answer_busy_announcement();
  // A node that has announced its stop still votes, so it can be elected again.
  if (now_ && now_->done && now_->is_reversible) hands_over();
  if (!now_ || now_->done) return false;
  auto& e = *now_;
  const auto now = ctx_.now.steady;
  const bool late = now >= e.deadline, leaving = ctx_.end == end_wanted::leave;
  if (ctx_.resumed == now && e.deadline - now >= min_timeout) divide_time();
  const bool contact = expects_quorum();
  // A client that went away without giving its lock back may believe in it until the deadline it was told: the session,
  // and with it the lock, must not end before. No renewal is handed on while stopping, so that is within the TTL.
  // So it is with the entry of a queue, and its end has to reach the log before that of the session.
  const auto work = all_.services.pending(work_stage::stopping);
  const bool held = work.leased, untold = contact && work.unreported, busy = (contact && work.running) || work.local;
  // Its work ends meanwhile.
  const bool votes = !leaving && now < e.votes_until && hands_vote_on();
  const bool sole_vote = !leaving && awaits_sole_vote();
  if (!late && (held || untold || votes || sole_vote || (now < e.drain_until && busy))) return false;
  // A peer would start a command's next run as soon as the session ends. The command therefore gets all the time that
  // closing the session does not need, and if it outlasts that, the session expires.
  const bool has_command = work.bounded && !leaving && has_peer();
  if (has_command && contact && now < e.deadline - min_timeout) {
    if (leads_beside_staying_voter()) hands_over();
    return false;
  }
  if (leaving && !all_.leader.joining.is_removed()) {
    // The others have left first, so no leader will admit this node's request.
    if (auto why = reason_to_stay(); !why.empty()) {
      ctx_.refuse(e.call, errc::unavailable, std::move(why));
      keep_running();
      return false;
    }
    // A leader hands over first, so that its own removal is somebody else's work. If it has already asked another
    // leader, it stays, because members that all leave would otherwise pass the leadership around.
    if (!late && e.next_removal == instant::min() && all_.leader.executor.hand_over()) return false;
    if (!held && !late && now >= e.next_removal) {
      e.next_removal = now + removal_period;
      all_.leader.leadership.request_leave();
    }
    if (late) give_up_leaving();
    return false;
  }
  // Out of the registry, but its vote may still be needed to take it out of the configuration (thesis 4.2.2).
  if (leaving && !e.out) {
    // A peer that has applied the removal may have forgotten this node, and would miss its invalidations.
    all_.services.messages.bus.gate().close();
    e.out = all_.leader.joining.is_out();
    if (!e.out && late && !std::exchange(e.late_told, true))
      ctx_.log(
          log_level::warn,
          "this node has left the cluster, but its vote is still needed: it will stop once it is no longer a voter");
    if (!e.out) return false;
  }
  if (!e.session_abandoned) {
    e.session_abandoned = true;
    const bool must_expire = held || has_command;
    e.closed = !all_.session.epoch() || must_expire;
    all_.session.abandon(!must_expire);
    if (!e.closed && contact) return false;
  }
  if (!e.closed && contact && !late) return false;
  if (!leaving && !late && contact && hands_over()) return false;
  if (!completes_farewell()) return false;
  e.done = true;
  // A member may become ready while this node lingers.
  if (e.is_reversible) all_.leader.executor.offer_vote_until(never);
  ctx_.reply(e.call, wire::done{});
  if (leaving) all_.members.say_left(ctx_.now);
  return !e.is_reversible;
}

// The farewell promises that no invalidation follows, so the gate closes first. An announced stop includes it, because
// the node may be killed next.
bool ending::completes_farewell() {
  auto& bus = all_.services.messages.bus;
  bus.gate().close();
  if (!bus.gate().is_closed() && ctx_.opt->bug != planted_bug::late_invalidation) return false;
  const auto now = ctx_.now.steady;
  if (!now_->lingers_until) {
    const bool leaving = ctx_.end == end_wanted::leave;
    // An invalidation without a digest has no weight, so a farewell would not show that it is missing.
    if (bus.has_all_digests()) leaving ? all_.members.prepare_to_leave(ctx_.now) : all_.members.say_farewell(ctx_.now);
    // A peer clears its caches if the leave overtakes the farewell, or the exit overtakes the last invalidations.
    const auto has_spread = (leaving ? now : bus.last_sent()) + all_.members.spread_time();
    // This wait must not make the call time out, so it gets at most half of the remaining time.
    now_->lingers_until = std::min(has_spread, now + (now_->caller_gives_up - now) / 2);
  }
  return now >= *now_->lingers_until || !has_peer();
}

// If all voters have only announced their stops, as during a reload of all machines, the leader stays.
bool ending::hands_over() {
  return ((now_ && !now_->is_reversible) || leads_beside_staying_voter()) && all_.leader.executor.hand_over();
}

bool ending::has_peer() const {
  const auto is_peer = [this](const swim::member& m) { return m.info.id != ctx_.self && !is_gone(m.state); };
  return std::ranges::any_of(all_.members.everybody(), is_peer);
}

bool ending::leads_beside_staying_voter() const {
  return all_.replica && all_.replica->leader() == ctx_.self && has_staying_voter(all_.leader.monitor.replicas());
}

// Else the others would have one voter less until this node is back, and might need it. The leader sees to it, and so
// does not lead itself. Without anybody to take the vote it stays where it is.
bool ending::hands_vote_on() {
  const auto now = ctx_.now.steady;
  // The next leader is not known at once.
  if (!all_.replica || !outbox::quorum_contact(&*all_.replica, now)) return now < now_->led_by_others;
  const auto& conf = all_.replica->core().conf();
  const auto leader = all_.replica->leader();
  // A joint configuration needs a majority of the old voters, too.
  const auto& monitor = all_.leader.monitor;
  const bool waits =
      conf.is_voter(ctx_.self) && (leader != ctx_.self || conf.voters.size() > 1) &&
      (conf.joint() ? has_staying_voter(monitor.replicas()) : votes_can_move(monitor.electable_members()));
  now_->led_by_others = waits ? now + next_leader_within : instant::min();
  // If all voters are stopping, this leader first moves the votes of the others.
  if (waits && !conf.joint() && leads_beside_staying_voter()) all_.leader.executor.hand_over();
  return waits;
}

// The rules are those of tests/model/pair.cpp. Both nodes stay until the change is committed, because neither can start
// alone from the joint configuration. They then wait for the new leader, which closes their sessions.
bool ending::awaits_sole_vote() {
  if (!ctx_.opt->transfer_vote_on_stop || !all_.replica) return false;
  if (all_.leader.executor.offers_vote() && may_find_successor(all_.leader.monitor.electable_members())) return true;
  const auto now = ctx_.now.steady;
  const auto& core = all_.replica->core();
  const bool contact = outbox::quorum_contact(&*all_.replica, now), has_seen_change = now < next_voter_leads_by_;
  const bool is_changing = core.conf().voters.size() == 1 && (core.conf().joint() || !core.conf_committed());
  if (!is_changing) return has_seen_change && !contact;
  if (!contact && !has_seen_change) return false;
  next_voter_leads_by_ = now + next_leader_within;
  return true;
}

void ending::give_up_leaving() {
  if (now_->next_removal == instant::min())
    ctx_.refuse(now_->call, errc::timeout, "the node could not leave the cluster in time and keeps running: try again");
  else
    ctx_.refuse(
        now_->call, errc::indeterminate,
        "leaving was not confirmed in time: the node keeps running, but may still be removed; see coterie members");
  keep_running();
}

void ending::keep_running() {
  now_.reset();
  all_.leader.executor.offer_vote_until(instant::min());
  ctx_.end = end_wanted::none;
  all_.services.messages.bus.gate().open();
  all_.activity.resume();
}

}  // namespace coterie::engine
