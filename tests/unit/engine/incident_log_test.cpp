// What the log says about an incident: first the rules alone, and then with whole engines.
#include "node/incident_log.hpp"

#include <fmt/format.h>

#include "catch.hpp"
#include "unit/engine/expect.hpp"
#include "unit/engine/nodes.hpp"

namespace {

using namespace coterie;
using namespace coterie::test;
using Catch::Matchers::ContainsSubstring;
using log_texts = std::vector<std::string>;

constexpr auto all_clear = "no warnings about the cluster remain";

struct log_rules {
  log_texts texts;
  log_level last_level = log_level::debug;
  instant now{1h};
  engine::incident_log log{[this](const log_line& line) {
    texts.push_back(line.text);
    last_level = line.level;
  }};

  /// Reports these conditions once per second, and returns the lines since the last call.
  log_texts hold(const wire::conditions& all, duration time = 1s) {
    for (const auto end = now + time; now < end; now += 1s) log.on_conditions(all, now);
    return std::exchange(texts, {});
  }
  void gossip(std::uint64_t n, swim::event_kind kind, swim::member_state state, std::uint32_t boot = 1) {
    swim::member m;
    m.info.id = {1, n};
    m.info.name = fmt::format("n{}", n);
    m.info.at = {"host", 1};
    m.info.version = "1.2";
    m.inc.epoch = boot_epoch(boot);
    m.state = state;
    log.on_gossip({kind, m, "no response"}, false, now);
  }
  void join(std::uint64_t n) { gossip(n, swim::event_kind::joined, swim::member_state::alive); }
  void lose(std::uint64_t n) { gossip(n, swim::event_kind::unreachable, swim::member_state::unreachable); }
  void regain(std::uint64_t n, std::uint32_t boot = 1) {
    gossip(n, swim::event_kind::alive_again, swim::member_state::alive, boot);
  }
};

wire::conditions full_disks(const std::vector<std::string>& names) {
  return {wire::make_condition("disk_full", "full on " + wire::some_names(names), "free space", names)};
}

}  // namespace

TEST_CASE("a condition is logged when it begins and ends, but not when its figures change") {
  log_rules r;
  CHECK(r.hold({wire::make_condition("awaiting_leader", "a notice", "")}, 1min).empty());
  CHECK(r.hold({wire::make_condition("no_quorum", "9 s old", "wait")}) == log_texts{"9 s old: wait [no_quorum]"});
  CHECK(r.last_level == log_level::error);
  CHECK(r.hold({wire::make_condition("no_quorum", "10 s old", "wait")}, 1min).empty());
  CHECK(r.hold({}, 1h) == log_texts{"resolved after 61 s: \"9 s old\" [no_quorum]", all_clear});
}

TEST_CASE("a condition is logged again when its subjects or its cause change") {
  log_rules r;
  r.hold(full_disks({"n1"}));
  CHECK(r.hold(full_disks({"n2"})) == log_texts{"changed: full on n2: free space [disk_full]"});
  CHECK(r.last_level == log_level::warn);
  r.hold({wire::make_condition("certificate_expiry", "expires soon", "")});
  CHECK(r.hold({wire::make_condition("certificate_expiry", "has expired", "")}).size() == 1);
}

TEST_CASE("a condition that ends because its member is down is not called resolved") {
  log_rules r;
  r.join(1);
  r.hold(full_disks({"n1"}));
  r.lose(1);
  CHECK(r.hold({}).at(1) == "no longer reported while n1 cannot be reached: \"full on n1\" [disk_full]");
}

TEST_CASE("a finding of the leader is not called resolved during an election") {
  log_rules r;
  r.hold({wire::make_condition("clock_skew", "skew", "")});
  CHECK(r.hold({wire::make_condition("awaiting_leader", "a notice", "")}).empty());
  CHECK(r.hold({}) == log_texts{"resolved after 2 s: \"skew\" [clock_skew]", all_clear});
}

TEST_CASE("a line that waits for its rate limit is logged when the node stops") {
  log_rules r;
  for (int i = 1; i <= 11; ++i) r.log.on_change("leader", {log_level::info, std::to_string(i)}, r.now);
  CHECK(r.texts.back() == "10");
  r.log.on_stopping(r.now);
  CHECK(r.texts.back() == "11");
}

TEST_CASE("forming is logged as a warning only if it lasts") {
  log_rules r;
  const auto forming = wire::make_condition("forming", "waiting", "");
  CHECK(r.hold({forming}, 29s).empty());
  CHECK(r.hold({}).empty());
  CHECK(r.hold({forming}, 1h) == log_texts{"waiting [forming]"});
}

TEST_CASE("a flapping condition gets a line per minute, hides no other, and has its final state logged") {
  log_rules r;
  std::size_t lines = 0;
  for (int i = 0; i < 1'790; ++i) {
    lines += r.hold(full_disks({"n1"})).size();
    lines += r.hold({}).size();
  }
  CHECK(lines < 80);
  CHECK(r.hold({wire::make_condition("no_quorum", "lost", "")}) == log_texts{"lost [no_quorum]"});
  if (GENERATE(false, true)) {
    CHECK(r.hold(full_disks({"n1"}), 1min).at(1).starts_with("full on n1"));
  } else {
    const auto rest = r.hold({}, 1min);
    CHECK_THAT(rest.at(1), ContainsSubstring("resolved") && ContainsSubstring("earlier changes not logged"));
    CHECK(rest.at(2) == all_clear);
  }
}

TEST_CASE("the log tells a member's crash from a graceful stop, and omits suspicions") {
  log_rules r;
  r.join(1);
  r.gossip(1, swim::event_kind::suspect, swim::member_state::suspect);
  r.regain(1);
  r.lose(1);
  r.regain(1);
  r.gossip(1, swim::event_kind::stopping, swim::member_state::stopping);
  r.lose(1);
  r.regain(1, 2);
  r.gossip(1, swim::event_kind::updated, swim::member_state::alive, 2);
  r.gossip(1, swim::event_kind::left, swim::member_state::left, 2);
  CHECK(r.texts == log_texts{"n1 joined (address host:1, version 1.2)", "n1 is unreachable (no response)",
                             "n1 is reachable again", "n1 is stopping", "n1 has stopped",
                             "n1 is reachable again after a restart (address host:1, version 1.2)", "n1 left"});
}

TEST_CASE("a flapping member hides no other, and has its final state logged") {
  log_rules r;
  for (int i = 0; i < 100; ++i) {
    r.lose(1);
    r.regain(1);
  }
  r.join(2);
  CHECK(r.hold({}).size() == 11);
  CHECK(r.hold({}, 1h) == log_texts{"n1 is reachable again (60 s ago; earlier changes not logged: 189)"});
}

TEST_CASE("many members with the same change share a line") {
  log_rules r;
  for (std::uint64_t n = 1'000; n < 2'000; ++n) r.join(n);
  CHECK(r.hold({}).size() == 30);
  r.lose(1'999);
  CHECK(r.hold({}, 1min) == log_texts{"n1999 is unreachable (no response) (9 s ago; earlier changes not logged: 1)",
                                      "each of n1030, n1031, n1032, n1033, n1034 and 964 more joined"});
}

TEST_CASE("both sides log a partition and its end, and then nothing") {
  active_nodes w(3);
  w.cut(2);
  w.run(30s);
  CHECK(w.logged(2, "[no_quorum]") == 1);
  CHECK(w.logged(0, "[member_unreachable]") == 1);
  CHECK(w.logged(0, "c did not renew its session") == 1);
  w.cut(2, false);
  w.run(40s);
  CHECK(w.logged(2, "[no_quorum]") == 2);
  CHECK(w.logged(0, "[member_unreachable]") == 2);
  CHECK(w.logged(0, "c is reachable again") == 1);
  const auto lines = w.logged(0, "");
  w.run(2min);
  CHECK(w.logged(0, "") == lines);
}

TEST_CASE("a member's removal is logged, but not by a node that joins later") {
  active_nodes w(3);
  w.kill(2);
  w.run(20s);
  expect<wire::done>(w.ask(0, wire::remove_node{"c"}));
  const auto later = w.add("d");
  REQUIRE(w.run_until([&] { return w.active(later); }));
  CHECK(w.logged(1, "c was removed from the cluster") == 1);
  CHECK(w.logged(later, "was removed") == 0);
}

TEST_CASE("the expiry of a restarted member's old session does not read like a new failure") {
  active_nodes w(3);
  w.kill(2);
  w.restart(2);
  w.run(1min);
  CHECK(w.logged(0, "c has a new session") == 1);
  CHECK(w.logged(0, "did not renew") == 0);
}

TEST_CASE("the removal of a replaced member names its old id") {
  active_nodes w(3);
  w.kill(2);
  w.run(30s);
  const auto successor = w.add("c", nodes::address_of(2));
  REQUIRE(w.run_until([&] { return w.active(successor); }, 2min));
  w.run(5s);
  CHECK(w.logged(0, "c has a new node id, so its old one was removed") == 1);
  CHECK(w.logged(0, "c was removed") == 0);
}

TEST_CASE("a long wait for the seeds does not count as time without a quorum") {
  nodes w(3);
  w.kill(2);
  w.run(20s);
  w.restart(2);
  w.way = [](std::size_t, std::size_t) -> duration { return 20ms; };
  REQUIRE(w.run_until([&] {
    const auto conditions = expect<wire::status_info>(w.ask(0, wire::get_status{})).conditions;
    REQUIRE(std::ranges::count(conditions, "no_quorum", &wire::condition::code) == 0);
    return w.active(0);
  }));
}

TEST_CASE("a gossip-only node is ready, but warns until it has reached another seed") {
  engine::options o;
  o.gossip_only = true;
  nodes w(2, o);
  const auto status = [&] { return expect<wire::status_info>(w.ask(0, wire::get_status{})); };
  const auto warns = [&] { return std::ranges::count(status().conditions, "forming", &wire::condition::code) > 0; };
  w.kill(1);
  w.restart(0);
  w.run(35s);
  CHECK(warns());
  CHECK(status().ready);
  CHECK(w.logged(0, "has not reached any of its seeds (10.0.0.2:7400)") == 1);
  w.restart(1);
  CHECK(w.run_until([&] { return !warns(); }));
  w.kill(1);
  w.run(10s);
  CHECK(!warns());
  w.configure(0, {w.address_of(0)}, false);
  w.restart(0);
  CHECK(!warns());
}
