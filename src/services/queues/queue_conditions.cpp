#include "services/queues/queue_conditions.hpp"

#include <algorithm>
#include <map>
#include <utility>

#include <fmt/format.h>

#include "services/queues/queue_rows.hpp"
#include "services/queues/queues.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t described_queues = 3;  // in one summary
constexpr std::uint64_t failures_for_warning = 5;
constexpr std::chrono::milliseconds stall_time = 5min;

auto whole_seconds(std::chrono::milliseconds d) { return std::chrono::ceil<std::chrono::seconds>(d).count(); }

const char* cause_of_backlog(const wire::queue_info& q) {
  if (q.controls.paused) return "it is paused";
  if (q.places == 0) return "it has no worker";
  if (q.controls.rate_limit != 0 || q.controls.max_concurrency != 0)
    return "its rate or concurrency limit may be too low";
  return "its workers may be too few, or too slow";
}

std::string backlog_text(const machine::queue& queue, const wire::queue_info& q, wall_time lived) {
  const auto& o = q.options;
  if (o.warn_length != 0 && q.length() > o.warn_length)
    return fmt::format("has {} waiting entries, more than {}: {}", q.length(), o.warn_length, cause_of_backlog(q));
  if (o.warn_age.count() == 0 || q.oldest <= o.warn_age) return {};
  if (const auto group = queue.lanes().longest_blocked();
      group && group->since < queue.lanes().due_since().value_or(lived))
    return fmt::format("has an entry that has waited for {} s: its group '{}' is blocked by entry {}",
                       whole_seconds(q.oldest), group->name, group->head);
  return fmt::format("has an entry that has been ready for {} s: {}", whole_seconds(q.oldest), cause_of_backlog(q));
}

std::string limit_text(const machine::queue& queue, const machine::machine& m) {
  const auto& r = queue.record();
  if (const auto waiting = queue.notices().size(); waiting != 0)
    return fmt::format("{}has {} failure notice{} for which the queue {} has no room",
                       waiting >= m.max().waiting_notices ? "delivers nothing, because it " : "", waiting,
                       waiting == 1 ? "" : "s", r.controls.on_failure);
  if (std::ranges::any_of(r.lines, &machine::lane_record::blocked))
    return "has reached its limit of active groups: entries of new groups wait until other groups finish";
  const auto keys = queues_in(m).key_count(r.name), room = key_room(m, r.name);
  if (keys <= 4 * room) return {};  // at most 80% of its quota
  return fmt::format("holds {} idempotency keys and has room for only {} more: shorten its deduplication window", keys,
                     room);
}

// A handler that has not reached its timeout is not hung, however long it takes.
std::string stall_text(const machine::queue& queue, wall_time lived) {
  const auto limit = std::min(stall_time, queue.record().options.warn_age);
  if (limit.count() == 0 || queue.deliveries().by_session().empty() || !queue.deliveries().deadlines().empty())
    return {};
  wall_time last_delivery{};
  for (const auto& [session, worker] : queue.record().workers)
    last_delivery = std::max(last_delivery, worker.served_at);
  if (last_delivery == wall_time() || lived - last_delivery <= limit) return {};
  return fmt::format("has only handlers that have been running for more than {} s", whole_seconds(limit));
}

/// Names the entries of the first worker that is passive but still has any.
std::string drain_text(const machine::queue& queue, const machine::machine& m) {
  constexpr std::size_t named = 3;
  for (const auto& [epoch, has] : queue.deliveries().by_session()) {
    const auto* session = m.session(epoch);
    if (has.active.empty() || session == nullptr || session->active) continue;
    std::vector<std::string> ids;
    for (auto id = has.active.begin(); id != has.active.end() && ids.size() < named; ++id)
      ids.push_back(std::to_string(*id));
    return fmt::format("has the {} {} at the passive {} {}{}", ids.size() == 1 ? "entry" : "entries",
                       wire::some_names(ids, has.active.size()), session->is_client ? "instance" : "node",
                       queue.lanes().find(*has.active.begin())->details.worker,
                       session->is_client ? fmt::format(" (session {})", epoch.value) : "");
  }
  return {};
}

/// A limit that stops the queue comes before its backlog, which more workers could not reduce.
wire::conditions conditions_of_queue(const machine::queue& queue, const wire::queue_info& q, const replica& log) {
  wire::conditions all;
  const auto add = [&](wire::condition_code code, const std::string& text, const char* remedy) {
    if (!text.empty())
      all.push_back(wire::make_condition(code, fmt::format("the queue {} {}", q.name, text), remedy, {q.name}));
  };
  add("queue_limit", limit_text(queue, log.machine()), "see coterie queue list");
  if (q.failure_streak >= failures_for_warning && q.rate == 0 && q.length() + q.taken > 0)
    add("queue_failing", fmt::format("has failed or lost its last {} deliveries", q.failure_streak),
        "read the errors with coterie queue entries NAME --failed, and fix the handler or its dependency");
  add("queue_backlog", backlog_text(queue, q, log.lived()), "see coterie queue list");
  add("queue_stalled", stall_text(queue, log.lived()),
      "restart the workers if they hang, and set a limit with coterie queue set NAME --handler-timeout DURATION");
  if (q.aside > 0)
    add("dead_letters", fmt::format("has {} dead letter{}", q.aside, q.aside == 1 ? "" : "s"),
        "read the errors with coterie queue show NAME, and then run coterie queue retry or coterie queue remove");
  add("drain_waiting", drain_text(queue, log.machine()),
      "wait for the handlers, or force the drain with coterie instance revoke SESSION or by stopping the node");
  if (q.length() > 0 && q.controls.paused)
    add("queue_paused", fmt::format("is paused, with {} waiting", q.length()), "run coterie queue resume NAME");
  else if (q.length() > 0 && q.places == 0)
    add("queue_without_workers", fmt::format("has no worker, with {} waiting", q.length()), "start a worker");
  return all;
}
}  // namespace

std::string warning_of(const machine::queue& queue, const wire::queue_info& q, const replica& log) {
  for (auto& c : conditions_of_queue(queue, q, log))
    if (c.level != wire::severity::notice && !c.is("dead_letters")) return std::move(c.summary);
  return {};
}

void add_queue_conditions(const replica& log, wire::conditions& all) {
  std::map<std::string, wire::condition> by_code;
  for (const auto& [name, queue] : queues_in(log.machine()).all())
    for (const auto& c : conditions_of_queue(queue, statistics_of(queue, log), log)) {
      const auto [it, is_first] = by_code.try_emplace(c.code, c);
      if (is_first) continue;
      if (++it->second.count <= described_queues) it->second.summary += "; " + c.summary;
      it->second.subjects.emplace_back(name);
    }
  for (auto& [code, c] : by_code) {
    if (c.count > described_queues) c.summary += fmt::format("; and {} more", c.count - described_queues);
    if (const auto at = c.remedy.find("NAME"); at != std::string::npos && c.count == 1)
      c.remedy.replace(at, 4, c.subjects.front());
    all.push_back(std::move(c));
  }
}

}  // namespace coterie::engine
