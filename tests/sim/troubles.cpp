// What a seed draws of the troubles of a whole cluster. Each kind has a stream of its own.
#include <algorithm>

#include "base/level.hpp"
#include "sim/schedule.hpp"
#include "sim/zone_versions.hpp"

namespace coterie::sim {

namespace {

std::uint32_t any_node(rng& r, const settings& s) { return static_cast<std::uint32_t>(r.below(s.nodes + s.joiners)); }

/// Hosts offer their runners when they have started themselves, and take them back now and then; several callers
/// replace one job at once.
void draw_jobs(rng r, schedule& s) {
  const auto end = std::chrono::milliseconds(s.set.end_ms);
  if (r.chance(0.7)) s.set.runners_late_ms = r.chance(0.5) ? 1'000 : 100 + r.below(6'000);
  if (r.chance(0.7)) s.set.one_time_percent = 5 + r.below(30);
  for (virtual_time t = draw_time(r, 4s, 12s); t < end; t += draw_time(r, 2s, 12s)) {
    const auto name = static_cast<std::uint32_t>(r.below(3));
    for (auto callers = 1 + r.below(4); callers > 0; --callers)
      s.operations.push_back(
          {t + draw_time(r, 0ms, 3ms), operation_kind::replace_job, any_node(r, s.set), name, r.next()});
  }
  if (r.chance(0.5))
    for (virtual_time t = draw_time(r, 4s, 12s); t < end; t += draw_time(r, 1s, 12s))
      s.operations.push_back({t, operation_kind::withdraw_runner, any_node(r, s.set), 0, r.next()});
}

/// Time stands still for everything that was drawn before, while nobody is there to suffer from it.
void insert_time(schedule& s, virtual_time at, duration lasts) {
  for (auto& f : s.faults)
    if (f.at > at) f.at += lasts;
  for (auto& o : s.operations)
    if (o.at > at) o.at += lasts;
  s.set.end_ms += static_cast<std::uint64_t>(std::chrono::ceil<std::chrono::milliseconds>(lasts).count());
}

/// All nodes are away for a while, or a majority of them, or each alone.
void draw_outage(rng r, schedule& s) {
  if (!r.chance(0.5)) return;
  const auto all = s.set.nodes + s.set.joiners;
  const auto at = draw_time(r, 11s, 32s);
  const auto how = r.below(3) * outage_how;
  const auto away = [&](virtual_time t, std::uint64_t nodes, duration lasts) {
    s.faults.push_back({t, fault_kind::outage, 0, 0, lasts, how + nodes});
  };
  if (r.chance(0.2)) {
    const auto end = std::chrono::milliseconds(s.set.end_ms);
    virtual_time t = at;
    for (std::uint64_t i = 0; i < all && t < end; ++i) {
      const auto lasts = draw_time(r, 500ms, 6s);
      away(t, 1ull << i, lasts);
      t += lasts + draw_time(r, 0ms, 3s);
    }
    return;
  }
  const auto lasts = r.chance(0.6) ? draw_time(r, 500ms, 12s) : draw_time(r, 12s, r.chance(0.3) ? 400s : 60s);
  std::uint64_t nodes = (1ull << all) - 1;
  if (r.chance(0.4))
    for (auto spared = r.below((all + 1) / 2); spared > 0; --spared) nodes &= ~(1ull << r.below(all));
  if (lasts > 5s) insert_time(s, at, lasts);
  away(at, nodes, lasts);
}

/// One wall clock is set by hours or days, before a start or while its node runs, and while that leads.
void draw_clock(rng r, schedule& s) {
  if (s.set.nodes < 3 || !r.chance(0.1 * static_cast<double>(s.set.nodes))) return;
  // The others' stay within seconds.
  std::erase_if(s.faults, [](const fault& f) { return f.what == fault_kind::step_wall; });
  const auto wrong = static_cast<std::uint32_t>(r.below(s.set.nodes));
  const auto end = std::chrono::milliseconds(s.set.end_ms);
  for (virtual_time t = draw_time(r, 0s, 15s); t < end; t += draw_time(r, 3s, 20s)) {
    const std::uint64_t most = r.chance(0.5) ? 7'200'000 : 864'000'000;
    const auto by = wall_set_zero + r.below(2 * most) - most;
    if (r.chance(0.3)) s.faults.push_back({t - 1ms, fault_kind::crash, wrong, 0, draw_time(r, 100ms, 3s), 0});
    s.faults.push_back({t, fault_kind::set_wall, wrong, 0, 0ns, by});
    if (r.chance(0.5)) s.operations.push_back({t + draw_time(r, 0s, 2s), operation_kind::lead, wrong, 0, 0});
  }
}

/// Nodes of the previous release among newer ones, upgraded one after the other; some only in the healed cluster. Or
/// all nodes start from the log of an older release.
void draw_versions(rng r, schedule& s) {
  if (!r.chance(0.3)) {
    if (r.chance(0.2)) s.set.old_log = first_level + r.below(base_level - first_level);
    return;
  }
  const auto all = s.set.nodes + s.set.joiners;
  s.set.old_nodes = r.chance(0.4) ? (1ull << all) - 1 : 1 + r.below((1ull << all) - 1);
  const auto end = std::chrono::milliseconds(s.set.end_ms);
  virtual_time t = draw_time(r, 2s, 25s);
  for (std::uint32_t i = 0; i < all; ++i, t += draw_time(r, 200ms, 8s))
    if (s.set.old_nodes >> i & 1 && t < end)
      s.faults.push_back({t, fault_kind::upgrade, i, 0, draw_time(r, 50ms, 2s), 0});
}

/// A host's own thread calls in a loop.
void draw_flood(rng r, schedule& s) {
  if (!r.chance(0.15)) return;
  s.set.flood = 1 + r.below(r.chance(0.2) ? 20 : 5);
  // Else who has to get the state after it gets some entries at a time, and is away for that long.
  s.set.chunk_bytes = std::max<std::uint64_t>(s.set.chunk_bytes, 64 << 10);
  // And what is asked at once would take the log minutes, with one small entry a round trip.
  const settings usual;
  for (const auto limit : {&settings::max_append_entries, &settings::max_append_bytes, &settings::max_inflight})
    s.set.*limit = usual.*limit;
  const auto end = std::chrono::milliseconds(s.set.end_ms);
  for (virtual_time t = draw_time(r, 5s, 20s); t < end; t += draw_time(r, 5s, 20s))
    s.operations.push_back({t, operation_kind::flood, any_node(r, s.set), 1, r.next()});
}

/// Nodes are taken out for maintenance.
void draw_rests(rng r, schedule& s) {
  if (!r.chance(0.3)) return;
  const auto end = std::chrono::milliseconds(s.set.end_ms);
  for (virtual_time t = draw_time(r, 5s, 15s); t < end; t += draw_time(r, 2s, 12s))
    s.operations.push_back({t, operation_kind::passivate, any_node(r, s.set), 0, r.next()});
}

/// People pause jobs, run them now, and cancel runs.
void draw_orders(rng r, schedule& s) {
  if (!r.chance(0.5)) return;
  const auto end = std::chrono::milliseconds(s.set.end_ms);
  for (virtual_time t = draw_time(r, 4s, 12s); t < end; t += draw_time(r, 200ms, 5s))
    s.operations.push_back(
        {t, operation_kind::order_job, any_node(r, s.set), static_cast<std::uint32_t>(r.below(3)), r.next()});
}

/// Clients read and write under a lock, and share a few places.
void draw_shares(rng r, schedule& s) {
  if (!r.chance(0.5)) return;
  const auto end = std::chrono::milliseconds(s.set.end_ms);
  for (virtual_time t = draw_time(r, 2s, 10s); t < end; t += draw_time(r, 10ms, 400ms))
    s.operations.push_back(
        {t, operation_kind::share, any_node(r, s.set), static_cast<std::uint32_t>(r.below(2)), r.next()});
}

/// Clients use the kv store.
void draw_values(rng r, schedule& s) {
  if (!r.chance(0.5)) return;
  const auto end = std::chrono::milliseconds(s.set.end_ms);
  for (virtual_time t = draw_time(r, 2s, 10s); t < end; t += draw_time(r, 10ms, 300ms))
    s.operations.push_back(
        {t, operation_kind::value, any_node(r, s.set), static_cast<std::uint32_t>(r.below(3)), r.next()});
}

/// Time zone databases are updated, or removed, here and there.
void draw_zones(rng r, schedule& s) {
  if (!r.chance(0.4)) return;
  s.set.zones = 1;
  const auto end = std::chrono::milliseconds(s.set.end_ms);
  for (virtual_time t = draw_time(r, 2s, 15s); t < end; t += draw_time(r, 500ms, 8s))
    s.faults.push_back({t, fault_kind::zones, r.chance(0.4) ? whoever_leads : any_node(r, s.set), 0, 0ns,
                        r.below(r.chance(0.1) ? zone_versions : zone_versions - 1)});
}

/// A key takes another's place, a node at a time.
void draw_keys(rng r, schedule& s) {
  if (!r.chance(0.3)) return;
  s.set.keys = 1;
  const auto end = std::chrono::milliseconds(s.set.end_ms);
  virtual_time t = draw_time(r, 3s, 20s);
  for (std::uint64_t version = 1; version < key_versions; ++version)
    for (std::uint32_t i = 0; i < s.set.nodes + s.set.joiners && t < end; ++i, t += draw_time(r, 0ms, 1s))
      s.faults.push_back({t, fault_kind::keys, i, 0, 0ns, version});
}

/// A member speaks for others.
void draw_forgeries(rng r, schedule& s) {
  if (!r.chance(0.3)) return;
  const auto end = std::chrono::milliseconds(s.set.end_ms);
  for (virtual_time t = draw_time(r, 3s, 15s); t < end; t += draw_time(r, 50ms, 3s)) {
    const auto to = any_node(r, s.set);
    s.faults.push_back({t, fault_kind::forgery, to, any_node(r, s.set), 0ns, r.next()});
  }
}

/// Machines are replaced, one after the other. Nothing else takes a disk away then: a majority has to be there.
void draw_replacements(rng r, schedule& s) {
  if (s.set.nodes < 3 || !r.chance(0.15)) return;
  std::erase_if(s.faults, [](const fault& f) {
    using enum fault_kind;
    return f.what == wipe || f.what == bit_rot || f.what == leave || f.what == old_disk || f.what == clone;
  });
  s.set.stable_after_ms = std::min<std::uint64_t>(s.set.stable_after_ms, 200 + r.below(2'000));
  s.set.dead_grace_ms = std::min<std::uint64_t>(s.set.dead_grace_ms, 700 + r.below(4'000));
  const auto end = std::chrono::milliseconds(s.set.end_ms);
  for (virtual_time t = draw_time(r, 8s, 15s); t < end; t += draw_time(r, 1s, 12s))
    s.faults.push_back({t, fault_kind::replace, any_node(r, s.set), 0, draw_time(r, 100ms, 6s), r.below(2)});
}

/// Nodes lie at sites, so that leadership moves by itself; and operators have their wishes.
void draw_sites(rng r, schedule& s) {
  if (!r.chance(0.2)) return;
  const auto end = std::chrono::milliseconds(s.set.end_ms);
  for (std::uint32_t i = 0; i < s.set.nodes + s.set.joiners; ++i)
    if (r.chance(0.5)) s.faults.push_back({0ns, fault_kind::far, i, 0, end, 2'000 + r.below(40'000)});
  if (r.chance(0.5))
    for (virtual_time t = draw_time(r, 5s, 15s); t < end; t += draw_time(r, 1s, 12s))
      s.operations.push_back({t, operation_kind::lead_from, any_node(r, s.set), 0, r.below(4)});
}

/// Elsewhere machines are founded carelessly.
void draw_founding(rng r, schedule& s) {
  if (r.chance(0.2)) s.faults.push_back({0ns, fault_kind::founding, 0, 0, 0ns, r.next()});
}

/// What one node has at some time is all that is left later.
void draw_restore(rng r, schedule& s) {
  if (!r.chance(0.2)) return;
  const auto end = std::chrono::milliseconds(s.set.end_ms);
  s.faults.push_back({draw_time(r, 9s, end), fault_kind::restore, any_node(r, s.set), 0, 0ns, r.below(2)});
}

}  // namespace

schedule generate_founding(std::uint64_t seed) {
  schedule s;
  s.seed = seed;
  s.set.end_ms = 1;
  s.faults.push_back({0ns, fault_kind::founding, 0, 0, 0ns, seed});
  s.faults.push_back({0ns, fault_kind::by_name, 0, 0, 0ns, seed});
  return s;
}

schedule generate_fleet(std::uint64_t seed) {
  schedule s;
  s.seed = seed;
  s.set.end_ms = 1;
  s.faults.push_back({0ns, fault_kind::fleet, 0, 0, 0ns, seed});
  return s;
}

schedule generate_steady(std::uint64_t seed) {
  schedule s;
  s.seed = seed;
  s.set.end_ms = 1;
  s.faults.push_back({0ns, fault_kind::steady, 0, 0, 0ns, seed});
  return s;
}

namespace {
/// Keeps the faults, and what operators do. The clients are of that kind.
void give_to(operation_kind kind, schedule& s, rng& r) {
  s.set.flood = 0;
  std::erase_if(s.faults, [](const fault& f) { return f.what == fault_kind::founding; });
  std::erase_if(s.operations, [](const operation& o) {
    using enum operation_kind;
    return o.what != passivate && o.what != lead && o.what != lead_from && o.what != read_lease;
  });
  const auto end = std::chrono::milliseconds(s.set.end_ms);
  for (virtual_time t = draw_time(r, 1s, 6s); t < end; t += draw_time(r, 1ms, r.chance(0.5) ? 20ms : 500ms))
    s.operations.push_back({t, kind, any_node(r, s.set), static_cast<std::uint32_t>(r.below(3) / 2), r.next()});
  std::ranges::stable_sort(s.operations, {}, &operation::at);
}
}  // namespace

schedule generate_queues(std::uint64_t seed) {
  auto s = generate(seed);
  rng r = rng(seed ^ 17ull << 56).fork();
  s.set.queue_cards = r.chance(0.8) ? 2 + r.below(6) : 1'000;
  give_to(operation_kind::queue, s, r);
  if (r.chance(0.6)) s.set.work_per_turn = 2 + r.below(10);
  if (seed > 1'000) {
    s.set.queue_controls = seed % 2;
    s.set.pipeline = seed / 2 % 2;
  }
  return s;
}

schedule generate_values(std::uint64_t seed) {
  auto s = generate(seed);
  rng r = rng(seed ^ 18ull << 56).fork();
  s.set.value_bytes = r.chance(0.7) ? 1'000 + r.below(3'000) : 1u << 20;
  s.set.chunk_bytes = 300 + r.below(1'000);
  give_to(operation_kind::value, s, r);
  return s;
}

schedule generate_clients(std::uint64_t seed) {
  auto s = generate_queues(seed);
  rng r = rng(seed ^ 20ull << 56).fork();
  for (auto& o : s.operations) {
    if (o.what != operation_kind::queue || r.chance(0.2)) continue;
    const auto how = r.below(100);
    o.what = how < 4 ? operation_kind::add_job : how < 20 ? operation_kind::lock : operation_kind::client;
  }
  return s;
}

void draw_troubles(schedule& s) {
  const auto stream = [&](std::uint64_t kind) { return rng(s.seed ^ kind << 56).fork(); };
  draw_jobs(stream(1), s);
  draw_versions(stream(5), s);
  draw_clock(stream(2), s);
  draw_flood(stream(4), s);
  draw_rests(stream(6), s);
  draw_zones(stream(7), s);
  draw_orders(stream(8), s);
  draw_keys(stream(9), s);
  draw_shares(stream(10), s);
  draw_values(stream(12), s);
  draw_forgeries(stream(11), s);
  draw_replacements(stream(14), s);
  draw_founding(stream(15), s);
  draw_restore(stream(16), s);
  draw_sites(stream(19), s);
  draw_outage(stream(3), s);
}

}  // namespace coterie::sim
