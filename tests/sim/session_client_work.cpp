// What a simulated application does with its session. It competes with the nodes for locks, queue entries and job runs.
#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "services/locks/locks.hpp"
#include "services/transactions/protocol.hpp"
#include "sim/session_client.hpp"
#include "sim/workload.hpp"

namespace coterie::sim {

namespace {
// Only this lock is ever broken. A break allows two holders, so the lock checker does not judge it.
constexpr const char* breakable_lock = "breakable";
constexpr std::uint32_t client_slots = 3;
}  // namespace

void session_client::act(const operation& o) {
  rng r = rng(o.x).fork();
  if (r.chance(0.3)) node_ = o.node;
  const auto how = r.below(100);
  if (how < 2) {
    lapse();
  } else if (how < 3) {
    world_.call(o.node, wire::revoke_session{session_->header.session});
  } else if (how < 7) {
    frozen_until_ = world_.now() + r.between(10ms, r.chance(0.5) ? 2 * session_->ttl : 1s);
  } else if (how < 10) {
    write(wire::client_update{{.paused = true}},
          [this](const reply&) { later(500ms, [this] { write(wire::client_update{{.paused = false}}); }); });
  } else if (how < 20) {
    acquire(breakable_lock, false, 6s);
  } else if (how < 35) {
    break_lock(o.node);
  } else if (how < 70) {
    const bool try_only = r.chance(0.3);
    const duration longest = r.chance(0.2) ? 5s : r.chance(0.2) ? 5ms : 500ms;
    acquire(lock_names.at(o.name % lock_names.size()), try_only, r.between(0s, longest));
  } else if (how < 80) {
    write_keyed(r);
  } else if (how < 82) {
    take_new_cursor();
  } else if (how < 88 && world_.has_queues()) {
    session_->wants_drain = true;
  } else {
    for (auto count = 1 + r.below(3); count > 0; --count) increment();
  }
}

void session_client::register_workers() {
  write(wire::set_kv{{fmt::format("present/{}", session_->header.session.value), "yes", true}});
  write(wire::client_runner{runner_name});
  for (const auto& queue : work_.queues_in_use()) write(wire::client_work{{queue, client_slots}});
}

void session_client::increment() {
  const auto counter = work_.clients.new_counter();
  write(wire::step_kv{{.ops = {{machine::kv_action::add, counter, "", 1}}}}, [this, counter](const reply& r) {
    const auto* stepped = get_if<wire::kv_stepped>(&r.what);
    if (stepped == nullptr) return world_.watch.violation("a client's increment was committed with an error");
    work_.clients.incremented(counter, stepped->gives);
  });
}

// ---- locks

// At the time of its release, the request may hold the lock, wait for it, or still be on its way.
void session_client::acquire(const std::string& name, bool try_only, duration release_after) {
  const auto seq = session_->last_seq.next();
  session_->locks[seq] = {name};
  write(wire::client_acquire{name, "", try_only}, [this, seq](const reply& r) {
    const auto* granted = get_if<wire::client_lock>(&r.what);
    if (granted == nullptr) return void(session_->locks.erase(seq));
    auto& lock = session_->locks.at(seq);
    lock.committed = r.committed;
    session_->newest.index < r.committed ? on_granted(lock, granted->fence) : update_locks();
  });
  later(release_after, [this, seq] { release(seq); });
}

void session_client::on_granted(lock_request& lock, std::uint64_t fence) {
  if (lock.fence == fence) return;
  if (lock.fence != 0) return world_.watch.violation(fmt::format("{}: a client's fencing token changed", lock.name));
  lock.fence = fence;
  if (lock.name == breakable_lock) return;
  work_.clients.marks.add("world.client_grants");
  lock.hold = work_.new_hold();
  work_.locks.granted(node_, lock.hold, lock.name, fence, session_->valid_until);
}

void session_client::update_locks() {
  const auto& state = session_->newest;
  for (auto next = session_->locks.begin(); next != session_->locks.end();) {
    const auto it = next++;
    auto& lock = it->second;
    if (!lock.committed || state.index < lock.committed) continue;
    const auto listed = std::ranges::find(state.locks, it->first, &wire::client_lock::request);
    if (listed != state.locks.end()) {
      on_granted(lock, listed->fence);
      continue;
    }
    if (lock.hold != 0) world_.watch.violation(fmt::format("{}: a live session lost it without a break", lock.name));
    session_->locks.erase(it);
  }
}

void session_client::release(request_seq seq) {
  const auto lock = session_->locks.extract(seq);
  if (!lock) return;
  work_.locks.writes(lock.mapped().hold);
  work_.locks.ended(lock.mapped().hold);
  session_->unresolved.erase(seq);
  write(wire::client_release{lock.mapped().name, seq});
}

void session_client::break_lock(std::size_t node) {
  const auto& locks = locks_in(work_.log.state()).all();
  const auto it = locks.find(breakable_lock);
  if (it == locks.end() || !it->second.holder) return;
  const auto fence = machine::fence_of(*it->second.holder);
  work_.call(node, wire::break_lock{breakable_lock, fence}, [this, fence](auto, const wire::response& r, bool) {
    if (holds_alternative<wire::done>(r)) work_.clients.broken(fence);
  });
}

// ---- deliveries

void session_client::start(const wire::delivered_entry& delivery) {
  work_.clients.marks.add("world.client_entries");
  const wire::delivery_id id{delivery.entry.id, delivery.entry.fence};
  if (++session_->busy_slots[delivery.queue] > client_slots)
    world_.watch.violation(fmt::format("{}: a client gets entry {} without a free slot", delivery.queue, id.entry));
  if (std::ranges::count(session_->newest.stop, id) != 0)
    return end_delivery(delivery.queue, {id.entry, id.fence, machine::work_outcome::handed_back});
  session_->started.insert(id);
  if (is_stage(delivery.queue)) return start_stage(delivery);
  const auto handler = work_.queues.given(node_, delivery.queue, delivery.entry, session_->valid_until);
  session_->handlers.insert(handler);
  const bool drains = std::exchange(session_->wants_drain, false);
  later(drains ? drain() : random_.between(0s, random_.chance(0.1) ? 4s : 30ms),
        [this, id, handler, queue = delivery.queue] {
          const bool is_done = random_.chance(0.8);
          session_->handlers.erase(handler);
          const auto outcome = is_done ? machine::work_outcome::done : machine::work_outcome::failed;
          end_delivery(queue, {id.entry, id.fence, outcome, work_.queues.ended(handler, is_done)});
        });
}

/// Drains the instance, and returns how long a handler runs that ignores the request to stop.
duration session_client::drain() {
  const auto stuck_for = session_->ttl + 2s;
  write(wire::client_update{{.passive = true}}, [this, stuck_for](const reply&) {
    later(stuck_for, [this] {
      work_.clients.marks.add("world.client_drains");
      write(wire::client_update{{.passive = false}});
    });
  });
  return stuck_for;
}

void session_client::start_stage(const wire::delivered_entry& delivery) {
  const auto wait = [this](duration delay, auto then) { later(delay, std::move(then)); };
  const auto commit = [this](wire::request request, const auto& then) {
    write(std::move(request), [then](const reply& r) { then(r.what); });
  };
  const auto end = [this, delivery](machine::work_outcome outcome) {
    end_delivery(delivery.queue, {delivery.entry.id, delivery.entry.fence, outcome});
  };
  work_.transfers.handle(delivery.queue, delivery.entry, {wait, commit, end});
}

void session_client::end_delivery(const std::string& queue, const machine::entry_end& end) {
  --session_->busy_slots[queue];
  write(wire::client_results{{queue, {end}}},
        [this, id = wire::delivery_id{end.id, end.fence}](const reply&) { session_->started.erase(id); });
}

void session_client::start(const wire::delivered_run& delivery) {
  if (const auto& run = delivery.run; delivery.runner.empty())
    return write(wire::client_finish{{run.job, run.fence, machine::outcome::unavailable, "", run.claimed}});
  // The runner sometimes finds that hung handlers occupy its slots, which the leader did not know yet.
  if (delivery.run.number % 7 == 0)
    return write(wire::client_runner{runner_name, true, {client_slots, client_slots}},
                 [this, run = delivery.run](const reply&) {
                   write(wire::client_finish{{run.job, run.fence, machine::outcome::unavailable, "", run.claimed}});
                   later(1500ms, [this] { write(wire::client_runner{runner_name, true, {client_slots, 0}}); });
                 });
  work_.clients.marks.add("world.client_runs");
  const wire::delivery_id id{0, delivery.run.fence};
  work_.jobs.started_by_client(delivery.run);
  session_->started.insert(id);
  later(random_.between(0s, random_.chance(0.1) ? 4s : 100ms), [this, id, run = delivery.run] {
    work_.jobs.ended(run.fence);
    const auto outcome = session_->newest.active ? machine::outcome::success : machine::outcome::failed;
    write(wire::client_finish{{run.job, run.fence, outcome, "", run.claimed}},
          [this, id](const reply&) { session_->started.erase(id); });
  });
}

}  // namespace coterie::sim
