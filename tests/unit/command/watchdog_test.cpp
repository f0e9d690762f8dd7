// When an attached process considers its managed node frozen.
#include "managed/watchdog.hpp"

#include "catch.hpp"

namespace {

using namespace coterie::command;
using namespace std::chrono_literals;

struct watched_node {
  /// Returns how often the watchdog fires during this many checks.
  int check(int times, std::chrono::seconds interval = 1s) {
    int fired = 0;
    for (int i = 0; i < times; ++i) fired += dog.is_frozen(node, now += interval) ? 1 : 0;
    return fired;
  }
  std::optional<claims::running_node> node = claims::running_node{{}, {1, 100}};
  std::chrono::steady_clock::time_point now;
  watchdog dog;
};

}  // namespace

TEST_CASE("a node is frozen after 30 s without a heartbeat") {
  watched_node w;
  CHECK(w.check(30) == 0);
  SECTION("it stays silent") {
    CHECK(w.check(1) == 1);
    CHECK(w.check(29) == 0);
  }
  SECTION("a heartbeat arrives") {
    ++w.node->heartbeat.value;
    CHECK(w.check(30) == 0);
  }
  SECTION("another process has taken over with the same count") {
    ++w.node->heartbeat.process;
    CHECK(w.check(30) == 0);
  }
}

TEST_CASE("a pause of the node and its watcher together is no freeze") {
  watched_node w;
  CHECK(w.check(5) + w.check(1, 8h) + w.check(5) == 0);
}

TEST_CASE("a node that has never sent a heartbeat is not frozen") {
  watched_node w;
  w.node.reset();
  CHECK(w.check(1'000) == 0);
}
