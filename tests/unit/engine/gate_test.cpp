// Whether any one machine may go now: asked of any node, judged by the leader; and votes that are handed on.
#include "catch.hpp"
#include "services/journals/protocol.hpp"
#include "services/locks/protocol.hpp"
#include "unit/engine/expect.hpp"
#include "unit/engine/nodes.hpp"

namespace {

using namespace coterie;
using namespace coterie::test;
using Catch::Matchers::ContainsSubstring;

struct gate_world : active_nodes {
  using active_nodes::active_nodes;
  wire::replaceable_info gate(std::size_t i) { return expect<wire::replaceable_info>(ask(i, wire::get_replaceable{})); }
  bool votes(std::size_t i) { return (*this)[*leader()].look().raft->conf().is_voter(id(i)); }
};

}  // namespace

TEST_CASE("the gate is open while any one voter may fail, and closed as soon as one has") {
  gate_world w(3);
  const auto leader = *w.leader(), dead = (leader + 1) % 3, other = (leader + 2) % 3;
  for (std::size_t i = 0; i < 3; ++i) {
    REQUIRE(w.gate(i).is);
    REQUIRE(w.gate(i).may_fail == 1);
    REQUIRE(expect<wire::status_info>(w.ask(i, wire::get_status{})).may_fail == 1);
  }
  // Nobody has missed it yet.
  w.kill(dead);
  const auto g = w.gate(other);
  REQUIRE(!g.is);
  REQUIRE(g.may_fail == 0);
  REQUIRE_THAT(g.why, ContainsSubstring(w.name(dead) + " is not responding"));
  REQUIRE(w.run_until([&] { return expect<wire::status_info>(w.ask(other, wire::get_status{})).may_fail == 0; }));
  w.restart(dead);
  REQUIRE(w.run_until([&] { return w.gate(other).is; }));
}

TEST_CASE("with slow disks, the replaceable check names a missing voter before the caller's timeout") {
  gate_world w(3);
  const auto leader = *w.leader(), dead = (leader + 1) % 3, follower = (leader + 2) % 3;
  for (int write = 0; write < 3; ++write) {
    for (std::size_t i = 0; i < 3; ++i) w.hold_disk(i);
    w.call(leader, wire::append_journal{"j", "", {{"t", "x"}}});
    w.run(600ms);
    for (std::size_t i = 0; i < 3; ++i) w.release_disk(i);
  }
  REQUIRE(w.run_until([&] { return w[leader].look().raft->longest_election_timeout() == 6s; }));
  REQUIRE(w.gate(follower).is);

  w.kill(dead);
  for (const auto asked : {leader, follower}) {
    const auto check = w.call(asked, wire::get_replaceable{}, 4s);  // the timeout of /health/replaceable
    REQUIRE(w.run_until([&] { return w.answers(check).over; }));
    const auto answer = expect<wire::replaceable_info>(w.take_answer(check));
    CHECK(!answer.is);
    CHECK_THAT(answer.why, ContainsSubstring(w.name(dead) + " is not responding"));
  }
}

TEST_CASE("a leader that comes after a long election is asked, though gossip has not told of it") {
  gate_world w(3);
  const auto silent = *w.leader(), asks = (silent + 1) % 3;
  bool anybody_wins = false;
  w.way = [](std::size_t, std::size_t) { return 1h; };
  w.lose = [&](std::size_t from, std::size_t, const wire::peer_message& m) {
    const auto* r = get_if<raft::message>(&m);
    if (r == nullptr) return holds_alternative<swim::push_pull>(m);
    return from == silent || (std::holds_alternative<raft::vote_request>(r->body) && (from == asks || !anybody_wins));
  };
  w.run(1s);
  const auto gate = w.call(asks, wire::get_replaceable{}, 20s);
  w.run(1'500ms);
  anybody_wins = true;
  REQUIRE(w.run_until([&] { return w.answers(gate).over; }));
  CHECK_THAT(expect<wire::replaceable_info>(w.take_answer(gate)).why,
             ContainsSubstring(w.name(silent) + " is not responding"));
}

TEST_CASE("one or two machines can't do without each of them") {
  for (const std::size_t n : {1, 2}) {
    gate_world w(n);
    REQUIRE(!w.gate(0).is);
    REQUIRE_THAT(w.gate(0).why, ContainsSubstring("three machines or more"));
  }
}

TEST_CASE("without a majority no machine may go") {
  gate_world w(3);
  w.cut(0);
  REQUIRE(refusal(w.ask(0, wire::get_replaceable{})) == errc::no_quorum);
}

TEST_CASE("while a node stops no other one may go") {
  gate_world w(5);
  const auto leader = *w.leader(), stops = (leader + 1) % 5, other = (leader + 2) % 5;
  const auto hold = w.call(stops, wire::acquire_lock{"l", "", {}});
  REQUIRE(w.run_until([&] { return !w.answers(hold).list.empty(); }));
  REQUIRE(w.gate(other).is);
  w.call(stops, wire::stop_node{});
  w.run(100ms);
  const auto g = w.gate(other);
  REQUIRE(!g.is);
  REQUIRE_THAT(g.why, ContainsSubstring(w.name(stops) + " is stopping"));
  REQUIRE(w.run_until([&] { return w.end_of(stops).has_value(); }));
  REQUIRE(w.run_until([&] { return w.gate(other).is; }));
}

TEST_CASE("a node that stops hands its vote on, however young the other one is") {
  gate_world w(3);
  const auto d = w.add("d");
  REQUIRE(w.run_until([&] { return w.active(d); }));
  const bool leads = GENERATE(false, true);
  const auto stops = leads ? *w.leader() : (*w.leader() + 1) % 3;
  REQUIRE(!w.votes(d));
  const auto before = w.now().steady;
  w.call(stops, wire::stop_node{});
  REQUIRE(w.run_until([&] { return w.end_of(stops).has_value(); }));
  REQUIRE(w.now().steady - before < 2s);
  REQUIRE(w.run_until([&] { return w.leader().has_value(); }));
  REQUIRE(w.votes(d));
  REQUIRE(!w.votes(stops));
  REQUIRE(w.run_until([&] { return w.gate(d).is; }));
}
