// Operators of queues: they change controls, list, look up and await entries, and retry, cancel or purge them in bulk.
#include <fmt/format.h>

#include "services/queues/queues.hpp"
#include "sim/workload.hpp"

namespace coterie::sim {

namespace {
// This queue never loses its result TTL, which would also end a wait.
constexpr std::string_view awaited_queue = queue_names.front();
constexpr const char* notice_queue = "notices";

wire::entry_filter draw_filter(rng& r, std::uint64_t last_id) {
  wire::entry_filter filter{{last_id - std::min(last_id, 1 + r.below(30)), last_id + 1}};
  if (r.chance(0.3)) filter.group = fmt::format("g{}", r.below(2));
  if (r.chance(0.2)) filter.search = "Q";  // This matches every message.
  if (r.chance(0.3))
    filter.states = r.chance(0.5) ? bit_of(machine::entry_state::dead) : static_cast<machine::entry_states>(r.next());
  return filter;
}
}  // namespace

void workload::operate_queue(std::size_t node, const std::string& queue, rng& r) {
  using machine::entry_action;
  const auto how = r.below(100);
  if (how < 20 || queues.last_id() == 0) return set_controls(node, queue, r);
  const auto id = queues.draw_id(queue, r);
  if (how < 35) return wait_for_entry(node, queues.draw_id(awaited_queue, r));
  const auto filter = r.chance(0.5) ? wire::entry_filter{wire::entry_range::of(id)} : draw_filter(r, queues.last_id());
  if (how < 60) return list_entries(node, {queue, filter, 1 + static_cast<std::uint32_t>(r.below(8)), r.chance(0.5)});
  if (how < 68) return change_entries(node, {queue, entry_action::retry, {{0, queues.last_id() + 1}}});
  const auto action = how < 72 ? entry_action::retry : how < 90 ? entry_action::cancel : entry_action::purge;
  change_entries(node, {queue, action, filter, action == entry_action::purge && r.chance(0.5)});
}

void workload::set_controls(std::size_t node, const std::string& queue, rng& r) {
  machine::queue_control change{queue};
  if (r.chance(0.25)) {
    change.paused = true;
    on_node(node, r.between(10ms, 2s), [=, this] { world_.call(node, wire::control_queue{{queue, false}}); });
  }
  if (r.chance(0.4)) change.max_concurrency = static_cast<std::uint32_t>(r.below(5));
  if (r.chance(0.4)) change.rate_limit = static_cast<std::uint32_t>(3 * r.below(4));
  change.result_ttl = wire::milliseconds(queue != awaited_queue && r.chance(0.3) ? 0 : 1 + r.below(4'000));
  if (is_stage(queue)) change.handler_timeout = wire::milliseconds(100 * r.below(8));
  world_.call(node, wire::control_queue{std::move(change)});
  if (!is_stage(queue) && r.chance(0.5)) use_notices(node, queue);
}

// The target is small and has a worker only now and then, so that notices have to wait.
void workload::use_notices(std::size_t node, const std::string& queue) {
  world_.call(node, wire::set_queue{notice_queue, {.most_entries = 1}});
  world_.call(node, wire::control_queue{{.queue = queue, .on_failure = notice_queue}});
  take_notices(node);
}

void workload::take_notices(std::size_t node) {
  call(node, wire::work_queue{notice_queue}, [this, node](auto, const wire::response& response, bool) {
    if (const auto* working = get_if<wire::working>(&response))
      on_node(node, 1s, [this, node, worker = working->worker] { world_.call(node, wire::end_work{worker}); });
    if (const auto* given = get_if<wire::entry_given>(&response))
      on_node(node, 20ms, [this, node, fence = given->entry.fence] {
        world_.call(node, wire::end_entry{notice_queue, {.fence = fence}});
      });
  });
}

wire::control_queue without_limits(const std::string& queue) {
  return {{.queue = queue, .paused = false, .max_concurrency = 0, .rate_limit = 0, .handler_timeout = 0ms}};
}

void workload::lift_limits(std::size_t node) {
  for (const auto& [name, queue] : queues_in(log.state()).all()) {
    const auto& controls = queue.record().controls;
    if (controls != machine::queue_controls{.result_ttl = controls.result_ttl, .on_failure = controls.on_failure})
      on_node(node, 1ms, [this, node, request = without_limits(name)] { world_.call(node, request); });
    if (name == notice_queue && queue.record().entries != 0) {
      on_node(node, 1ms, [this, node] { take_notices(node); });
      order_entry(node, {notice_queue, queue.record().aside.from});
    }
    // The time of the log may have been set back by hours since the entry was added.
    const auto& scheduled = queue.record().scheduled;
    if (scheduled.count != 0 && machine::time_of_order(scheduled.from) > log.state().globals().last_stamp + 10s)
      change_entries(node, {name, machine::entry_action::retry, {{}, bit_of(machine::entry_state::delayed)}});
  }
}

void workload::list_entries(std::size_t node, const wire::list_entries& request) {
  call(node, request, [=, this, began = world_.now()](auto, const wire::response& response, bool) {
    const auto* page = get_if<wire::entry_page>(&response);
    if (page == nullptr) return;
    marks.add("world.entry_pages");
    queues.listed(request, began, *page);
    auto next = request;
    next.filter.range = page->rest;
    if (!page->rest.empty()) list_elsewhere(node, next);
  });
}

void workload::list_elsewhere(std::size_t node, const wire::list_entries& request) {
  const auto other = (node + 1) % world_.size();
  on_node(other, 1ms, [=, this] { list_entries(other, request); });
}

void workload::wait_for_entry(std::size_t node, std::uint64_t id) {
  const wire::wait_entry request{std::string(awaited_queue), id, 3s};
  call(node, request, [=, this, began = world_.now()](auto, const wire::response& response, bool) {
    if (!holds_alternative<wire::done>(response)) return;
    if (world_.now() - began < world_.shortest(request.wait / 2)) {
      marks.add("world.entries_awaited");
      queues.awaited(request, began);
    }
    list_elsewhere(node, {request.queue, {wire::entry_range::of(id)}});
  });
}

// Two operators purge the same delayed entry at about the time when the leader loads it.
void workload::race_with_load(std::size_t node, const std::string& queue, std::uint64_t id, duration ready_in) {
  rng r(id);
  if (ready_in <= 0s || r.chance(0.5)) return;
  const wire::change_entries purge{queue, machine::entry_action::purge, {wire::entry_range::of(id)}};
  const auto after = std::max<duration>(ready_in - r.between(0ms, 10ms), 1us);
  for (const auto at : {node, (node + 1) % world_.size()}) on_node(at, after, [=, this] { change_entries(at, purge); });
}

void workload::change_entries(std::size_t node, const wire::change_entries& request) {
  const auto number = queues.changing(request);
  call(node, request, [=, this, began = world_.now()](auto, const wire::response& response, bool) {
    const auto* page = get_if<wire::entries_changed>(&response);
    if (page == nullptr) return;
    constexpr std::array names{"world.entries_retried", "world.entries_cancelled", "world.entries_purged"};
    if (!page->ids.empty()) marks.add(names.at(static_cast<std::size_t>(request.action)), page->ids.size());
    queues.changed(number, began, *page);
    list_elsewhere(node, {request.queue, {request.filter.range}});
    auto next = request;
    next.filter.range = page->rest;
    if (!page->rest.empty()) on_node(node, 1ms, [=, this] { change_entries(node, next); });
  });
}

}  // namespace coterie::sim
