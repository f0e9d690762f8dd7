#include "services/queues/queue_rows.hpp"

#include <algorithm>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "services/queues/queues.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t named_queues = 3;  // in one warning

const char* advice_for(const wire::queue_info& q) {
  if (q.controls.paused) return "it is paused";
  if (q.places == 0) return "it has no worker";
  if (q.controls.rate_limit != 0 || q.controls.max_concurrency != 0)
    return "its rate or concurrency limit may be too low";
  return "its workers may be too few, or too slow";
}

std::string warning_of(const wire::queue_info& q, const std::optional<machine::blocked_group>& oldest_group) {
  using std::chrono::seconds;
  const auto& o = q.options;
  const auto advice = advice_for(q);
  if (o.warn_length != 0 && q.length() > o.warn_length)
    return fmt::format("the queue {} has {} waiting entries, more than {}: {}", q.name, q.length(), o.warn_length,
                       advice);
  if (o.warn_age.count() == 0 || q.oldest <= o.warn_age) return {};
  if (oldest_group)
    return fmt::format("the queue {} has an entry that has waited for {} s: its group '{}' is blocked by entry {}",
                       q.name, std::chrono::ceil<seconds>(q.oldest).count(), oldest_group->name, oldest_group->head);
  return fmt::format("the queue {} has an entry that has been ready for {} s: {}", q.name,
                     std::chrono::ceil<seconds>(q.oldest).count(), advice);
}

/// A limit that stops the queue is reported before its length and age, which more workers could not improve.
std::string limit_warning(const machine::queue_record& r, const machine::machine& m) {
  if (std::ranges::any_of(r.lines, &machine::lane_record::blocked))
    return fmt::format(
        "the queue {} has reached its limit of active groups: entries of new groups wait until other groups finish",
        r.name);
  const auto keys = queues_in(m).key_count(r.name), room = key_room(m, r.name);
  if (keys <= 4 * room) return {};  // at most 80% of its quota
  return fmt::format(
      "the queue {} holds {} idempotency keys and has room for only {} more: shorten its deduplication window", r.name,
      keys, room);
}
}  // namespace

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

wire::queue_info described(const machine::queue& q, const replica& log) {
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
  auto group = q.lanes().longest_blocked();
  if (group && lived - group->since <= out.oldest) group.reset();
  if (group) out.oldest = lived - group->since;
  out.rate = q.rate(lived);
  out.totals = r.totals;
  out.warning = limit_warning(r, log.machine());
  if (out.warning.empty()) out.warning = warning_of(out, group);
  return out;
}

std::string about_queues(const replica& log) {
  std::vector<std::string> all;
  for (const auto& [name, q] : queues_in(log.machine()).all())
    if (auto info = described(q, log); !info.warning.empty()) all.push_back(std::move(info.warning));
  if (all.empty()) return {};
  const auto others = all.size() - std::min(all.size(), named_queues);
  all.resize(all.size() - others);
  if (others > 0) all.push_back(fmt::format("and {} more with warnings", others));
  return fmt::format("{}; see coterie queue list", fmt::join(all, "; "));
}

}  // namespace coterie::engine
