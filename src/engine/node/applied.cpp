// What follows from the log on every node: applied entries told to whoever waits for them, received states, confirmed
// reads, and the own session kept alive.
#include <utility>

#include <fmt/format.h>

#include "base/overloaded.hpp"
#include "engine/node/node.hpp"

namespace coterie::engine {

bool node::settle_log() {
  if (!replica) return false;
  bool busy = false;
  while (replica->settle()) busy = true;
  if (!replica->beyond().empty()) return ctx.halt(node_end::failed, replica->beyond()), false;
  if (replica->take_installed()) on_installed();
  if (replica->take_role_changed()) {
    if (leadership.on_role()) on_new_leader();
    placement.on_role();
    pace.look_at_leader(*replica, members, distances);
  }
  if (auto applied = replica->take_applied(); !applied.empty()) {
    for (auto& a : applied) on_applied(a);
    leadership.on_settled();
  }
  for (const auto& r : replica->take_reads())
    if (!relay_up.on_answer(r)) on_read_state(r);
  for (const auto& r : relay_up.take_reads()) on_read_state(r);
  // Thousands of appends may be applied in a turn: for those who wait for them they are one event a journal.
  for (const auto& [journal, last] : std::exchange(grown, {})) {
    journals.on_grew(journal, last, *replica);
    events.say("journal.appended", {{"journal", journal}, {"last", fmt::format("{}", last)}});
  }
  if (const auto revision = std::exchange(revised, 0); revision != 0)
    events.say("register.changed", {{"revision", fmt::format("{}", revision)}});
  for (const auto& done : reads.take()) serve(done.call, done.what, {}, done.deadline);
  return reads.ask() || busy;
}

// A new leader takes no commands yet, and a new cluster raises its level before its nodes are ready.
void node::on_new_leader() {
  session.hurry();
  client_renewals.on_new_leader();
  if (replica->core().leader_commits() && replica->machine().globals().level == opt.level) session.open_now();
}

void node::on_applied(applied_command& a) {
  if (a.configuration) return tree.on_change();
  // The answer first: it says which request of ours the grant or claim that follows belongs to. That of a duplicate is
  // news when the number was used up by a cancellation.
  if (a.session && a.session == session.epoch()) {
    outbox.on_applied(a.session, a.seq, a.outcome.result);
    settle_answers();
  }
  client_polls.on_applied(a.outcome);
  if (a.orders_job) leadership.on_job_order();
  if (!a.unregistered_runner.empty()) leadership.on_runner_withdrawn(a.unregistered_runner);
  for (const auto& h : a.outcome.happened) {
    on_happening(h);
    report.on_happening(h);
    overview.on_happening(h);
  }
}

void node::on_happening(const machine::happening& h) {
  std::visit(overloaded{
                 [&](const machine::session_opened& x) {
                   session.on_opened(x.session);
                   leadership.on_session_opened();
                   if (session.epoch() == x.session.epoch) jobs.on_session();
                   if (session.epoch() == x.session.epoch && std::exchange(has_former, false))
                     disk.write({forget_former()}, false, nobody{});
                   activities.look(x.session.node);
                 },
                 [&](const machine::session_ended& x) {
                   session.on_ended(x.epoch);
                   leadership.on_session_ended(x);
                   jobs.on_ended(x.epoch);
                   ending.on_session_ended(x.node);
                 },
                 [&](const machine::activity_changed& x) {
                   activities.look(x.node);
                   leadership.on_activity_changed(x.node);
                 },
                 [&](const machine::lock_granted& x) {
                   locks.on_granted(x);
                   client_locks.on_granted(x.holder);
                 },
                 [&](const machine::lock_waited& x) { locks.on_waited(x); },
                 [&](const machine::lock_broken& x) { locks.on_broken(x); },
                 [&](const machine::run_claimed& x) { jobs.on_claimed(x); },
                 [&](const machine::run_cancelled& x) { jobs.on_cancelled(x); },
                 [&](const machine::run_finished& x) {
                   jobs.on_finished(x);
                   leadership.on_run_finished();
                 },
                 [&](const machine::journal_grew& x) { grown[x.journal] = x.last; },
                 [&](const machine::kv_changed& x) {
                   revised = x.revision;
                   kv_reads.on_changed(x);
                   kv_watches.on_changed(x);
                 },
                 [&](const machine::entry_taken& x) { queues.on_taken(x); },
                 [&](const machine::entry_stopped& x) { queues.on_stopped(x); },
                 [&](const machine::entry_finished& x) { entry_calls.on_finished(x.id); },
                 [&](const machine::entry_put_aside& x) { entry_calls.on_finished(x.id); },
                 [&](const machine::client_changed& x) {
                   leadership.on_client_changed(x);
                   client_lists.on_changed(x);
                   if (x.has_ended()) client_locks.on_client_ended(x.epoch);
                 },
                 [&](const machine::token_changed&) { tokens.on_changed(replica->machine()); },
                 [&](const machine::member_changed& x) {
                   tree.on_change();
                   if (x.what == machine::member_change::failed) ctx.stats.add("view.failed");
                   if (x.what == machine::member_change::back) ctx.stats.add("view.back");
                   if (x.member.removed) {
                     links.forget(x.member.id);
                     // Nobody looks for it any more; that it left it says itself.
                     const auto* seen = members.find(x.member.id);
                     if (seen && seen->state == swim::member_state::unreachable) members.forget(x.member.id);
                   } else if (x.member.id != ctx.self) {
                     links.learn(x.member.id, x.member.at);
                   }
                 },
                 [&](const machine::key_bound& x) { members.bind(x.id, x.key); },
                 [&](const machine::level_raised& x) {
                   ctx.log(log_level::info,
                           fmt::format("every member supports feature level {}: the cluster now uses it", x.level));
                   levels.on_level();
                   // A new single-node cluster, such as a test fixture, has nobody else to wait for.
                   if (x.level == opt.level && replica->machine().members().size() == 1) session.open_now();
                 },
                 // Only followers of the event stream care about these: see report.cpp.
                 [](const machine::lock_freed&) {},
                 [](const machine::run_waits&) {},
                 [](const machine::job_changed&) {},
                 [](const machine::job_paused&) {},
                 [](const machine::job_retimed&) {},
                 [](const machine::job_assigned&) {},
                 [](const machine::journal_trimmed&) {},
             },
             h);
}

void node::settle_answers() {
  for (const auto& a : outbox.take_answers())
    if (!locks.on_answer(a) && !jobs.on_answer(a) && !queues.on_answer(a) && !queue_orders.on_answer(a) &&
        !entry_calls.on_answer(a) && !client_locks.on_answer(a))
      submissions.on_answer(a);
}

void node::on_installed() {
  const auto& m = replica->machine();
  ctx.log(log_level::info, fmt::format("snapshot received: log at {}", replica->core().applied()));
  events.say("state.received", {});
  for (const auto& [id, x] : m.members())
    if (!x.removed && id != ctx.self && !links.up(id)) links.learn(id, x.at);
  levels.on_level();
  const auto before = session.epoch();
  session.on_sessions(m.sessions());
  if (session.epoch() && session.epoch() != before) jobs.on_session();
  outbox.on_sessions(m.session(session.epoch()));
  settle_answers();
  each_part(*this, [&]<class Part>(Part& part) {
    if constexpr (requires { part.on_installed(m); })
      part.on_installed(m);
    else if constexpr (requires { part.on_installed(); })
      part.on_installed();
    else
      static_assert(
          !requires { &Part::on_installed; }, "on_installed() takes a machine, or nothing");
  });
  for (const auto& [name, j] : m.journals()) journals.on_grew(name, j.last, *replica);
  tree.on_change();
}

void node::on_read_state(const raft::read_state& r) {
  if (const auto mine = leadership.on_round(r))
    for (const auto& a : *mine) on_keepalive_ack(a);
  else
    reads.on_answer(r, next_request_tick);
}

void node::settle_locks(bool& busy) {
  for (auto& q : inquiries.take_own()) {
    busy = true;
    locks.on_question(ctx.self, std::move(q));
  }
  for (auto& r : locks.take_replies()) {
    busy = true;
    if (r.to == ctx.self)
      inquiries.on_reply(std::move(r.what));
    else
      links.send(r.to, std::move(r.what));
  }
  for (auto& f : inquiries.take()) {
    busy = true;
    if (!locks.on_inquired(f) && !guards.on_inquired(f) && !client_locks.on_inquired(f))
      lock_lists.on_inquired(std::move(f));
  }
}

// ---- the own session -----------------------------------------------------------------------------------------------

void node::tend_session() {
  if (!replica) return;
  // Commands may still go on that have locks in the cluster that this node came from.
  const bool may_open = joining.is_member() && ctx.now.steady >= old_locks_until;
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
    settle_answers();
  }
  if (w.open) {
    w.open->active = activity.opens_active();
    leadership.submit(*w.open);
  }
  for (auto c : w.close) {
    jobs.complete(c);
    leadership.submit(std::move(c));
  }
  if (!w.renew) return;
  const wire::keepalive k{
      session.epoch(), *w.renew, {unanswered.begin(), unanswered.end()}, replica->core().leader_term()};
  unanswered.clear();
  if (leadership.leading())
    leadership.on_keepalive(ctx.self, k);
  else
    relay.renew(k, session.left() < session.ttl() / 2, *replica);
}

// The leader confirmed a renewal, by a message or, here, by itself.
void node::on_keepalive_ack(const wire::keepalive_ack& a) {
  if (client_renewals.on_ack(a)) return;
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
