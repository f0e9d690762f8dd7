// What a leader knows of the voters' wall clocks (docs/internals/consensus.md 1.11). What the log's time makes of it is
// in log_time_test.cpp.
#include "catch.hpp"
#include "cluster.hpp"

using namespace coterie;
using namespace coterie::raft;
using namespace coterie::raft::test;

namespace {

constexpr auto hour = std::chrono::milliseconds(1h);
constexpr std::uint64_t leader = 1;

cluster with(std::initializer_list<std::uint64_t> nodes) {
  cluster c;
  for (const auto n : nodes) c.add(n, voters(nodes));
  return c;
}
cluster led(std::initializer_list<std::uint64_t> nodes) {
  auto c = with(nodes);
  REQUIRE(c.elect(leader));
  c.settle();
  return c;
}
/// How far from the right time the voters' time is at least and at most.
std::pair<double, double> off(cluster& c, std::uint64_t n = leader) {
  const auto t = c[n].voters_time();
  REQUIRE(t);
  const auto seconds = [&](wall_time w) { return std::chrono::duration<double>(w - c.wall()).count(); };
  return {seconds(t->low), seconds(t->high)};
}
void check_right(cluster& c, std::uint64_t n = leader) {
  const auto [low, high] = off(c, n);
  CHECK(low == Approx(0).margin(0.01));
  CHECK(high == Approx(0).margin(0.01));
}

clock_reading reading(std::int64_t said_ms, std::int64_t asked_ms, std::int64_t now_ms) {
  const auto boot = [](std::int64_t ms) { return boot_instant(std::chrono::milliseconds(ms)); };
  return clock_reading::of(wall_time(std::chrono::milliseconds(said_ms)), boot(asked_ms), boot(now_ms));
}

}  // namespace

TEST_CASE("a reading is as good as the round trip was short", "[clocks]") {
  auto r = reading(5'000, 100, 300);
  CHECK(r.offset == 4'800ms + 500us);
  CHECK(r.error == 100ms + 500us);
  SECTION("a longer one says nothing new") {
    r.improve(reading(5'310, 310, 710), 0.01);
    CHECK(r.error == 100ms + 500us);
  }
  SECTION("a shorter one does") {
    r.improve(reading(5'310, 310, 330), 0.01);
    CHECK(r.offset == 4'990ms + 500us);
  }
  SECTION("a longer one does later, when clocks may have drifted") {
    r.improve(reading(65'310, 60'310, 60'710), 0.01);
    CHECK(r.error == 200ms + 500us);
  }
  SECTION("so does one that contradicts: that clock was set") {
    r.improve(reading(9'310, 310, 710), 0.01);
    CHECK(r.offset == 8'800ms + 500us);
  }
  SECTION("nothing that is said makes the arithmetic overflow") {
    for (const auto said : {std::numeric_limits<std::int64_t>::min(), std::numeric_limits<std::int64_t>::max()})
      r.improve(reading(said, 310, 320), 0.01);
    CHECK(r.error == 5ms + 500us);
  }
}

TEST_CASE("a leader knows a majority's clocks when something of its term is committed", "[clocks]") {
  auto c = with({1, 2, 3, 4, 5});
  CHECK_FALSE(c[leader].voters_time());
  c.cut(1, 4);
  c.cut(1, 5);
  REQUIRE(c.elect(leader));
  REQUIRE(c[leader].commit() == c[leader].last_index());
  const auto t = c[leader].voters_time();
  REQUIRE(t);
  CHECK_FALSE(t->all);
  c.heal();
  c.advance(200ms);
  CHECK(c[leader].voters_time()->all);
  CHECK_FALSE(c[2].voters_time());
}

TEST_CASE("a minority of wrong clocks changes nothing, whoever leads", "[clocks]") {
  const auto wrong = GENERATE(as<std::chrono::milliseconds>(), hour, -hour, 72 * hour, -72 * hour, 20'000 * hour);
  const auto of = GENERATE(std::vector<std::uint64_t>{1}, std::vector<std::uint64_t>{2},
                           std::vector<std::uint64_t>{1, 2}, std::vector<std::uint64_t>{4, 5});
  auto c = led({1, 2, 3, 4, 5});
  for (const auto n : of) c.set_wall(n, wrong);
  c.advance(200ms);
  check_right(c);
  c.set_wall(of.front(), -wrong);
  c.advance(200ms);
  check_right(c);
  CHECK(c[leader].voters_time()->all);
}

TEST_CASE("what voters say that were not heard yet can't make a wrong clock right", "[clocks]") {
  const auto wrong = GENERATE(as<std::chrono::milliseconds>(), hour, -hour);
  auto c = with({1, 2, 3, 4, 5});
  c.set_wall(1, wrong);
  c.set_wall(2, wrong);
  c.cut(1, 4);
  c.cut(1, 5);
  REQUIRE(c.elect(leader));
  const auto [low, high] = off(c);
  const auto seconds = std::chrono::duration<double>(wrong).count();
  CHECK(low == Approx(std::min(0.0, seconds)).margin(0.01));
  CHECK(high == Approx(std::max(0.0, seconds)).margin(0.01));
}

TEST_CASE("a voter that answers no more still tells by what it said", "[clocks]") {
  auto c = led({1, 2, 3});
  c.set_wall(2, -hour);
  c.advance(200ms);
  c.crash(3);
  c.advance(10s);
  check_right(c);
}

TEST_CASE("of two the earlier clock is the median", "[clocks]") {
  auto c = led({1, 2});
  c.set_wall(GENERATE(1, 2), hour);
  c.advance(200ms);
  const auto t = c[leader].voters_time();
  REQUIRE(t);
  CHECK(t->all);
  CHECK(off(c).first == Approx(0).margin(0.01));
  CHECK(off(c).second == Approx(3'600).margin(0.01));
}

TEST_CASE("the clock of one alone is its time", "[clocks]") {
  auto c = led({1});
  c.set_wall(1, -hour);
  CHECK(off(c) == std::pair(-3'600.0, -3'600.0));
}

TEST_CASE("followers of released versions, which do not say the time, are not counted", "[clocks]") {
  auto c = with({1, 2, 3});
  c.drop = [&](const message& m) {
    const auto* answer = std::get_if<append_response>(&m.body);
    if (answer == nullptr || answer->asked == boot_instant()) return false;
    auto released = m;
    std::get<append_response>(released.body).asked = {};
    c.inject(released);
    return true;
  };
  REQUIRE(c.elect(leader));
  REQUIRE(c.propose(leader));
  c.advance(1s);
  CHECK(c[leader].commit() == c[leader].last_index());
  CHECK_FALSE(c[leader].voters_time());
  c.drop = nullptr;
  c.advance(200ms);
  check_right(c);
}
