// When the loop looks for work instead of sleeping, and what that costs, under a clock that the test moves.
#include "runtime/busy_wait.hpp"

#include "catch.hpp"

namespace {

using namespace coterie;
using runtime::busy_wait;

struct busy_loop {
  busy_wait busy;
  instant now{1h};
  duration looked{}, worked{};  // processor time
  int caught = 0, held_up = 0;  // waits that ended without sleep; looks after which another thread ran for long
  duration others{};            // how long another thread runs when the loop gives way

  /// So many times work comes after `gap`, and takes `work`.
  void run(int turns, duration gap, duration work) {
    for (int i = 0; i < turns; ++i) {
      const auto idle = now;
      if (busy.may_begin(now)) look(idle, gap);
      now = std::max(now, idle + gap);
      busy.on_turn(now - idle, work);
      now += work;
      worked += work;
    }
  }
  void look(instant idle, duration gap) {
    while (now - idle < std::min(gap, busy_wait::longest)) {
      now += 1us + others;
      looked += 1us;
      held_up += others >= 1ms ? 1 : 0;
      busy.on_look(now, 1us + others);
    }
    caught += gap <= busy_wait::longest ? 1 : 0;
  }
};

TEST_CASE("a loop with little to do never waits busily") {
  busy_loop l;
  SECTION("a call now and then") { l.run(1'000, 2ms, 500us); }
  SECTION("heartbeats and their answers") {
    for (int i = 0; i < 1'000; ++i) {
      l.run(1, 50ms, 100us);
      l.run(30, 20us, 100us);
    }
  }
  CHECK(l.looked == 0us);
}

TEST_CASE("a loop under load does not sleep between calls, and does again when the load is over") {
  busy_loop l;
  l.run(1'000, 100us, 60us);
  CHECK(l.caught > 950);
  l.run(3, 50ms, 60us);
  const auto before = l.looked;
  l.run(100, 50ms, 60us);
  CHECK(l.looked == before);
}

TEST_CASE("busy waiting takes at most twice the processor time of the work") {
  const auto gap = GENERATE(50us, 200us, 600us);
  busy_loop l;
  l.run(10'000, gap, 10us);
  CHECK(l.looked > 0us);
  CHECK(l.looked <= 2 * l.worked);
  // What it spends is spent on whole waits.
  if (gap <= busy_wait::longest) CHECK(l.looked == l.caught * gap);
}

TEST_CASE("beside a thread that keeps the processor the loop gives way ever more seldom") {
  busy_loop l;
  l.others = 3ms;
  l.run(400'000, 100us, 50us);  // a minute
  CHECK(l.held_up > 0);
  CHECK(l.held_up < 20);

  l.others = {};
  l.run(70'000, 100us, 50us);  // the longest pause
  l.caught = 0;
  l.run(1'000, 100us, 60us);
  CHECK(l.caught == 1'000);
}

}  // namespace
