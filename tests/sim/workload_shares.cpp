// Clients who share a lock, write to it alone, or take a semaphore's permits, and leave what they do in a journal that
// only owners may append to.
#include <fmt/format.h>

#include "base/random.hpp"
#include "services/journals/protocol.hpp"
#include "sim/workload.hpp"

namespace coterie::sim {

namespace {
constexpr std::uint32_t slots = 2;
constexpr std::size_t readers = 1'000;
}  // namespace

void workload::share(const operation& o) {
  rng r(o.x);
  share_client c{.node = o.node, .name = "library", .x = r.next()};
  wire::acquire_lock a;
  if (o.name % 2 != 0) {
    c.name = "slots";
    a.permits = slots;
    c.most = slots;
  } else if (r.chance(0.6)) {
    c.most = readers;
  }
  a.name = c.name;
  a.shared = c.most > 1;
  if (r.chance(0.3)) a.wait = std::chrono::milliseconds(r.below(3) * 500);
  if (r.chance(0.2)) a.delay = std::chrono::milliseconds(r.below(3'000));
  const auto id = ++last_hold_;
  call(o.node, a, [this, c, id, delay = a.delay](engine::call_id, const wire::response& w, bool last) mutable {
    if (const auto* g = get_if<wire::lock_granted>(&w)) {
      c.fence = g->fence;
      works(c.node, "shares a lock");
      ++acknowledged;
      shares.granted(
          id, {c.node, c.name, c.fence, c.most, world_.when(c.node, g->deadline_raw_ns, g->deadline_boot_ns), delay});
      sharers_.emplace(id, c);
      use_share(id);
    }
    if (const auto* e = get_if<wire::lock_renewed>(&w))
      shares.extended(id, world_.when(c.node, e->deadline_raw_ns, e->deadline_boot_ns));
    if (last) {  // released, or told that it is over
      shares.lost(id);
      sharers_.erase(id);
    }
  });
}

// It writes while it has it, and now and then some time later, as a process does that was stopped between.
void workload::use_share(std::uint64_t id) {
  const auto& c = sharers_.at(id);
  rng r(c.x);
  const auto lasts = r.between(1ms, r.chance(0.1) ? 8s : 300ms);
  const auto write = [this, c] {
    wire::append_journal a{"audit", "", {{c.name, fmt::format("{}", c.fence)}}, machine::lock_guard{c.name, c.fence}};
    call(c.node, std::move(a), [this, c, newest = shares.newest(c.name)](auto, const wire::response& w, bool) {
      if (const auto* done = get_if<wire::appended>(&w))
        for (const auto entry : done->ids) shares.effect(c.name, entry, c.fence, c.most == 1, newest);
    });
  };
  on_node(c.node, r.between(0ns, lasts), write);
  if (r.chance(0.3)) on_node(c.node, lasts + r.between(1ms, 1s), write);
  on_node(c.node, lasts, [this, id] { end_share(id); });
}

void workload::end_share(std::uint64_t id) {
  const auto it = sharers_.find(id);
  if (it == sharers_.end()) return;
  const auto c = it->second;
  if (world_.paused(c.node)) return on_node(c.node, 100ms, [this, id] { end_share(id); });
  sharers_.erase(it);
  shares.released(id);
  world_.call(c.node, wire::release_lock{c.name, c.fence});
}

}  // namespace coterie::sim
