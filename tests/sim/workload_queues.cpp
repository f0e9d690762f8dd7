// Clients of queues: they add entries of all kinds, work on them, fail, ignore their stops, are killed, and ask for
// entries to be tried again or removed.
#include <array>
#include <utility>

#include <fmt/format.h>

#include "base/random.hpp"
#include "services/queues/queues.hpp"
#include "sim/workload.hpp"

namespace coterie::sim {

namespace {
using machine::work_outcome;
using std::chrono::milliseconds;
constexpr std::array<std::uint8_t, 4> some_priorities{4, 4, 0, 9};

machine::queue_item draw_item(rng& r, std::string message, bool has_key) {
  machine::queue_item item{"t", std::move(message)};
  if (has_key) item.key = item.message;
  if (r.chance(0.6)) item.group = fmt::format("g{}", r.below(r.chance(0.7) ? 2 : 8));
  item.priority = some_priorities.at(r.below(some_priorities.size()));
  if (r.chance(0.15)) item.delay = milliseconds(1 + r.below(r.chance(0.5) ? 20 : 6'000));
  if (r.chance(0.05)) item.expires = item.delay + milliseconds(1 + r.below(2'000));
  return item;
}
}  // namespace

std::vector<std::string> workload::queues_in_use() const {
  std::vector<std::string> names;
  if (world_.has_queues()) names.assign(queue_names.begin(), queue_names.end());
  if (world_.has_pipeline()) names.insert(names.end(), stage_names.begin(), stage_names.end());
  return names;
}

void workload::use_queue(const operation& o) {
  rng r(o.x);
  const std::string queue = queue_names.at(o.name % queue_names.size());
  if (!declared_.contains(queue)) return;
  if (world_.has_pipeline() && r.chance(0.4)) return use_pipeline(o.node, r);
  if (world_.has_controls() && r.chance(0.4)) return operate_queue(o.node, queue, r);
  const auto how = r.below(100);
  if (how < 6) return end_worker(o.node, queue, how < 3);
  if (how < 10) return retry_aside(o.node, queue);
  if (how < 20) return order_entry(o.node, {queue, queues.last_id() - r.below(20), machine::entry_order::remove});
  // Several callers come in the same turn.
  for (auto callers = r.chance(0.3) ? 3 : 1; callers > 0; --callers) {
    wire::add_entries a{queue};
    const bool has_keys = r.chance(0.3);
    for (auto n = 1 + r.below(r.chance(0.1) ? 12 : 2); n > 0; --n)
      a.items.push_back(draw_item(r, fmt::format("q{}", ++next_message_), has_keys));
    for (auto& item : a.items)
      if (item.delay.count() % 2 == 1) item.not_before = world_.right_walls().first + std::exchange(item.delay, 0ms);
    if (world_.has_controls() && r.chance(0.1)) a.items.back().handler_timeout = 2s;
    if (has_keys && r.chance(0.3)) a.items.push_back(a.items.front());
    add_entries(o.node, a, has_keys ? r.below(3) : 0);
  }
}

void workload::use_pipeline(std::size_t node, rng& r) {
  if (declared_.size() != queues_in_use().size()) return;
  const std::string stage = stage_names.at(r.below(stage_names.size()));
  const auto how = r.below(100);
  if (how < 8) return end_worker(node, stage, how < 4);
  if (how < 25) return retry_aside(node, stage);
  if (how < 45) return set_controls(node, stage, r);
  transfers.transfer(node, r);
}

/// Who has keys may say the same again, on another node, whatever came of it.
void workload::add_entries(std::size_t node, const wire::add_entries& a, std::uint64_t repeats) {
  for (const auto& item : a.items) queues.adding(a.queue, item);
  call(node, a, [this, node, a, repeats](auto, const wire::response& w, bool) {
    if (const auto* added = get_if<wire::appended>(&w)) {
      ++acknowledged;
      if (added->ids.size() != a.items.size()) return world_.watch.violation("an add has more or fewer ids than items");
      for (std::size_t i = 0; i < a.items.size(); ++i) {
        queues.added(a.items[i].message, added->ids[i]);
        if (world_.has_controls()) race_with_load(node, a.queue, added->ids[i], a.items[i].delay);
      }
    }
    const auto next = (node + 1) % world_.size();
    if (repeats > 0) on_node(next, repeats * 300ms, [this, next, a, repeats] { add_entries(next, a, repeats - 1); });
  });
}

void workload::order_entry(std::size_t node, const wire::order_entry& o) {
  call(node, o, [this, number = queues.ordering(o)](auto, const wire::response& w, bool) {
    if (const auto* changed = get_if<wire::queue_changed>(&w)) queues.ordered(number, changed->is);
  });
}

void workload::retry_aside(std::size_t node, const std::string& queue) {
  call(node, wire::list_aside{queue, 0, 5}, [this, node, queue](auto, const wire::response& w, bool) {
    if (const auto* list = get_if<wire::entry_list>(&w))
      for (const auto& e : list->entries)
        on_node(node, 1ms, [this, node, queue, id = e.id] { order_entry(node, {queue, id}); });
  });
}

// ---- workers

void workload::begin_worker(std::size_t node, const std::string& queue) {
  const auto again = [this, node, queue] { on_node(node, 500ms, [this, node, queue] { begin_worker(node, queue); }); };
  machine::queue_options o{.attempts = 3, .pause = 50ms, .longest_pause = 1s};
  o.key_window = std::chrono::duration_cast<milliseconds>(queue_checker::key_window);
  call(node, wire::set_queue{queue, o}, [this, node, queue, again](auto, const wire::response& set, bool) {
    if (!holds_alternative<wire::done>(set)) return again();
    declared_.insert(queue);
    const auto id = world_.next_call();
    workers_[id] = {node, queue};
    call(node, wire::work_queue{queue, 1 + static_cast<std::uint32_t>(id.value % 3)},
         [this, again](engine::call_id worker, const wire::response& w, bool last) {
           on_work(worker, w);
           if (last && workers_.erase(worker) != 0) again();
         });
  });
}

void workload::on_work(engine::call_id id, const wire::response& w) {
  const auto it = workers_.find(id);
  if (it == workers_.end()) return;
  auto& worker = it->second;
  if (const auto* g = get_if<wire::entry_given>(&w)) {
    works(worker.node, "gets an entry");
    if (is_stage(worker.queue)) return start_stage(id, g->entry);
    const auto until = world_.when(worker.node, g->deadline_raw_ns, g->deadline_boot_ns);
    worker.has[g->entry.fence] = {queues.given(worker.node, worker.queue, g->entry, until)};
    rng r(g->entry.fence);
    // Operators need running handlers to cancel.
    const auto usual = world_.has_controls() && !draining_ && r.chance(0.2) ? 1s : 30ms;
    const auto takes = r.between(0ms, !draining_ && r.chance(0.02) ? 8s : usual);
    on_node(worker.node, takes, [this, id, fence = g->entry.fence] { end_entry(id, fence); });
    if (world_.has_controls() && takes > 100ms && r.chance(0.3)) {
      const wire::change_entries cancel{
          worker.queue, machine::entry_action::cancel, {wire::entry_range::of(g->entry.id)}};
      on_node(worker.node, r.between(0ms, takes), [this, node = worker.node, cancel] { change_entries(node, cancel); });
    }
  } else if (const auto* renewed = get_if<wire::lock_renewed>(&w)) {
    for (const auto& [fence, e] : worker.has)
      if (!e.stopped && e.work != 0)
        queues.extended(e.work, world_.when(worker.node, renewed->deadline_raw_ns, renewed->deadline_boot_ns));
  } else if (const auto* stop = get_if<wire::stop_entry>(&w)) {
    if (const auto e = worker.has.find(stop->fence); e != worker.has.end()) e->second.stopped = true;
    if (rng(stop->fence).fork().chance(0.7))
      on_node(worker.node, 1ms, [this, id, fence = stop->fence] { end_entry(id, fence); });
  }
}

void workload::start_stage(engine::call_id id, const wire::queue_entry& entry) {
  auto& worker = workers_.at(id);
  worker.has[entry.fence] = {};
  const auto later = [this, node = worker.node](duration delay, auto then) { on_node(node, delay, std::move(then)); };
  const auto write = [this, node = worker.node](wire::request request, const auto& then) {
    call(node, std::move(request), [then](auto, const wire::response& response, bool) { then(response); });
  };
  const auto finish = [this, id, fence = entry.fence](work_outcome outcome) { end_stage(id, fence, outcome); };
  transfers.handle(worker.queue, entry, {later, write, finish});
}

void workload::end_stage(engine::call_id id, std::uint64_t fence, work_outcome outcome) {
  if (const auto worker = workers_.find(id); worker != workers_.end() && worker->second.has.erase(fence) != 0)
    world_.call(worker->second.node, wire::end_entry{worker->second.queue, {.fence = fence, .what = outcome}});
}

void workload::end_entry(engine::call_id id, std::uint64_t fence) {
  const auto worker = workers_.find(id);
  if (worker == workers_.end()) return;
  if (is_stage(worker->second.queue)) return end_stage(id, fence, work_outcome::failed);
  const auto had = worker->second.has.extract(fence);
  if (!had) return;
  const auto how = draining_ ? 99 : rng(fence + 1).fork().below(100);
  machine::entry_end end{.fence = fence};
  if (how < 25)
    end.what = how < 20 ? work_outcome::failed : how < 23 ? work_outcome::refused : work_outcome::handed_back;
  if (how < 5) end.pause = milliseconds(how * 500);
  if (how == 4 && world_.has_controls()) end.what = work_outcome::postponed;
  if (how == 3 && world_.has_controls()) end.failure = {{"Error", "it failed", "at the handler"}};
  end.message = queues.ended(had.mapped().work, end.what == work_outcome::done);
  world_.call(worker->second.node, wire::end_entry{worker->second.queue, end});
}

/// What a killed one had begun goes on, until the deadline that it was told.
void workload::end_worker(std::size_t node, const std::string& queue, bool killed) {
  const auto it =
      std::ranges::find_if(workers_, [&](const auto& w) { return w.second.node == node && w.second.queue == queue; });
  if (it == workers_.end()) return;
  const auto id = it->first;
  if (!killed) return void(world_.call(node, wire::end_work{id.value}));
  workers_.erase(it);
  calls_.erase(id);
  world_.cancel(node, id);
  on_node(node, 100ms, [this, node, queue] { begin_worker(node, queue); });
}

std::string workload::left_in_queues(const machine::machine& state) {
  for (const auto& [name, q] : queues_in(state).all())
    if (const auto& r = q.record(); r.entries != 0 || r.bytes != 0)
      return fmt::format("the queue {} has {} entries: {} due, {} later, {} aside", name, r.entries, q.lanes().due(),
                         r.later.count + r.scheduled.count, r.aside.count);
  for (const auto& [name, q] : queues_in(state).all()) {
    const auto& r = q.record();
    if (!r.detached.empty() || !q.deliveries().by_session().empty() || !q.deliveries().deadlines().empty())
      return fmt::format("the empty queue {} still has deliveries, {} of them detached", name, r.detached.size());
    if (r.finished.count != 0 || r.finished_bytes != 0)
      return fmt::format("the queue {} still keeps {} results with {} bytes", name, r.finished.count, r.finished_bytes);
    if (r.kept_attempts != 0) return fmt::format("the empty queue {} counts {} attempts", name, r.kept_attempts);
  }
  if (auto wrong = transfers.unbalanced(state); !wrong.empty()) return wrong;
  if (queues_in(state).next_forget()) return "keys of entries are remembered still";
  for (std::size_t i = 0; i < world_.size(); ++i)
    for (const auto& queue : queues_in_use())
      for (const char letter : {'F', 'L', 'P', 'T', 'd', 'n', 'p', 'r', 't'}) {
        auto [from, to] = machine::queue_keys(letter, queue);
        if (!world_.disk(i).range(engine::read{.id = {}, .from = std::move(from), .to = std::move(to)}).items.empty())
          return fmt::format("{} has rows '{}' of the empty queue {}", world_.name(i), letter, queue);
      }
  return queues.undone();
}

}  // namespace coterie::sim
