// Which voter should lead, and when (docs/how-to/multi-region.md), rule by rule.
#include <algorithm>
#include <map>
#include <set>

#include "catch.hpp"

#include "kernel/leader/damper.hpp"
#include "kernel/leader/fitness.hpp"
#include "kernel/members/ping_history.hpp"

using namespace coterie;
using namespace coterie::engine;

namespace {

const node_id a{1, 1}, b{1, 2}, c{1, 3}, d{1, 4}, e{1, 5};
const instant start{24h};

member_row& add_member(health_table& table, node_id id) {
  auto& row = table.members[id] = {.id = id, .state = swim::member_state::alive, .backlog = 0};
  row.is_registered = row.has_session = row.is_active = row.responds = true;
  row.place = {.height = 0, .error = 0};
  return row;
}

/// Returns healthy voters with these one-way delays to a common network.
health_table voters_at(const std::vector<duration>& each_way) {
  health_table table;
  for (std::uint64_t i = 0; i < each_way.size(); ++i) {
    const node_id id{1, i + 1};
    table.conf.voters.push_back(id);
    add_member(table, id).has_report = true;
    for (std::uint64_t k = 0; k < each_way.size(); ++k)
      if (k != i) table.round_trips[{id, {1, k + 1}}] = 2 * (each_way[i] + each_way[k]);
  }
  return table;
}
health_table five() { return voters_at({0ms, 0ms, 10ms, 20ms, 40ms}); }

/// Adds observers at the origin of the network coordinates.
void add_observers(health_table& table, std::uint64_t count) {
  for (std::uint64_t i = 0; i < count; ++i) add_member(table, {2, i});
}

std::vector<lead_candidate> ranked(health_table table, node_id leader) {
  table.self = leader;
  return rank_leaders(table);
}

lead_candidate rated(const health_table& table, node_id who, node_id leader = e) {
  const auto all = ranked(table, leader);
  return *std::ranges::find(all, who, &lead_candidate::id);
}

/// The leader is b.
std::vector<lead_candidate> costs(duration of_a, duration of_b) { return {{a, of_a, true}, {b, of_b, true}}; }

/// Looks each second, until it is to move; nullopt: not within 20 minutes.
template <class Ranking>
std::optional<duration> moves_after(lead_damper& damper, instant from, Ranking ranking) {
  for (duration t{}; t < 20min; t += 1s)
    if (damper.look(ranking(t), b, from + t).is_due) return t;
  return std::nullopt;
}

/// Returns how long a leader with a handicap waits for its relief, and begins that relief.
duration relieve(lead_damper& damper, motive why_it_leads, instant& now) {
  damper.on_new_leader(now);
  damper.on_leading(why_it_leads, now);
  const auto began = now;
  damper.is_relief_due(false, now);
  while (!damper.is_relief_due(true, now)) now += 100ms;
  damper.on_relief(now);
  damper.on_new_leader(now);
  return now - began;
}

/// Checks the choices of the leader a. `carriers` are the voters that have sound links to a majority.
bool prefers_carriers(const health_table& table, const std::set<node_id>& carriers) {
  const auto carries = [&](node_id id) { return carriers.contains(id); };
  const auto ranking = rank_leaders(table);
  const auto relief = fallback_leaders(table, ranking, false);
  if (std::ranges::any_of(ranking, [&](const auto& x) { return x.is_eligible && !carries(x.id); })) return false;
  if (!std::ranges::is_partitioned(fallback_leaders(table, ranking, true), carries)) return false;
  // A leader with room never makes the cluster refuse new data.
  const auto helps = [&](node_id id) { return carries(id) && (can_store(table[id]) || !can_store(table[a])); };
  if (!carries(a) && std::ranges::any_of(carriers, helps)) return !relief.empty() && helps(relief.front());
  // Otherwise, only its disk can make this leader go, and never to a voter with worse links.
  return can_store(table[a]) ? relief.empty() : !carries(a) || std::ranges::all_of(relief, carries);
}

/// Each bit of `holes` drops the large frames of one link. Returns the voters that have sound links to a majority.
std::set<node_id> add_black_holes(health_table& table, const std::vector<link_id>& links, unsigned holes) {
  std::map<node_id, std::set<node_id>> lost;
  for (std::size_t i = 0; i < links.size(); ++i) {
    if ((holes >> i & 1) == 0) continue;
    table.unreliable_links.push_back({links[i], "", true});
    lost[links[i].first].insert(links[i].second);
    lost[links[i].second].insert(links[i].first);
  }
  std::set<node_id> carriers;
  for (const auto id : table.conf.voters)
    if (2 * lost[id].size() < table.conf.voters.size()) carriers.insert(id);
  return carriers;
}

}  // namespace

TEST_CASE("a leader costs the mean way of the members, and its own to a majority") {
  CHECK(rated(five(), a).latency == 48ms);
  CHECK(rated(five(), e).latency == 156ms);
  CHECK(ranked(five(), e).front().id == a);
}

TEST_CASE("members without a vote draw the leader to them") {
  auto table = voters_at({0ms, 10ms, 10ms});
  REQUIRE(ranked(table, a).front().id == a);
  add_observers(table, 20);
  table.members[a].place.height = 0.02F;
  table.members[b].place.height = 0.04F;
  table.members[c].place.height = 0;
  CHECK(ranked(table, a).front().id == c);
}

TEST_CASE("a node that tells no distance at all gains nothing") {
  auto table = five();
  for (const auto to : {a, b, c, d}) table.round_trips[{e, to}] = 0ms;
  CHECK(rated(table, e).latency == 156ms);
}

TEST_CASE("a voter is unfit if it would cut off a member that another fit voter reaches") {
  auto table = voters_at({1ms, 1ms, 1ms});
  table.round_trips.erase({a, b});
  CHECK(!rated(table, a, c).is_eligible);
  CHECK(rated(table, a, a).is_eligible);  // Only its pings are lost.
  table.members[b].responds = false;
  CHECK(!rated(table, a, a).is_eligible);
  SECTION("no other voter is fit") { table.members[c].is_active = false; }
  SECTION("that member is a standby") { table.conf = {{a, c}, {}, {b}}; }
  CHECK(rated(table, a, a).is_eligible);
}

TEST_CASE("a cut counts when one end tells it, and who has no majority is unfit") {
  auto table = five();
  table.round_trips.erase({b, a});
  CHECK(rated(table, a).latency);
  CHECK(ranked(table, e).front().id == c);
  table.round_trips.erase({c, a});
  table.round_trips.erase({d, a});
  CHECK(!rated(table, a).is_eligible);
}

TEST_CASE("a link is down if it cannot carry the log, although its pings are answered") {
  auto table = voters_at({1ms, 1ms, 1ms});
  table.members[b].responds = false;
  table.unreliable_links = {{{b, a}, "only one end can connect", false}};
  CHECK(ranked(table, a).front().id == a);
  table.unreliable_links.front().stops_log = true;
  CHECK(!rated(table, a, a).is_eligible);
  CHECK(ranked(table, a).front().id == c);
  table.unreliable_links.push_back({{b, c}, "no leader would help", true});
  CHECK(ranked(table, a).front().id == a);
}

TEST_CASE("among three voters, one that cannot carry the log does not lead if another can") {
  const std::vector<link_id> links{{a, b}, {b, a}, {a, c}, {c, a}, {b, c}, {c, b}};
  for (unsigned holes = 0; holes < 64; ++holes)
    for (unsigned states = 0; states < 64; ++states) {
      auto table = voters_at({20ms, 0ms, 10ms});
      table.self = a;
      for (const auto id : {a, b, c}) {
        const auto state = states >> 2 * (id.lo - 1) & 3;
        table.members[id].is_active = state != 1;
        table.members[id].is_disk_full = state == 2;
        if (state == 3) table.lead_zone = table.members[id].zone = "preferred";
      }
      const auto carriers = add_black_holes(table, links, holes);
      CAPTURE(holes, states);
      REQUIRE(prefers_carriers(table, carriers));
    }
}

TEST_CASE("among five voters, one that cannot carry the log does not lead if another can") {
  // The leader and b report all of their own links, so they can be to blame for them.
  const std::vector<link_id> links{{a, b}, {b, a}, {a, c}, {a, d}, {a, e}, {b, c},
                                   {b, d}, {b, e}, {c, d}, {c, e}, {d, e}};
  for (unsigned holes = 0; holes < 1u << links.size(); ++holes) {
    auto table = five();
    table.self = a;
    const auto carriers = add_black_holes(table, links, holes);
    CAPTURE(holes);
    REQUIRE(prefers_carriers(table, carriers));
  }
}

TEST_CASE("only living voters and faults that stop the log decide who can carry it") {
  auto table = five();
  table.self = a;
  table.unreliable_links = {{{a, b}, "", true}, {{c, a}, "", true}, {{a, d}, "many packets are lost", false}};
  CHECK(can_carry_log(table, a));
  table.members[e].state = swim::member_state::stopping;
  CHECK(!can_carry_log(table, a));
  CHECK(fallback_leaders(table, rank_leaders(table), false).size() == 3);
  table.conf = {{a, d, e}, {}, {b, c}};
  CHECK(can_carry_log(table, a));
  CHECK(can_carry_log(table, b));
  table.unreliable_links.push_back({{d, b}, "", true});
  CHECK(!can_carry_log(table, b));
}

TEST_CASE("a member that nobody reaches makes nobody far") {
  auto table = five();
  for (const auto to : {a, b, c, e}) table.round_trips.erase({d, to});
  CHECK(rated(table, a).latency == 45ms);
}

TEST_CASE("a slow disk, or a missing report, is unfit to take over") {
  auto table = five();
  table.members[e].slow_sync = 30ms;
  table.members[a].slow_sync = 129ms;
  CHECK(rated(table, a).is_eligible);
  table.members[a].slow_sync = 130ms;
  CHECK(!rated(table, a).is_eligible);
  table.members[b].has_report = false;
  CHECK(!rated(table, b).is_eligible);
  CHECK(ranked(table, e).front().id == c);
}

TEST_CASE("an impaired voter ranks last unless it leads, and stays eligible") {
  auto table = five();
  table.members[a].impairment = "it cannot commit";
  CHECK(ranked(table, e).back().id == a);
  CHECK(rated(table, a).is_eligible);
  CHECK(ranked(table, a).front().id == a);
  table.lead_zone = table.members[a].zone = "x";
  CHECK(ranked(table, e).front().id == a);
}

TEST_CASE("a leader's own disk counts in what it costs") {
  auto table = voters_at({0ms, 0ms, 0ms});
  table.members[a].usual_sync = 50ms;
  table.members[b].usual_sync = 1ms;
  CHECK(rated(table, a, a).latency == 0ms);  // that of c is not known yet
  table.members[c].usual_sync = 1ms;
  CHECK(rated(table, a, a).latency == 50ms);
  CHECK(rated(table, b, a).latency == 1ms);
}

TEST_CASE("a leader that answers many members late is not far for that") {
  auto table = voters_at({0ms, 0ms, 0ms});
  add_observers(table, 100);
  table.members[a].place.height = 0.03F;
  table.members[b].place.height = table.members[c].place.height = 0.001F;
  CHECK(rated(table, a, a).latency == rated(table, b, a).latency);
}

TEST_CASE("leadership moves for a tenth and 4 ms that last for 10 s") {
  lead_damper damper;
  CHECK(!moves_after(damper, start, [](duration) { return costs(91ms, 100ms); }));
  CHECK(!moves_after(damper, start, [](duration) { return costs(1ms, 4'900us); }));
  CHECK(!moves_after(damper, start, [](duration t) { return costs(t % 10s == 0s ? 99ms : 50ms, 100ms); }));
  lead_damper other;
  CHECK(moves_after(other, start, [](duration) { return costs(90ms, 100ms); }) == 10s);
}

TEST_CASE("each change of the last hour doubles the pause, up to 10 minutes") {
  lead_damper damper;
  const auto unfit = [](duration) { return std::vector<lead_candidate>{{a, 9ms, true}, {b, 1ms, false}}; };
  auto now = start;
  for (const duration pause : {10s, 20s, 40s, 80s, 160s, 320s, 600s, 600s}) {
    damper.on_new_leader(now);
    REQUIRE(moves_after(damper, now, unfit) == pause);
    damper.on_attempt(now += pause);
  }
  damper.on_new_leader(now += 2h);
  CHECK(moves_after(damper, now, unfit) == 10s);
}

TEST_CASE("a hand-over that fails is not tried again at once") {
  lead_damper damper;
  damper.on_new_leader(start);
  damper.on_attempt(start + 10s);
  CHECK(moves_after(damper, start + 10s, [](duration) { return costs(1ms, 100ms); }) == 20s);
}

TEST_CASE("a relief backs off, for at most 30 s, only after the leadership was moved back within an hour") {
  lead_damper damper;
  auto now = start;
  for (int change = 0; change < 8; ++change) damper.on_new_leader(now);
  CHECK(relieve(damper, motive::unfit, now) == 1s);
  for (const auto why : {motive::unfit, motive::zone, motive::nearer}) CHECK(relieve(damper, why, now) == 30s);
  for (const auto why : {motive::none, motive::asked}) CHECK(relieve(damper, why, now) == 1s);
  CHECK(relieve(damper, motive::zone, now += 1h) == 1s);
}

TEST_CASE("an operator's choice holds though it is unfit, but not when it becomes so") {
  lead_damper damper;
  const auto fit_for = [](duration fit) {
    return [=](duration t) { return std::vector<lead_candidate>{{a, 1ms, true}, {b, 99ms, t < fit}}; };
  };
  damper.hold(start);
  CHECK(!moves_after(damper, start, fit_for(0s)));
  damper.hold(start);
  CHECK(moves_after(damper, start, fit_for(1min)) == 1min);
}

TEST_CASE("the round trip to a node is that of its quicker answers, and endless after 10 s without one") {
  ping_history s;
  auto now = start;
  const auto ping = [&](std::optional<duration> takes) {
    s.on_sent(now += 1s);
    if (takes) s.on_answer(now, now + *takes);
  };
  ping(20ms);
  ping(20ms);
  CHECK(!s.round_trip(now));
  for (int i = 0; i < 100; ++i) ping(i % 3 == 0 ? 20ms : 300ms);
  CHECK(s.round_trip(now) == 20ms);
  for (int i = 0; i < 60; ++i) ping(i % 4 == 0 ? std::nullopt : std::optional<duration>(80ms));
  CHECK(s.round_trip(now) == 80ms);
  CHECK(!s.is_lossy(now));
  for (int i = 0; i < 60; ++i) ping(i % 5 < 2 ? std::nullopt : std::optional<duration>(80ms));
  CHECK(s.is_lossy(now));
  for (int i = 0; i < 11; ++i) ping(std::nullopt);
  CHECK(!s.round_trip(now));
  for (int i = 0; i < 3; ++i) ping(5ms);
  CHECK(s.round_trip(now) == 5ms);
  CHECK(!s.is_lossy(now));
}

TEST_CASE("queueing delays make round trips unsteady, but distance and a rare late answer do not") {
  ping_history s;
  auto now = start;
  const auto is_unsteady_with = [&](duration usual, duration late, int every) {
    for (int i = 0; i < 20; ++i) {
      s.on_sent(now += 1s);
      s.on_answer(now, now + (i % every == 0 ? late : usual));
    }
    return s.is_unsteady();
  };
  CHECK(is_unsteady_with(1ms, 70ms, 4));
  CHECK(!is_unsteady_with(1ms, 70ms, 10));
  CHECK(!is_unsteady_with(100us, 3ms, 2));
  CHECK(!is_unsteady_with(80ms, 140ms, 2));
}

TEST_CASE("leadership does not move to a nearer voter during congestion") {
  lead_damper damper;
  CHECK(moves_after(damper, start, [&](duration t) {
          if (t <= 1min) damper.on_congestion();
          return costs(50ms, 100ms);
        }) == 70s);
}
