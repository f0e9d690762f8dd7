// Which voter should lead, and when (docs/how-to/multi-region.md), rule by rule.
#include <algorithm>

#include "catch.hpp"

#include "kernel/distances.hpp"
#include "kernel/leader/lead_rules.hpp"

using namespace coterie;
using namespace coterie::engine;

namespace {

const node_id a{1, 1}, b{1, 2}, c{1, 3}, d{1, 4}, e{1, 5};
const instant start{24h};

/// Voters so far from a common net, each way.
site_map voters_at(const std::vector<duration>& each_way) {
  site_map map{{}, each_way.size()};
  for (std::uint64_t i = 0; i < each_way.size(); ++i) {
    site s{{1, i + 1}};
    s.ways.emplace();
    for (std::uint64_t k = 0; k < each_way.size(); ++k)
      if (k != i) (*s.ways)[{1, k + 1}] = 2 * (each_way[i] + each_way[k]);
    map.sites.push_back(s);
  }
  return map;
}
site_map five() { return voters_at({0ms, 0ms, 10ms, 20ms, 40ms}); }

lead_candidate rated(const site_map& map, node_id who, node_id leader = e) {
  const auto all = rank_leaders(map, leader, "");
  return *std::ranges::find(all, who, &lead_candidate::id);
}

/// The leader is b.
std::vector<lead_candidate> costs(duration of_a, duration of_b) { return {{a, of_a, true}, {b, of_b, true}}; }

/// Looks each second, until it is to move; nullopt: not within 20 minutes.
template <class Ranking>
std::optional<duration> moves_after(lead_damper& damper, instant from, Ranking ranking) {
  for (duration t{}; t < 20min; t += 1s)
    if (damper.look(ranking(t), b, from + t).now) return t;
  return std::nullopt;
}

}  // namespace

TEST_CASE("a leader costs the mean way of the members, and its own to a majority") {
  CHECK(rated(five(), a).cost == 48ms);
  CHECK(rated(five(), e).cost == 156ms);
  CHECK(rank_leaders(five(), e, "").front().id == a);
}

TEST_CASE("members without a vote draw the leader to them") {
  auto map = voters_at({0ms, 10ms, 10ms});
  REQUIRE(rank_leaders(map, a, "").front().id == a);
  map.others.assign(20, {20ms, 40ms, 0ms});
  CHECK(rank_leaders(map, a, "").front().id == c);
}

TEST_CASE("a node that tells no distance at all gains nothing") {
  auto map = five();
  for (auto& [to, way] : *map.sites[4].ways) way = 0ms;
  CHECK(rated(map, e).cost == 156ms);
}

TEST_CASE("a voter is unfit if it would cut off a member that another fit voter reaches") {
  auto map = voters_at({1ms, 1ms, 1ms});
  map.sites[0].ways->erase(b);
  CHECK(!rated(map, a, c).fit);
  CHECK(rated(map, a, a).fit);  // Only its pings are lost.
  map.sites[1].follows = map.sites[1].willing = false;
  CHECK(!rated(map, a, a).fit);
  SECTION("no other voter is fit") { map.sites[2].willing = false; }
  SECTION("that member is a standby") { map.sites[1].votes = false; }
  CHECK(rated(map, a, a).fit);
}

TEST_CASE("a cut counts when one end tells it, and who has no majority is unfit") {
  auto map = five();
  map.sites[1].ways->erase(a);
  CHECK(rated(map, a).cost);
  CHECK(rank_leaders(map, e, "").front().id == c);
  map.sites[2].ways->erase(a);
  map.sites[3].ways->erase(a);
  CHECK(!rated(map, a).fit);
}

TEST_CASE("a member that nobody reaches makes nobody far") {
  auto map = five();
  map.sites[3].ways->clear();
  CHECK(rated(map, a).cost == 45ms);
}

TEST_CASE("a slow disk, or an earlier version, is unfit to take over") {
  auto map = five();
  map.sites[4].slow_sync = 30ms;
  map.sites[0].slow_sync = 129ms;
  CHECK(rated(map, a).fit);
  map.sites[0].slow_sync = 130ms;
  CHECK(!rated(map, a).fit);
  map.sites[1].ways.reset();
  CHECK(!rated(map, b).fit);
  CHECK(rank_leaders(map, e, "").front().id == c);
}

TEST_CASE("a leader's own disk counts in what it costs") {
  auto map = voters_at({0ms, 0ms, 0ms});
  map.sites[0].usual_sync = 50ms;
  map.sites[1].usual_sync = 1ms;
  CHECK(rated(map, a, a).cost == 0ms);  // that of c is not known yet
  map.sites[2].usual_sync = 1ms;
  CHECK(rated(map, a, a).cost == 50ms);
  CHECK(rated(map, b, a).cost == 1ms);
}

TEST_CASE("a leader that answers many members late is not far for that") {
  auto map = voters_at({0ms, 0ms, 0ms});
  map.others.assign(100, {30ms, 1ms, 1ms});
  CHECK(rated(map, a, a).cost == rated(map, b, a).cost);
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
  soundings s;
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
  soundings s;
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
