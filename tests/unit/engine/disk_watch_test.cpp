// Disks that hang or fail while nobody writes: their condition, the replaceable check, votes and leadership.
#include <optional>
#include <string>
#include <vector>

#include "catch.hpp"
#include "services/journals/protocol.hpp"
#include "unit/engine/expect.hpp"
#include "unit/engine/nodes.hpp"

namespace {

using namespace coterie;
using namespace coterie::test;
using Catch::Matchers::ContainsSubstring;

/// An idle cluster of three voters, and of a standby if it has four nodes.
struct disk_world : active_nodes {
  explicit disk_world(std::size_t n) : active_nodes(3) {
    if (n > 3) add("d");
    run(30s);
    lead = *leader();
    follower = (lead + 1) % 3;
    third = (lead + 2) % 3;
  }
  wire::status_info status(std::size_t i) { return expect<wire::status_info>(ask(i, wire::get_status{})); }
  wire::replaceable_info replaceable(std::size_t i) {
    return expect<wire::replaceable_info>(ask(i, wire::get_replaceable{}, 20s));
  }
  std::optional<wire::condition> failing(std::size_t asked) {
    for (auto& c : status(asked).conditions)
      if (c.is("disk_failing")) return c;
    return std::nullopt;
  }
  bool votes(std::size_t i) { return (*this)[third].look().raft->conf().is_voter(id(i)); }
  bool writes(std::size_t i) { return is<wire::appended>(ask(i, wire::append_journal{"j", "", {{"t", "x"}}})); }
  void break_disk(std::size_t i, bool hangs) { hangs ? hold_disk(i) : fail_probes(i, "No space left on device"); }

  std::size_t lead = 0, follower = 0, third = 0;
};

}  // namespace

TEST_CASE("the replaceable check notices a disk that has only just hung in an idle cluster") {
  disk_world w(3);
  REQUIRE(w.replaceable(w.third).is);
  const auto victim = GENERATE(false, true) ? w.lead : w.follower;
  w.hold_disk(victim);
  const auto check = w.call(w.third, wire::get_replaceable{}, 20s);
  REQUIRE(w.run_until([&] { return w.answers(check).over; }));
  const auto answer = expect<wire::replaceable_info>(w.take_answer(check));
  CHECK(!answer.is);
  CHECK_THAT(answer.why, ContainsSubstring(": " + w.name(victim) + " is not responding or has not stored"));
  w.release_disk(victim);
  CHECK(w.run_until([&] { return w.replaceable(w.third).is; }));
}

TEST_CASE("concurrent replaceable checks share their log entries") {
  disk_world w(3);
  const auto before = w.status(w.lead).commit;
  const auto checks = w.calls(w.lead, std::vector<wire::request>(100, wire::get_replaceable{}));
  REQUIRE(w.run_until([&] { return w.answers(checks.back()).over; }));
  for (const auto check : checks) CHECK(expect<wire::replaceable_info>(w.take_answer(check)).is);
  CHECK(w.status(w.lead).commit - before <= 2);
}

TEST_CASE("every node names a disk that hangs or fails in an idle cluster, until it works again") {
  disk_world w(3);
  const bool hangs = GENERATE(false, true);
  w.break_disk(w.follower, hangs);
  w.run(20s);
  for (std::size_t i = 0; i < 3; ++i) {
    const auto found = w.failing(i);
    REQUIRE(found);
    CHECK(found->subjects == std::vector{w.name(w.follower)});
    CHECK_THAT(found->summary, ContainsSubstring(hangs ? "has not completed a write" : "No space left on device"));
    CHECK(w.status(i).may_fail == 0u);
  }
  CHECK(w.status(w.follower).ready == !hangs);
  CHECK(!w.replaceable(w.third).is);
  CHECK(!w.end_of(w.follower));
  CHECK(w.logged(w.follower, "the disk") == 1);

  w.fail_probes(w.follower, "");
  w.release_disk(w.follower);
  CHECK(w.run_until([&] { return !w.failing(w.third); }));
  CHECK(w.status(w.follower).ready);
}

TEST_CASE("hung disks are named although they have cost the quorum") {
  disk_world w(3);
  for (const auto i : {w.follower, w.third}) w.hold_disk(i);
  CHECK(!w.writes(w.lead));
  CHECK(w.run_until([&] { return w.failing(w.lead) && w.failing(w.lead)->count == 2; }));
}

TEST_CASE("a standby replaces a voter whose disk hangs or fails, even the leader") {
  disk_world w(4);
  const auto victim = GENERATE(false, true) ? w.lead : w.follower;
  w.break_disk(victim, GENERATE(false, true));
  REQUIRE(w.run_until([&] { return !w.votes(victim); }, 60s));
  CHECK(w.votes(3));
  CHECK(w.writes(w.third));
  CHECK(w.replaceable(w.third).is);
}

TEST_CASE("a standby whose disk fails gets no vote") {
  disk_world w(4);
  w.break_disk(3, GENERATE(false, true));
  w.kill(w.follower);
  w.run(90s);
  CHECK(!w.votes(3));
}

TEST_CASE("a briefly slow disk moves no vote") {
  disk_world w(4);
  const auto stall = GENERATE(9s, 30s);
  for (int round = 0; round < 4; ++round) {
    w.hold_disk(w.follower);
    CHECK(w.writes(w.lead));
    w.run(stall);
    CHECK(w.failing(w.lead).has_value() == (stall > 10s));
    CHECK(w.votes(w.follower));
    w.release_disk(w.follower);
    w.run(5s);
  }
}

TEST_CASE("a pause of the process does not count as a hung disk") {
  disk_world w(3);
  w.hold_disk(w.follower);
  w.run(6s);
  w.pass(1min);
  w.run(2s);
  CHECK(!w.failing(w.follower));
  CHECK(w.run_until([&] { return w.failing(w.follower).has_value(); }));
}

TEST_CASE("a node whose disk is nearly full forwards writes, unless it leads") {
  disk_world w(3);
  w.tell(w.follower, engine::disk_space{true});
  CHECK(w.writes(w.follower));
  CHECK(w.status(w.follower).ready);
  for (const auto i : {w.third, w.lead}) w.tell(i, engine::disk_space{true});
  for (std::size_t i = 0; i < 3; ++i)
    CHECK(refusal(w.ask(i, wire::append_journal{"j", "", {{"t", "x"}}})) == errc::limit);
  w.tell(w.lead, engine::disk_space{false});
  for (std::size_t i = 0; i < 3; ++i) CHECK(w.writes(i));
}
