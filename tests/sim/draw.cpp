// What a seed draws: settings, faults and operations.
#include <algorithm>
#include <array>

#include "base/random.hpp"
#include "sim/schedule.hpp"

namespace coterie::sim {

namespace {

/// What is drawn how often.
template <class Kind>
struct weighted {
  Kind what;
  std::uint64_t weight;
};
template <class Kind, std::size_t N>
Kind draw(rng& r, const std::array<weighted<Kind>, N>& table, std::uint64_t kinds = ~0ull) {
  const auto weight = [&](const weighted<Kind>& w) { return kinds >> static_cast<int>(w.what) & 1 ? w.weight : 0; };
  std::uint64_t sum = 0;
  for (const auto& w : table) sum += weight(w);
  auto x = r.below(sum);
  for (const auto& w : table) {
    if (x < weight(w)) return w.what;
    x -= weight(w);
  }
  return table.back().what;
}

/// Who votes, and how the others are fed: in half of the seeds few vote, and each feeds few, so that those without a
/// vote stand in several levels; in some of them there are many.
void draw_tree(rng& r, settings& s) {
  if (r.chance(0.5)) return;
  s.max_voters = 3;
  s.standbys = r.below(3);
  s.fan_out = 1 + r.below(3);
  if (r.chance(0.4)) s.joiners = std::max<std::uint64_t>(s.joiners, 6 - s.nodes + r.below(4));
}

/// What a seed may have of what takes voters away: one disk, or members that leave, for a majority has to be there to
/// make up for it (docs/internals/membership.md).
enum class loss_of_voters : std::uint8_t { none, wipe, leave };

fault draw_fault(rng& r, const settings& s, std::uint64_t kinds, loss_of_voters& lost) {
  using k = fault_kind;
  static constexpr std::array<weighted<k>, 27> table{
      {{k::loss, 4},       {k::duplicate, 2},     {k::delay, 4},      {k::clog, 4},       {k::slow_link, 3},
       {k::partition, 8},  {k::partition_out, 4}, {k::bridge, 3},     {k::isolate, 6},    {k::cut_streams, 5},
       {k::crash, 24},     {k::crash_all, 3},     {k::flap, 2},       {k::pause, 10},     {k::pause_all, 1},
       {k::suspend, 3},    {k::leave, 2},         {k::sync_error, 2}, {k::read_error, 2}, {k::disk_full, 2},
       {k::disk_stall, 4}, {k::wipe, 1},          {k::bit_rot, 1},    {k::old_disk, 1},   {k::clone, 1},
       {k::step_wall, 3},  {k::freeze, 1}}};
  const auto all = s.nodes + s.joiners;
  const auto some = [&] { return 1 + r.below((1ull << all) - 2); };
  fault f;
  f.what = draw(r, table, kinds);
  f.node = r.chance(0.35) ? whoever_leads : static_cast<std::uint32_t>(r.below(all));
  f.other = static_cast<std::uint32_t>(r.below(all));
  f.lasts = draw_time(r, 100ms, r.chance(0.3) ? 8s : 2s);
  switch (f.what) {
    case k::loss:
    case k::duplicate:
      f.x = r.chance(0.3) ? 900 : 50 + r.below(400);
      break;
    case k::delay:
      f.x = r.chance(0.3) ? 300'000 : 80'000;
      break;
    case k::slow_link:
      f.x = 10'000 + r.below(400'000);
      break;
    case k::partition:
    case k::partition_out:
    case k::bridge:
      f.x = some();
      break;
    case k::crash:
      f.x = r.chance(0.3) ? 0 : r.below(crash_point_names.size());
      if (r.chance(0.5)) f.x += power_goes;
      break;
    case k::crash_all:
      f.x = r.chance(0.5) ? power_goes : 0;
      break;
    case k::flap:
      f.x = 2 + r.below(5);
      break;
    case k::pause:
    case k::suspend:
      f.lasts = draw_time(r, 30ms, r.chance(0.5) ? 7s : 1s);
      break;
    case k::disk_full:
      f.x = r.below(2);
      break;
    case k::disk_stall:
      f.lasts = draw_time(r, 1ms, r.chance(0.1) ? 60s : 4s);
      break;
    case k::wipe:
    case k::bit_rot:
      if (lost != loss_of_voters::none || f.node == whoever_leads)
        f.what = k::crash;
      else
        lost = loss_of_voters::wipe;
      break;
    case k::leave:
      if (lost == loss_of_voters::wipe)
        f.what = k::pause;
      else
        lost = loss_of_voters::leave;
      break;
    case k::step_wall:
      f.x = 4'000'000 + (r.chance(0.5) ? r.below(20'000) - 10'000 : r.below(7'200'000) - 3'600'000);
      break;
    default:
      break;
  }
  return f;
}

// Faults that show something only one after the other.
void draw_pattern(rng& r, const settings& s, virtual_time at, std::vector<fault>& out) {
  const auto n = static_cast<std::uint32_t>(r.below(s.nodes));
  const auto add = [&](virtual_time t, fault_kind what, std::uint32_t node, duration lasts, std::uint64_t x = 0) {
    out.push_back({t, what, node, n, lasts, x});
  };
  switch (r.below(3)) {
    case 0: {  // the leader's word comes late, and it is its last for a while
      const auto late = draw_time(r, 300ms, 1'500ms);
      add(at, fault_kind::clog, whoever_leads, late);
      add(at + late, fault_kind::isolate, n, draw_time(r, 3s, 8s));
      break;
    }
    case 1: {  // two elections within one TTL
      const auto how = r.chance(0.5) ? power_goes : 0;
      add(at, fault_kind::crash, whoever_leads, draw_time(r, 1s, 6s), how);
      const auto downtime = draw_time(r, 100ms, 2s);
      add(at + draw_time(r, 600ms, 1'600ms), fault_kind::crash, whoever_leads, downtime);
      break;
    }
    default: {  // a leader that stands still wakes up to another one, cut off
      const auto still = draw_time(r, 700ms, 3s);
      add(at, fault_kind::pause, whoever_leads, still);
      add(at + still - 1ms, fault_kind::isolate, n, draw_time(r, 300ms, 2s));
      break;
    }
  }
}

operation draw_operation(rng& r, const settings& s) {
  using k = operation_kind;
  static constexpr std::array<weighted<k>, 10> table{{{k::lock, 30},
                                                      {k::append, 30},
                                                      {k::process, 14},
                                                      {k::peek, 4},
                                                      {k::add_job, 7},
                                                      {k::remove_job, 1},
                                                      {k::read, 6},
                                                      {k::list_locks, 3},
                                                      {k::invalidate, 5},
                                                      {k::send, 3}}};
  operation o;
  o.what = draw(r, table);
  o.node = static_cast<std::uint32_t>(r.below(s.nodes + s.joiners));
  o.name = static_cast<std::uint32_t>(r.below(3));
  o.x = r.next();
  return o;
}

/// In a third of the seeds whose clocks keep their bound leaders read by leases, mostly long ones, which change;
/// leaders are cut off more often, and everybody reads more.
void draw_leases(rng& r, schedule& s) {
  const auto freezes = [](const fault& f) { return f.what == fault_kind::freeze; };
  if (!r.chance(0.36) || s.set.clock_error_ppm > assumed_clock_error_ppm || std::ranges::any_of(s.faults, freezes))
    return;
  const auto end = std::chrono::milliseconds(s.set.end_ms);
  const auto any = [&] { return static_cast<std::uint32_t>(r.below(s.set.nodes)); };
  const auto set_lease = [&](virtual_time at, std::uint64_t ms) {
    s.operations.push_back({at, operation_kind::read_lease, any(), 0, ms});
  };
  const auto first_lease = 600 + r.below(401);
  set_lease(draw_time(r, 4s, 8s), first_lease);
  if (r.chance(0.5))
    for (virtual_time t = 10s; t < end; t += draw_time(r, 1s, 10s))
      set_lease(t, r.chance(0.2) ? 0 : r.chance(0.5) ? 1'000 : 50 + r.below(951));
  for (virtual_time t = 9s; t < end; t += draw_time(r, 1s, 12s))
    s.faults.push_back({t, fault_kind::isolate, whoever_leads, 0, draw_time(r, 500ms, 2'500ms), 0});
  for (virtual_time t = 9s; t < end; t += draw_time(r, 20ms, 120ms))
    s.operations.push_back({t, operation_kind::read, any(), 0, 0});
}

}  // namespace

duration draw_time(rng& r, duration min, duration max) {
  return std::chrono::floor<std::chrono::microseconds>(r.between(min, max));
}

settings draw_settings(rng& r) {
  settings s;
  s.nodes = r.below(10) < 6 ? 3 : r.below(2) ? 5 : 4;
  if (r.chance(0.15)) s.joiners = 1 + r.below(9 - s.nodes > 4 ? 4 : 9 - s.nodes);
  s.loss = r.chance(0.3) ? 100 : 10;
  if (r.chance(0.2)) s.disk_max_us = 20'000;
  if (r.chance(0.1)) s.clock_error_ppm = 100'000;
  // Tiny limits, so that compaction, snapshots and full windows happen often.
  if (r.chance(0.5)) {
    s.compact_after = 50 + r.below(200);
    s.keep_entries = 10 + r.below(20);
    s.chunk_bytes = 512 + r.below(4'096);
  }
  if (r.chance(0.3)) s.max_requests = 4;
  if (r.chance(0.2)) s.max_append_entries = 3;
  if (r.chance(0.2)) s.max_append_bytes = 200;
  if (r.chance(0.2)) s.max_inflight = 1 + r.below(3);
  if (r.chance(0.4)) s.session_ttl_ms = 2'000;
  if (r.chance(0.6)) s.stable_after_ms = 200 + r.below(3'000);
  if (r.chance(0.6)) s.dead_grace_ms = 700 + r.below(4'000);
  return s;
}

std::vector<operation> draw_operations(rng& r, const settings& s) {
  std::vector<operation> out;
  for (virtual_time t = 2s; t < std::chrono::milliseconds(s.end_ms); t += draw_time(r, 20ms, 80ms)) {
    out.push_back(draw_operation(r, s));
    out.back().at = t;
  }
  return out;
}

namespace {

/// Nodes far from each other, with slow disks: then election time-outs have to be longer. Limits are the usual ones,
/// for with a few entries a round trip nobody keeps up.
void move_apart(rng& r, settings& s) {
  const settings usual;
  s.delay_min_us = 20'000 + r.below(50'000);
  s.delay_max_us = s.delay_min_us + 20'000 + r.below(50'000);
  s.disk_max_us = 20'000 + r.below(60'000);
  for (const auto limit :
       {&settings::compact_after, &settings::keep_entries, &settings::chunk_bytes, &settings::max_append_entries,
        &settings::max_append_bytes, &settings::max_inflight, &settings::session_ttl_ms})
    s.*limit = usual.*limit;
}

}  // namespace

schedule generate(std::uint64_t seed) {
  rng r = rng(seed).fork();  // a stream of its own: multiples of the generator's step would give pieces of one stream
  schedule s;
  s.seed = seed;
  s.set = draw_settings(r);
  draw_tree(r, s.set);
  const auto end = std::chrono::milliseconds(s.set.end_ms);
  // Some kinds are off in some seeds, so that others show by themselves.
  const auto calm = r.chance(0.2) ? 4s : 0s;
  const auto kinds = r.chance(0.5) ? ~0ull : r.next() | 1ull << static_cast<int>(fault_kind::crash);
  auto lost = loss_of_voters::none;
  // Some seeds break the formation itself.
  for (virtual_time t = r.chance(0.3) ? 500ms : 9s; t < end;) {
    t += draw_time(r, 200ms, 3s + calm);
    if (t >= end) break;
    if (r.chance(0.12)) {
      draw_pattern(r, s.set, t, s.faults);
      continue;
    }
    auto f = draw_fault(r, s.set, kinds, lost);
    f.at = t;
    s.faults.push_back(f);
  }
  // Every seed sees a crash and a new leader.
  fault certain;
  certain.at = draw_time(r, 12s, 30s);
  certain.what = fault_kind::crash;
  certain.node = whoever_leads;
  certain.lasts = draw_time(r, 1s, 5s);
  s.faults.push_back(certain);
  s.operations = draw_operations(r, s.set);
  if (r.chance(0.5)) s.set.turn_us = 1 + r.below(r.chance(0.2) ? 5'000 : 500);
  draw_leases(r, s);
  if (s.set.nodes > 1 && r.chance(0.15)) {
    fault mistake;
    mistake.at = draw_time(r, 0ms, 4s);
    mistake.what = fault_kind::other_list;
    mistake.node = static_cast<std::uint32_t>(r.below(s.set.nodes + s.set.joiners));
    mistake.lasts = draw_time(r, 2s, 15s);
    s.faults.push_back(mistake);
  }
  if (r.chance(0.06)) move_apart(r, s.set);
  std::erase_if(s.faults, [&](const fault& f) { return f.at >= end; });
  draw_troubles(s);
  const auto by_time = [](const auto& a, const auto& b) { return a.at < b.at; };
  std::stable_sort(s.faults.begin(), s.faults.end(), by_time);
  std::stable_sort(s.operations.begin(), s.operations.end(), by_time);
  return s;
}

schedule with_full_drift(schedule s) {
  s.set.clock_error_ppm = assumed_clock_error_ppm;
  s.set.slow_clocks = 1 + rng(~s.seed).below((1ull << (s.set.nodes + s.set.joiners)) - 1);
  return s;
}

schedule with_partial_faults(schedule s) {
  rng r = rng(s.seed ^ 22ull << 56).fork();
  if (s.seed <= 2'000 || !r.chance(0.35)) return s;
  const auto size = s.set.nodes + s.set.joiners, everybody = (std::uint64_t{1} << size) - 1;
  const auto end = std::chrono::milliseconds(s.set.end_ms);
  for (virtual_time t = draw_time(r, 1s, 15s); t < end; t += draw_time(r, 2s, 15s)) {
    fault f{.at = t};
    f.node = r.chance(0.5) ? whoever_leads : static_cast<std::uint32_t>(r.below(size));
    // It takes 10 s for a link to count as down.
    f.lasts = draw_time(r, 100ms, r.chance(0.5) ? 25s : 4s);
    if (r.chance(0.3)) {
      f.what = fault_kind::low_space;
      f.x = r.chance(0.25) ? everybody : 0;
    } else {
      f.what = r.chance(0.6) ? fault_kind::cut_tcp : fault_kind::cut_udp;
      f.x = r.chance(0.4) ? everybody : std::uint64_t{1} << r.below(size);
      f.x += cut_way * r.below(3);
    }
    s.faults.push_back(f);
  }
  std::ranges::stable_sort(s.faults, {}, &fault::at);
  return s;
}

schedule with_steady_faults(schedule s) {
  s.set.lasting_partial = 1;
  s.faults.insert(s.faults.begin(), generate_steady(s.seed).faults.front());
  return s;
}

schedule with_reloads(schedule s) {
  rng r(~s.seed);
  const auto size = s.set.nodes + s.set.joiners;
  for (int i = 0; i < 6; ++i)
    s.faults.push_back(
        {.at = draw_time(r, 3s, std::chrono::milliseconds(s.set.end_ms)),
         .what = fault_kind::reload,
         .other = static_cast<std::uint32_t>(r.chance(0.7) ? 0 : r.below(std::min<std::uint64_t>(size, 3))),
         .lasts = draw_time(r, 0ms, r.chance(0.3) ? 20ms : 4s),
         .x = r.chance(0.5) ? 1ull << r.below(size) : 1 + r.below((1ull << size) - 1)});
  std::ranges::stable_sort(s.faults, {}, &fault::at);
  return s;
}

namespace {

constexpr duration time_to_form = 8s;

/// A pair cannot make up for a lost disk, and has no majority of clocks or seeds to outvote a wrong one.
bool needs_third_node(const fault& f) {
  using enum fault_kind;
  constexpr std::array kinds{wipe, bit_rot, old_disk, clone, replace, bridge, set_wall, other_list, founding};
  return std::ranges::count(kinds, f.what) != 0;
}

constexpr std::uint64_t gracefully = 2 * outage_how;

/// Often adds a fault at about the time when that node's vote moves.
void draw_interruption(rng& r, schedule& s, virtual_time t, std::uint32_t node) {
  using enum fault_kind;
  fault next{t + draw_time(r, 0ms, 220ms), crash, static_cast<std::uint32_t>(r.below(2)), 0, draw_time(r, 100ms, 3s)};
  const auto how = r.below(8);
  if (how < 2) {
    next.x = r.below(crash_point_names.size()) + (r.chance(0.5) ? power_goes : 0);
  } else if (how == 2) {
    next.what = outage;
    next.x = gracefully + (2u >> node);
  } else if (how == 3) {
    next.what = r.chance(0.5) ? isolate : disk_stall;
  } else {
    return;
  }
  s.faults.push_back(next);
}

/// One node or both stop gracefully.
void draw_switchovers(rng& r, schedule& s) {
  const auto end = std::chrono::milliseconds(s.set.end_ms) - 1s;
  for (virtual_time t = time_to_form + draw_time(r, 0s, 3s); t < end; t += draw_time(r, 2s, 7s)) {
    const auto node = static_cast<std::uint32_t>(r.below(2));
    s.faults.push_back({t, fault_kind::outage, 0, 0, draw_time(r, 50ms, 1s), gracefully + (1u << node)});
    draw_interruption(r, s, t, node);
  }
}

/// An operator passivates a node, or asks for it to have the vote.
void draw_role_changes(rng& r, schedule& s) {
  const auto end = std::chrono::milliseconds(s.set.end_ms) - 1s;
  for (virtual_time t = time_to_form + draw_time(r, 0s, 3s); t < end; t += draw_time(r, 1s, 5s)) {
    const auto node = static_cast<std::uint32_t>(r.below(2));
    s.operations.push_back({t, r.chance(0.4) ? operation_kind::passivate : operation_kind::lead, node, 0, r.next()});
    if (r.chance(0.5)) draw_interruption(r, s, t, static_cast<std::uint32_t>(r.below(2)));
  }
}

}  // namespace

schedule as_pair(schedule s) {
  rng r = rng(s.seed ^ 21ull << 56).fork();
  s.set.nodes = 2;
  s.set.joiners = 0;
  s.set.transfer_vote = 1;
  s.set.standbys = std::max<std::uint64_t>(s.set.standbys, 1);
  s.set.old_nodes &= 3;
  std::erase_if(s.faults, needs_third_node);
  // Frequent stops would otherwise keep many pairs from ever forming.
  s.set.end_ms += static_cast<std::uint64_t>(time_to_form / 1ms);
  for (auto& f : s.faults) {
    f.at += time_to_form;
    if (f.node < whoever_leads) f.node %= 2;
    f.other %= 2;
    if (f.what == fault_kind::partition || f.what == fault_kind::partition_out) f.x = 1 + f.x % 2;
    if (f.what == fault_kind::outage) f.x = f.x / outage_how * outage_how + std::max<std::uint64_t>(f.x & 3, 1);
  }
  for (auto& o : s.operations) {
    o.at += time_to_form;
    o.node %= 2;
  }
  draw_switchovers(r, s);
  draw_role_changes(r, s);
  std::ranges::stable_sort(s.faults, {}, &fault::at);
  std::ranges::stable_sort(s.operations, {}, &operation::at);
  return s;
}

}  // namespace coterie::sim
