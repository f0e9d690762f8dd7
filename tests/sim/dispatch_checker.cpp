#include "sim/dispatch_checker.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "services/queues/queues.hpp"

namespace coterie::sim {

dispatch_checker::dispatch_checker(world& w, committed_log& log, counters& marks)
    : world_(w), log_(log), marks_(marks) {
  if (!w.has_controls() && !w.has_pipeline()) return;
  log.told.emplace_back([this](const committed_log::item& command) { after_command(command.came); });
  log.jumped.emplace_back([this] {
    recent_.clear();
    notices_.reset();
  });
}

void dispatch_checker::after_command(const machine::applied& command) {
  const auto& queues = queues_in(log_.state());
  for (const auto& event : command.happened)
    if (const auto* taken = get_if<machine::entry_taken>(&event))
      check_delivery(*queues.find(taken->queue), taken->card);
  check_notices(command);
  for (const auto& [name, queue] : queues.all()) {
    if (queue.record().controls.rate_limit == 0) recent_.erase(name);
    check_timeouts(queue);
    for (const auto& [fence, delivery] : queue.record().detached) {
      if (!delivery.timed_out) continue;
      marks_.add("world.handlers_outlive_grace");
      const auto* has = queue.deliveries().find(delivery.session);
      if (has == nullptr || !has->stopping.contains(fence))
        world_.watch.violation(fmt::format("{}: entry {} timed out, but its stop is not listed", name, delivery.id));
    }
  }
}

// The workload has one target, to which it adds nothing itself, and never switches the notices off.
void dispatch_checker::check_notices(const machine::applied& command) {
  const auto& queues = queues_in(log_.state());
  const machine::queue* target = nullptr;
  std::uint64_t failures = 0, notices = 0;
  for (const auto& event : command.happened)
    if (const auto* dead = get_if<machine::entry_put_aside>(&event))
      failures += !queues.find(dead->queue)->record().controls.on_failure.empty();
  for (const auto& [name, queue] : queues.all()) {
    const auto& record = queue.record();
    const auto expired = record.totals.expired - std::exchange(expired_[name], record.totals.expired);
    if (record.controls.on_failure.empty()) continue;
    target = queues.find(record.controls.on_failure);
    failures += expired;
    notices += queue.notices().size();
  }
  if (notices != 0) marks_.add("world.notices_wait");
  if (notices != 0 && machine::has_room(target->record(), 1, 0))
    world_.watch.violation("a failure notice waits although its target has room");
  if (target != nullptr) notices += target->record().totals.added;
  if (const auto before = std::exchange(notices_, notices); before && notices - *before != failures)
    world_.watch.violation(fmt::format("{} final failures have caused {} notices", failures, notices - *before));
}

void dispatch_checker::check_timeouts(const machine::queue& queue) {
  for (const auto& [id, card] : queue.lanes().in_memory()) {
    const auto timeout = std::max(card.details.handler_timeout, queue.record().controls.handler_timeout);
    if (card.place != machine::entry_place::taken || timeout.count() == 0) continue;
    if (card.details.unconfirmed_stop) continue;  // Its worker confirms the timeout, or its session ends.
    if (std::ranges::none_of(queue.deliveries().deadlines(), [entry = id](const auto& d) { return d.second == entry; }))
      world_.watch.violation(fmt::format("{}: the handler of entry {} has lost its timeout", queue.record().name, id));
  }
}

void dispatch_checker::check_delivery(const machine::queue& queue, const machine::entry_card& card) {
  const auto& record = queue.record();
  const auto check_limit = [&](const char* what, std::size_t used, std::size_t limit) {
    if (limit != 0 && used > limit)
      world_.watch.violation(fmt::format("{}: entry {} exceeds the {} of {}", record.name, card.id, what, limit));
  };
  if (record.controls.paused) world_.watch.violation(fmt::format("{} delivers while it is paused", record.name));

  std::size_t active = 0, slots = 0;
  for (const auto& [id, other] : queue.lanes().in_memory()) {
    if (other.place != machine::entry_place::taken) continue;
    ++active;
    if (other.session == card.session) ++slots;
  }
  for (const auto& [fence, delivery] : record.detached)
    if (delivery.session == card.session) ++slots;
  check_limit("concurrency limit", active, record.controls.max_concurrency);
  if (active == record.controls.max_concurrency) marks_.add("world.concurrency_limit_reached");
  if (const auto worker = record.workers.find(card.session); worker != record.workers.end())
    check_limit("worker's concurrency", slots, worker->second.places);

  auto& times = recent_[record.name];
  times.push_back(log_.state().lived());
  while (times.front() + record.controls.rate_period <= times.back()) times.pop_front();
  check_limit("rate limit", times.size(), record.controls.rate_limit);
  if (times.size() == record.controls.rate_limit) marks_.add("world.rate_limit_reached");
}

}  // namespace coterie::sim
