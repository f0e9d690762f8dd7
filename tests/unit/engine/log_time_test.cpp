// The time that leaders stamp by (docs/internals/consensus.md 1.11). How they learn the voters' clocks is in raft's
// clocks_test.
#include "kernel/log/log_time.hpp"

#include "catch.hpp"

using namespace coterie;
using engine::log_time;
using raft::clock_bounds;
using std::chrono::milliseconds;

namespace {

constexpr auto hour = milliseconds(1h);
constexpr auto ms = milliseconds(1);

machine::global_record at_level_2(wall_time stamp) {
  machine::global_record g;
  g.last_stamp = stamp;
  g.level = 2;
  return g;
}

/// A log with one clock that is right and a node that leads, or applies what others stamped.
struct world {
  times now{instant(5h), boot_instant(7h), wall_time(1'700'000'000s)};
  machine::global_record state = at_level_2(now.wall);
  log_index index{10};
  log_time t{state, now};

  void pass(duration d) {
    now.steady += d;
    now.boot += d;
    now.wall += std::chrono::duration_cast<milliseconds>(d);
  }
  /// All voters' clocks are known, and off by so much at least and at most.
  clock_bounds clocks(milliseconds low = {}, milliseconds high = {}, bool all = true) const {
    return {now.wall + low, now.wall + std::max(low, high), all};
  }
  log_time::reading read(const std::optional<clock_bounds>& c) const { return t.read(c, now); }
  /// Another leader's entry comes.
  void applied(milliseconds off = {}) {
    state.last_stamp = std::max(state.last_stamp, now.wall + off);
    t.on_applied(++index, state, now);
  }
  void follow_for(duration d, milliseconds off = {}) {
    for (const auto end = now.boot + d; now.boot < end; pass(100ms)) applied(off);
  }
  /// This node appends, the correction first, and it is applied.
  log_time::reading propose(const clock_bounds& c) {
    const auto r = read(c);
    t.on_proposed(++index, r.stamp, now);
    if (r.correction || r.stamp > state.last_stamp) state.last_stamp = r.stamp;
    t.on_applied(index, state, now);
    return r;
  }
};

}  // namespace

TEST_CASE("where the clocks agree their time is the log's", "[log time]") {
  world w;
  w.follow_for(5s);
  const auto r = w.read(w.clocks(-2 * ms, 2 * ms));
  CHECK_FALSE(r.correction);
  CHECK(std::chrono::abs(r.stamp - w.now.wall) <= 2 * ms);
  CHECK(r.now == r.stamp);
}

TEST_CASE("a clock that nobody can outvote yet neither stops the time nor moves it", "[log time]") {
  world w;
  w.follow_for(5s);
  const auto wrong = GENERATE(as<milliseconds>(), hour, -hour);
  const bool all = GENERATE(true, false);
  for (int i = 0; i < 100; ++i, w.pass(1s)) {
    const auto r = w.propose(w.clocks(std::min(wrong, 0 * ms), std::max(wrong, 0 * ms), all));
    CHECK_FALSE(r.correction);
    CHECK(std::chrono::abs(r.stamp - w.now.wall) <= 100 * ms);
  }
}

TEST_CASE("a stamp ahead of the clocks is set back by an entry, once", "[log time]") {
  world w;
  w.state.last_stamp += 72 * hour;
  w.t = log_time(w.state, w.now);
  const auto r = w.read(w.clocks());
  REQUIRE(r.correction);
  CHECK(r.correction->now == w.now.wall);
  CHECK(r.stamp == w.now.wall);
  w.t.on_proposed(w.index.next(), r.stamp, w.now);
  w.pass(10ms);
  CHECK_FALSE(w.read(w.clocks()).correction);
  CHECK(w.read(w.clocks()).stamp == w.now.wall);
  SECTION("and again by the next leader when that entry is gone") {
    w.t.on_follow();
    CHECK(w.read(w.clocks()).correction);
  }
}

TEST_CASE("up to a second ahead stamps wait for the clocks", "[log time]") {
  world w;
  w.state.last_stamp += 900 * ms;
  w.t = log_time(w.state, w.now);
  const auto r = w.read(w.clocks());
  CHECK_FALSE(r.correction);
  CHECK(r.stamp == w.state.last_stamp);
  CHECK(r.now == w.now.wall);
}

TEST_CASE("before the state has the level, stamps are those of released nodes", "[log time]") {
  world w;
  w.state.level = 1;
  w.state.last_stamp += hour;
  w.t = log_time(w.state, w.now);
  const auto r = w.read(w.clocks());
  CHECK_FALSE(r.correction);
  CHECK(r.stamp == w.state.last_stamp);
  CHECK(r.now == w.now.wall);
  SECTION("the leader's clock counts where the others do not tell theirs") {
    CHECK(w.read(std::nullopt).now == w.now.wall);
  }
  SECTION("what was stamped then decides nothing afterwards: of two clocks the earlier one does") {
    w.state.level = 2;
    w.t.on_applied(w.index.next(), w.state, w.now);
    const auto later = w.read(w.clocks(0 * ms, hour));
    REQUIRE(later.correction);
    CHECK(later.correction->now == w.now.wall);
  }
}

TEST_CASE("who raises the level tells the leaps before it", "[log time]") {
  world w;
  w.state.level = 1;
  w.state.last_stamp = {};
  w.t = log_time(w.state, w.now);
  w.applied(-48 * hour);  // the first stamps are of a wrong clock
  if (const bool leads = GENERATE(false, true); leads)
    w.propose(w.clocks());
  else
    w.applied();
  const auto r = w.read(w.clocks());
  CHECK(r.untold == 48 * hour);
  w.t.on_proposed(w.index.next(), r.stamp, w.now, 2);
  CHECK(w.read(w.clocks()).untold == 0 * ms);
  SECTION("and the next leader does not tell them again") {
    ++w.index;
    w.state.level = 2;
    w.state.leapt = 48 * hour;
    w.t.on_applied(w.index, w.state, w.now);
    w.t.on_follow();
    CHECK(w.read(w.clocks()).untold == 0 * ms);
    CHECK_FALSE(w.read(w.clocks()).correction);
  }
  SECTION("but does when that entry is gone") {
    w.t.on_follow();
    CHECK(w.read(w.clocks()).untold == 48 * hour);
  }
}

TEST_CASE("a leap forward is told from time that passed", "[log time]") {
  world w;
  w.follow_for(5s);
  const auto stood = w.now.wall - w.state.last_stamp;
  SECTION("an hour without any entry is an hour") {
    w.pass(1h);
    CHECK_FALSE(w.read(w.clocks()).correction);
  }
  SECTION("clocks that were set are not") {
    const auto r = w.read(w.clocks(hour, hour));
    REQUIRE(r.correction);
    CHECK(r.correction->now == w.now.wall + hour);
    CHECK(r.correction->leap == hour);
  }
  SECTION("nor are those that were set back") {
    const auto r = w.read(w.clocks(-hour, -hour));
    REQUIRE(r.correction);
    CHECK(r.correction->leap == -hour);
  }
  SECTION("while no node runs nothing gets older") {
    w.pass(72h);
    w.t = log_time(w.state, w.now);
    const auto r = w.read(w.clocks());
    REQUIRE(r.correction);
    CHECK(r.stamp == w.now.wall);
    CHECK(std::chrono::abs(r.correction->leap - 72 * hour) <= 100 * ms);
  }
  CHECK(stood <= 100 * ms);
}

TEST_CASE("before a leader has heard a majority the log's time goes on", "[log time]") {
  world w;
  w.follow_for(5s);
  w.now.wall += hour;  // its own clock is set wrong
  const auto r = w.read(std::nullopt);
  CHECK(std::chrono::abs(r.stamp - (w.now.wall - hour)) <= 100 * ms);
  CHECK_FALSE(r.correction);
}

TEST_CASE("before a leader has heard other clocks its own is not believed", "[log time]") {
  world w;
  w.state.level = 1;
  w.t = log_time(w.state, w.now);
  const auto stamp = w.state.last_stamp;
  w.state.level = 2;  // by the last entry, which a node that starts applies at once
  w.t.on_applied(++w.index, w.state, w.now);
  w.now.wall += 72 * hour;
  w.pass(3s);
  CHECK(w.read(std::nullopt).stamp == stamp + 3s);
}

TEST_CASE("a new leader goes by the end of its log, before that is applied", "[log time]") {
  world w;
  const auto right = w.state.last_stamp;
  w.state.level = 1;
  w.state.last_stamp += 72 * hour;
  w.t = log_time(w.state, w.now);
  auto end = w.state;
  end.level = 2;
  end.last_stamp = right;
  w.t.on_lead(w.index + 5, end, w.now);
  w.now.wall += 24 * hour;
  w.pass(1s);
  CHECK(w.read(std::nullopt).stamp == right + 1s);
  CHECK(w.read(w.clocks(-24 * hour, 0 * ms, false)).stamp == right + 1s);
  w.t.on_follow();
  CHECK(w.read(std::nullopt).stamp > right + 24 * hour);
}

TEST_CASE("a leap counts from when it is proposed until it is applied or lost", "[log time]") {
  world w;
  w.t.on_proposed(w.index + 1, w.now.wall + hour, w.now, first_level, hour);
  w.t.on_proposed(w.index + 2, w.now.wall + hour, w.now);
  CHECK(w.t.unapplied_leaps() == hour);
  auto end = w.state;
  end.last_stamp += hour;
  end.leapt += hour;
  SECTION("it is applied before the later entry") {
    w.t.on_applied(w.index + 1, end, w.now);
    CHECK(w.t.unapplied_leaps() == 0 * ms);
  }
  SECTION("the leader is deposed, and elected again") {
    w.t.on_follow();
    CHECK(w.t.unapplied_leaps() == 0 * ms);
    w.t.on_lead(w.index + 2, end, w.now);
    CHECK(w.t.unapplied_leaps() == hour);
  }
}
