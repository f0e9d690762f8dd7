// How much of the hosts' requests a turn may have, under clocks that the test moves.
#include "runtime/turn_meter.hpp"

#include "catch.hpp"
#include "services/jobs/protocol.hpp"

namespace {

using namespace coterie;
using runtime::turn_meter;

struct loop {
  duration processor{};
  int readings = 0;
  turn_meter meter{{}, [this] { return ++readings, processor; }};
  std::vector<engine::event> events;
  /// A turn in which the thread was away for so long.
  std::string turn(duration busy, duration away = {}, bool more = true) {
    processor += busy;
    return meter.ended(busy + away, events, more).value_or("");
  }
};

TEST_CASE("turns that take long get less to do, short ones more while there is more") {
  loop l;
  const auto most = l.meter.work();
  l.turn(8ms);
  CHECK(l.meter.work() == most / 4);
  l.turn(500us, {}, false);
  CHECK(l.meter.work() == most / 4);
  l.turn(500us);
  CHECK(l.meter.work() == most / 2);
  for (int i = 0; i < 10; ++i) l.turn(500us);
  CHECK(l.meter.work() == most);
  for (int i = 0; i < 10; ++i) l.turn(1s);
  CHECK(l.meter.work() > 0);
}

TEST_CASE("time in which others had the processor does not count") {
  loop l;
  const auto most = l.meter.work();
  for (int i = 0; i < 10; ++i) l.turn(500us, 50ms);
  CHECK(l.meter.work() == most);
  CHECK(l.meter.slow().turns == 0);
}

TEST_CASE("short turns read no clock of the processor but now and then") {
  loop l;
  for (int i = 0; i < 1'000; ++i) l.turn(50us);
  CHECK(l.readings <= 10);
}

TEST_CASE("slow turns are counted, and the log tells what was in those that were much longer than before") {
  loop l;
  CHECK(l.turn(19ms).empty());
  CHECK(l.meter.slow().turns == 0);
  l.events = {engine::written{1}, engine::call{engine::call_id(1), wire::list_jobs{}},
              engine::call{engine::call_id(2), wire::list_jobs{}}};
  CHECK(l.turn(50ms) == "the event loop was busy for 50 ms, which delayed other work (requests: 2 list_jobs)");
  CHECK(l.turn(30ms).empty());
  CHECK(l.turn(60ms).empty());
  CHECK(l.meter.slow().turns == 3);
  CHECK(l.meter.slow().longest == 60ms);
  l.events.clear();
  CHECK(l.turn(100ms) == "the event loop was busy for 100 ms, which delayed other work");
}

}  // namespace
