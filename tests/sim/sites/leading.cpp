// Leadership comes to the voter that is nearest to all, or where an operator wants it, and stays
// (docs/how-to/multi-region.md).
#include "sim/sites/site_world.hpp"

using namespace coterie;
using namespace coterie::sim;
using Catch::Matchers::ContainsSubstring;

namespace {

struct five : site_world {
  explicit five(settings s = calm_settings(), std::uint64_t seed = 1) : site_world(five_sites, 5, s, seed) {
    start_all();
  }
  /// Only e reaches a majority for a while.
  void elect_e() {
    part({a, b, c, d}, {a, b, c, d});
    time_until([this] { return leader() == e; });
    part({a, b, c, d}, {a, b, c, d}, false);
  }
  bool led_from_near() const { return leader() == a || leader() == b; }
  void settle() {
    time_until([this] { return led_from_near(); }, 60s);
    run(15s);
  }
  void stays_for(duration time) {
    const auto before = std::pair(leader(), term());
    run(time);
    REQUIRE(std::pair(leader(), term()) == before);
  }
  void give_zones() {
    for (std::size_t i = 0; i < size(); ++i) set_zone(i, i <= b ? "near" : i == e ? "far" : "between");
    run(2s);
  }
};

}  // namespace

TEST_CASE("the farthest node hands over to a nearest one, which goes on to lead") {
  auto s = site_world::calm_settings();
  s.loss = GENERATE(0, 80);
  s.delay_max_us = 3'000;
  five w(s, GENERATE(1, 2, 3));
  w.elect_e();
  REQUIRE(w.time_until([&] { return w.led_from_near(); }) <= 30s);
  w.stays_for(5min);
  for (std::size_t i = 0; i < w.size(); ++i)
    CHECK_THAT(w.status(i).leader_reason, ContainsSubstring("nearer to the members"));
}

TEST_CASE("a leader that is about to hand over says so") {
  five w;
  w.elect_e();
  w.run(8s);
  CHECK_THAT(w.status(c).leader_reason, ContainsSubstring("another voter is nearer"));
}

TEST_CASE("a link that comes and goes moves leadership at most ten times an hour") {
  site_world w({0ms, 0ms, 10ms}, 3);
  w.start_all();
  const auto first = w.term();
  // Whoever leads is far a moment later.
  for (const auto end = w.now() + 1h; w.now() < end;) {
    const auto slow = *w.leader();
    w.move_away(slow, 40ms);
    w.run_while_not([&] { return w.leader() && w.leader() != slow; }, end - w.now());
    w.move_away(slow, -40ms);
  }
  CHECK(w.term().value - first.value >= 5);
  CHECK(w.term().value - first.value <= 10);
}

TEST_CASE("who is passive or short of disk does not get to lead, however near") {
  five w;
  w.elect_e();
  w.ask(a, wire::passivate_node{});
  w.set_disk_full(b, true, false);
  w.time_until([&] { return w.leader() && w.leader() != e; }, 60s);
  REQUIRE(w.leader() == c);
  w.stays_for(2min);
  w.ask(a, wire::activate_node{});
  w.time_until([&] { return w.leader() == a; }, 2min);
}

TEST_CASE("a leader that becomes passive hands over, and one that stops chooses the nearest") {
  five w;
  w.let_lead(a);
  w.run(15s);
  if (GENERATE(false, true))
    w.ask(a, wire::passivate_node{});
  else
    w.call(a, wire::stop_node{});
  w.time_until([&] { return w.leader() && w.leader() != a; });
  REQUIRE(w.leader() == b);
  w.run(3s);
  CHECK_THAT(w.status(e).leader_reason,
             ContainsSubstring("the previous leader was passive, stopping or unable to store new data"));
}

TEST_CASE("leadership is not handed to a voter that reaches no majority") {
  five w;
  w.elect_e();
  w.part({a}, {b, c, d});
  w.part({b}, {c, d});
  w.run(3min);
  REQUIRE(w.leader());
  CHECK(!w.led_from_near());
}

TEST_CASE("an operator's choice of a leader holds for an hour") {
  site_world w({0ms, 0ms, 40ms}, 3);
  w.start_all();
  w.let_lead(c);
  w.run(59min);
  REQUIRE(w.leader() == c);
  CHECK_THAT(w.status(a).leader_reason, ContainsSubstring("an operator chose it"));
  w.run(2min);
  CHECK(w.leader() != c);
}

TEST_CASE("an operator may choose who leads already") {
  five w;
  w.elect_e();
  w.run(1s);
  w.ask(GENERATE(a, e), wire::transfer_leadership{"e"});
  w.stays_for(2min);
}

TEST_CASE("the zone that an operator names leads while a voter there is fit") {
  five w;
  w.give_zones();
  w.settle();
  const auto refused = w.try_to(c, wire::set_lead_zone{"Far"});
  CHECK_THAT(get<failure>(refused).message, ContainsSubstring("the known zones are: between, far, near"));
  w.ask(c, wire::set_lead_zone{"far"});
  REQUIRE(w.time_until([&] { return w.leader() == e; }) <= 3s);
  w.stays_for(2min);
  CHECK(w.status(a).lead_zone == "far");
  CHECK_THAT(w.status(a).leader_reason, ContainsSubstring("in the preferred leader zone"));

  w.ask(e, wire::passivate_node{});
  w.settle();
  CHECK_THAT(w.status(e).leader_reason, ContainsSubstring("no voter in the preferred leader zone"));
  w.ask(e, wire::activate_node{});
  w.time_until([&] { return w.leader() == e; }, 3min);
  w.ask(a, wire::set_lead_zone{});
  w.time_until([&] { return w.led_from_near(); }, 6min);
}

TEST_CASE("the zone that is to lead gets a vote") {
  auto s = site_world::calm_settings();
  s.max_voters = 3;
  s.standbys = GENERATE(0, 1);
  site_world w({0ms, 0ms, 0ms, 0ms, 20ms}, 3, s);
  w.start_all();
  for (std::size_t i = 0; i < w.size(); ++i) w.set_zone(i, i == e ? "far" : "near");
  w.run(20s);
  REQUIRE(!w.votes(e));
  w.ask(a, wire::set_lead_zone{"far"});
  w.time_until([&] { return w.leader() == e; });
  const auto before = w.term();
  w.run(3min);
  CHECK(w.term() == before);
}
