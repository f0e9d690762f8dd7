// What follows from the log on every node: applied entries told to whoever waits for them, received states, confirmed
// reads, and the own session kept alive.
#include <utility>

#include <fmt/format.h>

#include "base/overloaded.hpp"
#include "node/node.hpp"

namespace coterie::engine {

void node::abstain() {
  if (ctx.abstains()) replica->core().stand_back(ctx.now.steady + 1min, ctx.now.steady);
  if (ctx.is_replaced) session.abandon(false);
}

bool node::settle_log() {
  if (!replica) return false;
  abstain();
  bool busy = false;
  while (replica->settle() || comparisons.take_marker()) busy = true;
  if (!replica->beyond().empty()) return ctx.halt(node_end::failed, replica->beyond()), false;
  if (replica->take_installed()) on_installed();
  if (replica->take_role_changed()) {
    if (leader->leadership.on_role()) on_new_leader();
    leader->executor.on_role();
    pace.look_at_leader(*replica, members, distances);
  }
  if (auto applied = replica->take_applied(); !applied.empty()) {
    for (auto& a : applied) ctx.work_on({.entry = a.index, .term = a.term}, [&] { on_applied(a); });
    leader->leadership.on_settled();
  }
  for (const auto& r : replica->take_reads())
    if (!relay_up.on_answer(r)) on_read_state(r);
  for (const auto& r : relay_up.take_reads()) on_read_state(r);
  each_service(*this, [](auto& service) { service.on_log_settled(); });
  early.on_level(level());
  for (const auto& done : reads.take()) ctx.work_on({done.call}, [&] { done.serve({done.call, done.deadline}); });
  return reads.ask() || busy;
}

// A new leader takes no commands yet.
void node::on_new_leader() {
  report.log_leader();
  session.hurry();
  clients.renewals.on_new_leader();
  if (replica->core().leader_commits()) session.open_now();
}

void node::on_applied(applied_command& a) {
  if (a.configuration) return tree.on_change();
  // The answer first: it says which request of ours the grant or claim that follows belongs to. That of a duplicate is
  // news when the number was used up by a cancellation.
  if (a.session && a.session == session.epoch()) {
    outbox.on_applied(a.session, a.seq, a.outcome.result);
    outbox.deliver_answers();
  }
  each_service(*this, [&](auto& service) { service.on_applied(a); });
  // Later entries get the present time, because readers resume a stream of events by its times.
  events.at_time(a.time < start_time ? a.time : ctx.now.wall, [&] {
    for (const auto& h : a.outcome.happened) on_happening(h);
  });
  lost_locks.on_applied(a);
}

void node::on_happening(const machine::happening& h) {
  const bool is_kernels = h.is_in<machine::kernel_happenings>();
  if (is_kernels) on_kernel_happening(h);
  each_service(*this, [&](auto& service) { service.on_happening(h); });
  if (const auto* x = get_if<machine::session_opened>(&h)) {
    if (session.epoch() == x->session.epoch && std::exchange(has_former, false))
      disk.write({forget_former()}, false, nobody{});
    activities.look(x->session.node);
  }
  if (const auto* x = get_if<machine::session_ended>(&h)) ending.on_session_ended(x->node);
  if (is_kernels) report.announce(h);
  if (is_kernels) member_feed.on_happening(h);
  each_service(*this, [&]<class Service>(Service& service) {
    if (h.is_in<typename lists_of<typename Service::state>::happenings>()) service.announce(h);
  });
  overview.on_happening(h);
}

void node::on_kernel_happening(const machine::happening& h) {
  visit_in(machine::kernel_happenings(), h,
           overloaded{
               [&](const machine::session_opened& x) { session.on_opened(x.session); },
               [&](const machine::session_ended& x) {
                 session.on_ended(x.epoch);
                 leader->leadership.on_session_ended(x);
               },
               [&](const machine::activity_changed& x) { activities.look(x.node); },
               [&](const machine::member_changed& x) {
                 tree.on_change();
                 if (x.what == machine::member_change::failed) ctx.stats.add("view.failed");
                 if (x.what == machine::member_change::back) ctx.stats.add("view.back");
                 if (x.member.removed) {
                   departures.on_removed(x.member.id);
                 } else if (x.member.id != ctx.self) {
                   links.learn(x.member.id, x.member.at);
                 }
               },
               [&](const machine::key_bound& x) { members.bind(x.id, x.key); },
               [&](const machine::level_raised& x) {
                 if (replica->core().applied() > ctx.recovered_end)  // Otherwise, a restart is replaying the entry.
                   ctx.log(log_level::info,
                           fmt::format("feature level {} was reached, and the cluster now uses it", x.level));
                 levels.on_level();
               },
           });
}

void node::on_installed() {
  const auto& m = replica->machine();
  ctx.log(log_level::info,
          fmt::format("snapshot received: this node was behind, and now has the cluster's data up to entry {} from {}",
                      replica->core().applied(), names.of(replica->snapshot_source())));
  events.say("state.received", {});
  for (const auto& [id, x] : m.members())
    if (!x.removed && id != ctx.self && !links.up(id)) links.learn(id, x.at);
  levels.on_level();
  const auto before = session.epoch();
  session.on_sessions(m.sessions());
  if (session.epoch() && session.epoch() != before) jobs.calls.on_session();
  outbox.on_sessions(m.session(session.epoch()));
  outbox.deliver_answers();
  each_part(*this, [&]<class Part>(Part& part) {
    if constexpr (requires { part.on_installed(m); })
      part.on_installed(m);
    else if constexpr (requires { part.on_installed(); })
      part.on_installed();
    else
      static_assert(
          !requires { &Part::on_installed; }, "on_installed() takes a machine, or nothing");
  });
  for (const auto& [name, j] : journals_in(m).all()) journals.calls.on_grew(name, j.last, *replica);
  tree.on_change();
}

void node::on_read_state(const raft::read_state& r) {
  if (const auto mine = leader->leadership.on_round(r))
    for (const auto& a : *mine) on_keepalive_ack(a);
  else
    reads.on_answer(r, next_request_tick);
}

// ---- the own session -----------------------------------------------------------------------------------------------

// A node that cannot store the log does not learn of the locks and the work that its session is given, so it would
// block them. A hung or full disk may recover, so the session lasts for as long as the application holds anything with
// it.
bool node::lets_session_expire() {
  constexpr duration longest_hang = 40s;
  if (ctx.abstains()) return true;
  const bool has_hung = disk_watch.is_hung() && disk.write_lag() >= longest_hang;
  if (!has_hung && replica->stuck_for() < longest_hang) return false;
  if (!session.epoch()) return true;
  return !pending(work_stage::stopping).leased && !jobs.calls.is_running() &&
         !kv_in(replica->machine()).owns(session.epoch());
}

void node::tend_session() {
  if (!replica) return;
  // Commands may still go on that have locks in the cluster that this node came from.
  const bool may_open = level() >= base_level && leader->joining.is_member() && ctx.now.steady >= old_locks_until;
  auto w = session.tend(may_open, ending.gives_up_session(), activity.wanted());
  if (w.lapsed) {
    each_part(*this, [&]<class Part>(Part& part) {
      if constexpr (requires { part.on_lapsed(w.old); })
        part.on_lapsed(w.old);
      else if constexpr (requires { part.on_lapsed(); })
        part.on_lapsed();
      else
        static_assert(
            !requires { &Part::on_lapsed; }, "on_lapsed() takes a session_epoch, or nothing");
    });
    outbox.on_session_over(w.old);
    outbox.deliver_answers();
  }
  if (lets_session_expire()) return;
  if (w.open) {
    w.open->active = activity.opens_active();
    leader->leadership.submit(*w.open);
  }
  for (auto c : w.close) {
    jobs.calls.complete(c);
    leader->leadership.submit(std::move(c));
  }
  if (!w.renew) return;
  const wire::keepalive k{
      session.epoch(), *w.renew, {unanswered.begin(), unanswered.end()}, replica->core().leader_term()};
  unanswered.clear();
  if (leader->leadership.leading())
    leader->leadership.on_keepalive(ctx.self, k);
  else
    relay.renew(k, session.left() < session.ttl() / 2, *replica);
}

// The leader confirmed a renewal, by a message or, here, by itself.
void node::on_keepalive_ack(const wire::keepalive_ack& a) {
  if (clients.renewals.on_ack(a)) return;
  if (const auto sent = session.sent_at(a.epoch, a.id); sent && a.commit)
    reads.on_confirmed(a.commit, opt.bug == planted_bug::young_age ? ctx.now : *sent);
  if (!session.on_ack(a.epoch, a.id, a.ended)) return;
  each_part(*this, []<class Part>(Part& part) {
    constexpr bool has = requires { part.on_renewed(); };
    static_assert(
        has || !requires { &Part::on_renewed; }, "on_renewed() takes nothing");
    if constexpr (has) part.on_renewed();
  });
}

}  // namespace coterie::engine
