// Connects queues to the state machine: see machine/service_state.hpp.
#include "base/overloaded.hpp"
#include "services/queues/queues.hpp"

namespace coterie::machine {
namespace {

std::string worker_name(const turn& t, session_epoch epoch) {
  const auto* s = t.who.session(epoch);
  if (t.level < level_with::queue_control || s == nullptr) return {};
  if (s->is_client) return t.state.clients().name_of(epoch);
  const auto* m = t.who.member(s->node);
  return m != nullptr ? m->name : std::string();
}

}  // namespace

answer queue_table::execute(turn& t, command_body& body) {
  return visit_in(commands(), body,
                  overloaded{
                      [&](queue_add& c) {
                        if (const auto forgotten = c.resent_after ? forgotten_key(t, c) : std::nullopt)
                          if (auto no = refuse_resend(t, c.resent_after, *forgotten)) return *no;
                        return add(t, std::move(c), t.who, t.globals.last_entry_id);
                      },
                      [&](queue_work& c) { return set_worker(t, c, worker_name(t, t.session), t.who); },
                      [&]<class Command>(Command& c) { return this->apply(t, std::move(c), t.who); },
                  });
}

void queue_table::recall_work(turn& t, const session_end& end) {
  if (!end.is_client) return end_session(t, end.epoch, end.expired, t.who);
  t.session = end.epoch;
  end_client(t, end.started, t.who);
}

void queue_table::on_activity(turn& t, session_epoch epoch, bool takes_work) {
  if (takes_work) on_active(t, epoch, t.who);
}

void queue_table::on_level_raised(turn& t) {
  name_workers([&](session_epoch epoch) { return worker_name(t, epoch); });
}

void queue_table::add_duties(const machine& m, const outlook& look, duty_plan& plan) const {
  const auto now = look.lived(m.globals());
  const bool needs_stamp = now - m.lived() >= longest_unstamped && waits_for_time(m.lived(), m.max());
  if (const auto next = next_forget(); needs_stamp || (next && *next <= now))
    plan.add(duty_stage::retention, queue_forget_keys{});
}

std::optional<wall_time> queue_table::next_duty(const machine& m, wall_time now) const {
  const auto next = next_forget();
  return next ? std::optional(std::max(*next + m.globals().leapt, now + milliseconds(1))) : std::nullopt;
}

void queue_table::load(const machine&, const record& r) {
  visit_in(records(), r,
           overloaded{[](const entry_text&) {}, [](const entry_attempt&) {}, [&](const auto& x) { this->restore(x); }});
}

void queue_table::loaded(machine& m) { restored(m.max()); }

void add_fields(digest_builder& d, const lane_record& r) {
  d.add(r.count, r.from, r.shrunk, r.removed, r.loaded, r.blocked, r.blocked_due);
}

void add_fields(digest_builder& d, const queue_record& r) {
  const auto& o = r.options;
  d.add('u', r.name, o.attempts, o.pause, o.longest_pause, o.key_window, o.warn_age, o.most_entries, o.most_bytes,
        o.warn_length);
  d.add(r.clock, r.entries, r.bytes, r.later, r.aside, r.later_grown, r.later_lowest, r.workers.size());
  for (const auto& line : r.lines) d.add(line);
  for (const auto& [session, w] : r.workers) d.add(session, w.places, w.served, w.served_at, w.succeeded_at, w.name);
  d.add(r.totals.added, r.totals.done, r.totals.failed, r.totals.expired, r.takings, r.period, r.done_now,
        r.done_before, r.key_shift, r.last_expiry);
  const auto& c = r.controls;
  d.add(c.paused, c.max_concurrency, c.rate_limit, c.rate_period, c.handler_timeout, c.result_ttl);
  d.add(r.totals.cancelled, r.totals.timed_out, r.finished, r.finished_bytes, r.last_finished);
  for (const auto& bucket : r.recent) d.add(bucket.last, bucket.count);
  for (const auto& [fence, x] : r.detached) d.add(fence, x.session, x.id, x.timed_out, x.since);
  if (r.scheduled_grown != 0) d.add(r.scheduled, r.scheduled_grown, r.scheduled_lowest);
  if (r.forgotten_removal != 0 || r.forgotten_key) d.add(r.forgotten_removal, r.forgotten_key);
  if (r.kept_attempts != 0) d.add('F', r.kept_attempts);
  if (!c.on_failure.empty()) d.add('n', c.on_failure);
}

void add_fields(digest_builder& d, const queue_removal& r) {
  d.add('r', r.clock, r.time);
  for (const auto id : r.ids) d.add(id);
}

void add_fields(digest_builder& d, const queue_group& r) { d.add('p', r.name, r.head, r.behind); }

void add_fields(digest_builder& d, const queue_key& r) {
  d.add('d', r.queue, r.key, r.id, r.until);
  if (r.stored) d.add(r.stored);
}

void add_fields(digest_builder& d, const entry_card& c) {
  d.add('t', c.id, c.place, c.order, c.priority, c.group, c.size, c.attempt, c.losses, c.due, c.ends, c.error,
        c.session, c.fence);
  const auto& details = c.details;
  d.add(details.handler_timeout, details.started, details.fate, details.decided, details.worker, details.progress);
  for (const auto session : details.failed_by) d.add(session);
  if (details.keeps_timeout) d.add('k');
  if (details.unconfirmed_stop) d.add('s', details.unconfirmed_stop);
  if (details.attempts != 0 || details.postponements != 0 || details.failures != 0)
    d.add(details.attempts, details.postponements, details.failures);
  for (const auto stamp : {c.due_stamp, details.started_stamp, details.decided_stamp})
    if (stamp != wall_time()) d.add(stamp);
}

}  // namespace coterie::machine
