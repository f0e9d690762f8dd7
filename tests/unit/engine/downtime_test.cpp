// The TTL of a key counts the time in which the cluster is down, and no jump of a clock (docs/services/key-value.md).
#include <optional>
#include <string>

#include "catch.hpp"
#include "services/kv/kv.hpp"
#include "services/kv/protocol.hpp"
#include "services/transactions/protocol.hpp"
#include "unit/engine/expect.hpp"

namespace {

using namespace coterie;
using namespace coterie::test;
using std::chrono::milliseconds;

/// A cluster with the keys "short" and "long", whose TTLs are 15 minutes and 10 hours.
struct expiring_nodes : active_nodes {
  explicit expiring_nodes(std::size_t n) : active_nodes(n) {
    run(100ms);
    put("short", 15min);
    put("long", 10h);
    run(GENERATE(as<duration>(), 100ms, 3s));  // The state is either replayed from the log, or loaded.
  }

  void put(const std::string& key, milliseconds ttl) {
    expect<wire::kv_stepped>(ask(0, wire::step_kv{{.ops = {{machine::kv_action::put, key, "v", 0, ttl}}}}));
  }
  /// Returns the key's remaining TTL in whole minutes, or nullopt if it has expired.
  std::optional<long> minutes_left(const std::string& key, std::size_t at = 0) {
    const auto list = expect<wire::kv_list>(ask(at, wire::get_kv{key}));
    if (list.values.empty()) return std::nullopt;
    return std::chrono::round<std::chrono::minutes>(list.values.front().left).count();
  }
  void stop_for(duration downtime) {
    for (std::size_t i = 0; i < size(); ++i) kill(i);
    pass(downtime);
  }
  void start_all() {
    for (std::size_t i = 0; i < size(); ++i) restart(i);
  }
  const machine::machine& state() { return *(*this)[0].look().machine; }
};

}  // namespace

TEST_CASE("downtime: the first read after an outage sees no expired key, and the TTL that remains") {
  expiring_nodes w(GENERATE(1, 3));
  const auto lived = w.state().lived();
  for (const long left : {540, 480}) {
    w.stop_for(1h);
    w.start_all();
    const auto at = w.size() - 1;
    CHECK(w.minutes_left("long", at) == left);
    CHECK(!w.minutes_left("short", at));
  }
  CHECK(w.same_state());
  CHECK(kv_in(w.state()).all().size() == 1);
  CHECK(w.state().lived() - lived < 1min);  // Queues and journals go by this time.
}

TEST_CASE("downtime: a key that is written first after an outage has its whole TTL") {
  expiring_nodes w(GENERATE(1, 3));
  w.stop_for(1h);
  w.start_all();
  w.put("new", 15min);
  w.run(1s);
  CHECK(w.minutes_left("new") == 15);
}

TEST_CASE("downtime: a minority's clock that is ahead at the restart expires nothing early") {
  expiring_nodes w(3);
  const auto wrong = GENERATE(as<std::size_t>(), 0, 1);
  w.stop_for(5min);
  w.set_wall(wrong, 72h);
  w.restart(0);
  w.restart(1);
  CHECK(w.minutes_left("short") == 10);
  w.restart(2);
  w.run(2s);
  CHECK(w.minutes_left("short", 2) == 10);
}

TEST_CASE("downtime: a minority's clock that held log time back expires nothing early at the next restart") {
  expiring_nodes w(3);
  w.stop_for(1h);
  w.set_wall(1, -1h);
  w.restart(0);
  w.restart(1);
  REQUIRE(w.run_until([&] { return w.active(0); }));
  w.put("new", 30min);
  const bool clocks_agree_before = GENERATE(false, true);
  if (clocks_agree_before) {
    w.restart(2);
    w.run(15s);
    CHECK(w.state().globals().max_lag == milliseconds(0));
    w.kill(2);
  }
  w.kill(0);
  w.kill(1);
  w.pass(10min);
  w.restart(0);
  w.restart(2);
  CHECK(w.minutes_left("new") == 20);
}

TEST_CASE("downtime: the first read sees no expired key that only the log had when the cluster stopped") {
  active_nodes w(3);
  w.run(3s);
  expect<wire::kv_stepped>(w.ask(0, wire::step_kv{{.ops = {{machine::kv_action::put, "code", "v", 0, 5min}}}}));
  for (std::size_t i = 0; i < w.size(); ++i) w.kill(i);
  w.pass(1h);
  for (std::size_t i = 0; i < w.size(); ++i) w.restart(i);
  CHECK(expect<wire::kv_list>(w.ask(GENERATE(as<std::size_t>(), 0, 1, 2), wire::get_kv{"code"})).values.empty());
}

TEST_CASE("downtime: a jump after the restart expires nothing, even during an election") {
  expiring_nodes w(3);
  w.stop_for(5min);
  w.start_all();
  REQUIRE(w.run_until_active());
  const auto leader = w.leader().value();
  if (GENERATE(false, true)) w.kill(leader);
  for (std::size_t i = 0; i < w.size(); ++i) w.set_wall(i, 72h);
  w.run(3s);
  CHECK(w.minutes_left("short", (leader + 1) % w.size()) == 10);
}

TEST_CASE("downtime: a loss of the quorum counts once, whether a restarted or a running node leads afterwards") {
  expiring_nodes w(3);
  const auto running = w.leader().value(), second = (running + 1) % 3, third = (running + 2) % 3;
  w.kill(second);
  w.kill(third);
  w.call(running, wire::set_kv{{"uncommitted", "v"}});
  w.run(2s);
  w.pass(5min);
  if (GENERATE(false, true)) {
    w.cut(running);
    w.restart(third);
  } else if (GENERATE(false, true)) {
    for (std::size_t i = 0; i < w.size(); ++i) w.set_wall(i, 72h);  // The running node can tell this from the outage.
  }
  w.restart(second);
  CHECK(w.minutes_left("short", second) == 10);
}

TEST_CASE("downtime: a restarted node without a quorum refuses a stale read of a key that may have expired") {
  expiring_nodes w(3);
  w.run(3s);
  w.stop_for(1h);
  w.restart(0);
  const auto stale = [&](const char* key) { return w.ask(0, wire::get_kv{key, false, false, wire::staleness{}}); };
  CHECK(refusal(stale("short")) == errc::unavailable);
  CHECK(expect<wire::kv_list>(stale("long")).values.size() == 1);
  w.restart(1);
  REQUIRE(w.run_until([&] { return w.active(0); }));
  CHECK(expect<wire::kv_list>(stale("short")).values.empty());
}

TEST_CASE("downtime: it also counts if the cluster stopped below its feature level") {
  expiring_nodes w(GENERATE(1, 3));
  w.replace_disks(level_with::counted_downtime - 1, w.now().wall - 1h,
                  {machine::step_kv{.ops = {{machine::kv_action::put, "old", "v", 0, 10h}}}});
  w.start_all();
  REQUIRE(w.run_until_active());
  CHECK(w.minutes_left("old") == 540);
  CHECK(w.same_state());
}
