#include "services/queues/queue_rows.hpp"

#include <algorithm>
#include <vector>

#include "services/queues/queue_conditions.hpp"

namespace coterie::engine {

wire::queue_entry entry_of(const machine::entry_card& c, machine::entry_text t) {
  return {{std::move(t.type),
           std::move(t.message),
           std::move(t.key),
           c.group,
           c.priority,
           t.delay,
           t.expires,
           c.details.handler_timeout,
           std::move(t.traceparent),
           t.binary,
           {},
           std::move(t.tracestate),
           c.details.attempts},
          c.id,
          c.fence,
          c.attempt,
          t.created,
          c.error,
          c.details.started_stamp != wall_time() ? std::optional(c.details.postponements) : std::nullopt};
}

wire::entry_status status_of(machine::entry_card c, machine::entry_text t, machine::milliseconds leapt) {
  // A time without a stamp is the end of a delay, which an outage postpones, or was stored below level 6.
  const auto time_of_day = [leapt](wall_time lived, wall_time stamp) {
    return stamp != wall_time() || lived == wall_time() ? stamp : lived + leapt;
  };
  const auto state = machine::state_of(c);
  auto& d = c.details;
  return {.entry = entry_of(c, std::move(t)),
          .state = state,
          .stopping = state == machine::entry_state::active && d.fate != machine::entry_fate::none,
          .losses = c.losses,
          .due = time_of_day(c.due, c.due_stamp),
          .started = time_of_day(d.started, d.started_stamp),
          .finished = is_final(state) ? time_of_day(d.decided, d.decided_stamp) : wall_time(),
          .worker = std::move(d.worker),
          .progress = std::move(d.progress),
          .result = std::move(d.result),
          .has_history = d.failures != 0};
}

std::vector<wire::worker_info> workers_of(const machine::queue& q) {
  constexpr std::size_t max_listed = 100;
  std::vector<wire::worker_info> out;
  for (const auto& [session, worker] : q.record().workers) {
    auto& info = out.emplace_back(wire::worker_info{worker.name, worker.places});
    if (const auto* has = q.deliveries().find(session)) {
      info.active = static_cast<std::uint32_t>(has->active.size());
      info.stopping = static_cast<std::uint32_t>(has->stopping.size());
    }
    if (out.size() == max_listed) break;
  }
  return out;
}

wire::queue_info statistics_of(const machine::queue& q, const replica& log) {
  const auto& r = q.record();
  const auto lived = log.lived();
  wire::queue_info out{
      .name = r.name, .options = r.options, .due = q.lanes().due(), .later = r.later.count + r.scheduled.count};
  out.taken = q.deliveries().active();
  out.controls = r.controls;
  out.finished = r.finished.count;
  out.aside = r.aside.count;
  out.behind = r.entries - out.due - out.later - out.taken - out.aside;
  out.bytes = r.bytes;
  for (const auto& [session, worker] : r.workers)
    if (log.machine().may_work(session)) out.places += worker.places;
  out.oldest = lived - std::min(q.lanes().due_since().value_or(lived), lived);
  if (const auto group = q.lanes().longest_blocked()) out.oldest = std::max(out.oldest, lived - group->since);
  out.rate = q.rate(lived);
  out.totals = r.totals;
  out.failure_streak = r.failure_streak;
  return out;
}

wire::queue_info described(const machine::queue& q, const replica& log) {
  auto out = statistics_of(q, log);
  out.warning = warning_of(q, out, log);
  return out;
}

}  // namespace coterie::engine
