// Callers that require a quorum, in each state in which a node knows too little.
#include <algorithm>

#include "catch.hpp"
#include "services/journals/protocol.hpp"
#include "services/kv/protocol.hpp"
#include "services/messages/protocol.hpp"
#include "unit/engine/expect.hpp"
#include "unit/engine/nodes.hpp"

namespace {

using namespace coterie;
using namespace coterie::test;
using Catch::Matchers::ContainsSubstring;

const nodes::answered& admitted(nodes& w, std::size_t node) {
  const auto& responses = w.answers(w.call(node, wire::follow_quorum{}));
  REQUIRE(w.run_until([&] { return !responses.list.empty(); }));
  REQUIRE(is<wire::done>(responses.list.front()));
  REQUIRE(!responses.over);
  return responses;
}

void expect_no_quorum(nodes& w, const nodes::answered& responses, const std::string& cause) {
  REQUIRE(w.run_until([&] { return responses.over; }, 4s));
  const auto f = expect<failure>(responses.list.back());
  CHECK(f.code == errc::no_quorum);
  CHECK_THAT(f.message, ContainsSubstring(cause));
}

const wire::invalidate_cache waiting_invalidation{.cache = "c", .key = "k", .wait = true};

void isolate_until_others_seem_dead(nodes& w, std::size_t node) {
  w.cut(node);
  REQUIRE(w.run_until([&] { return w[node].look().members->alive_count() == 1; }, 60s));
}

}  // namespace

TEST_CASE("a caller that requires a quorum stays through an election, even if sessions are rarely renewed") {
  engine::options o;
  o.session_ttl = 120s;
  active_nodes w(3, o);
  w.run(10s);
  const auto leader = *w.leader();
  const auto& responses = admitted(w, (leader + 1) % 3);
  w.run(10s);
  w.cut(leader);
  w.run(10s);
  CHECK(responses.list.size() == 1);
}

TEST_CASE("an isolated node dismisses and refuses the callers that require a quorum, until it is back") {
  active_nodes w(3);
  const auto node = (*w.leader() + GENERATE(0u, 1u)) % 3;
  const auto& responses = admitted(w, node);
  w.cut(node);
  expect_no_quorum(w, responses, "no contact");
  CHECK(refusal(w.take_answer(w.call(node, wire::follow_quorum{}))) == errc::no_quorum);
  w.cut(node, false);
  REQUIRE(is<wire::done>(w.ask(node, wire::wait_visible{})));
  admitted(w, node);
}

TEST_CASE("a node that hears its leader but gets no entries does not count as current") {
  active_nodes w(3);
  const auto leader = *w.leader(), node = (leader + 1) % 3;
  const auto& responses = admitted(w, node);
  w.lose = [node](std::size_t, std::size_t to, const wire::peer_message& m) {
    const auto* raft = get_if<raft::message>(&m);
    const auto* append = raft != nullptr ? std::get_if<raft::append_request>(&raft->body) : nullptr;
    return to == node && append != nullptr && !append->entries.empty();
  };
  REQUIRE(is<wire::kv_set>(w.ask(leader, wire::set_kv{{"k", "v"}})));
  expect_no_quorum(w, responses, "not caught up");
  expect_no_quorum(w, w.answers(w.call(node, wire::follow_quorum{})), "not caught up");
}

TEST_CASE("a node that restarts alone, or has no cluster yet, refuses callers that require a quorum") {
  active_nodes w(3);
  for (std::size_t i = 0; i < 3; ++i) w.kill(i);
  const bool is_empty = GENERATE(false, true);
  if (is_empty) w.wipe(0);
  w.restart(0);
  expect_no_quorum(w, w.answers(w.call(0, wire::follow_quorum{})), is_empty ? "cluster state" : "no contact");
}

TEST_CASE("a gossip-only node ignores the requirement of a quorum") {
  engine::options o;
  o.gossip_only = true;
  nodes w(2, o);
  w.run(3s);
  isolate_until_others_seem_dead(w, 0);
  CHECK(is<wire::done>(w.ask(0, wire::follow_quorum{})));
  CHECK(is<wire::done>(w.ask(0, waiting_invalidation)));
}

TEST_CASE("an isolated node confirms a waiting invalidation only after the others have applied it") {
  active_nodes w(3);
  const auto& cache = w.answers(w.call(1, wire::register_cache{"c"}));
  w.cut(0);
  const auto& early = w.answers(w.call(0, waiting_invalidation, 5min));
  isolate_until_others_seem_dead(w, 0);
  const auto& late = w.answers(w.call(0, waiting_invalidation, 5min));
  w.run(10s);
  CHECK(early.list.empty());
  CHECK(late.list.empty());

  const auto before = cache.list.size();
  w.cut(0, false);
  REQUIRE(w.run_until([&] { return early.over && late.over; }, 60s));
  CHECK(is<wire::done>(early.list.front()));
  CHECK(is<wire::done>(late.list.front()));
  CHECK(cache.list.size() > before);
}

TEST_CASE("a waiting invalidation completes without a member that the cluster has given up") {
  active_nodes w(3);
  w.kill(2);
  SECTION("because gossip has declared it unreachable") {}
  SECTION("because its session has expired, although gossip has never met it") {
    for (std::size_t i = 0; i < 2; ++i) w.kill(i);
    for (std::size_t i = 0; i < 2; ++i) w.restart(i);
    REQUIRE(is<wire::done>(w.ask(0, wire::wait_visible{})));
  }
  const auto& responses = w.answers(w.call(0, waiting_invalidation, 10s));
  REQUIRE(w.run_until([&] { return responses.over; }));
  CHECK(is<wire::done>(responses.list.front()));
}

TEST_CASE("a waiting invalidation that fails without a quorum takes effect locally, and is delivered later") {
  active_nodes w(3);
  const auto& here = w.answers(w.call(0, wire::register_cache{"c"}));
  const auto& there = w.answers(w.call(1, wire::register_cache{"c"}));
  const auto has_key = [](const nodes::answered& cache) {
    return std::ranges::any_of(cache.list, [](const wire::response& r) {
      const auto* i = get_if<wire::invalidation_out>(&r);
      return i != nullptr && i->key == "k";
    });
  };
  isolate_until_others_seem_dead(w, 0);
  const auto f = expect<failure>(w.ask(0, waiting_invalidation));
  CHECK(f.code == errc::indeterminate);
  CHECK_THAT(f.message, ContainsSubstring("no contact with a majority"));
  CHECK((has_key(here) && !has_key(there)));
  w.cut(0, false);
  CHECK(w.run_until([&] { return has_key(there); }, 60s));
}

TEST_CASE("a waiting invalidation reaches a member that returned while its node was down") {
  active_nodes w(4);
  w.kill(3);
  REQUIRE(w.run_until([&] { return w[0].look().members->alive_count() == 3; }, 60s));
  w.run(5s);
  w.kill(0);
  w.restart(3);
  w.run(10s);
  const auto& cache = w.answers(w.call(3, wire::register_cache{"c"}));
  w.lose = [](std::size_t, std::size_t to, const wire::peer_message& m) {
    return to == 3 && holds_alternative<wire::invalidations>(m);
  };
  w.restart(0);
  const auto& call = w.answers(w.call(0, waiting_invalidation, 5min));
  const auto before = cache.list.size();
  w.run(3s);
  CHECK(call.list.empty());
  w.lose = {};
  REQUIRE(w.run_until([&] { return call.over; }, 60s));
  CHECK(is<wire::done>(call.list.front()));
  CHECK(cache.list.size() > before);
}

TEST_CASE("a waiting invalidation on a single node succeeds even before the node is ready") {
  active_nodes w(1);
  w.restart(0);
  CHECK(is<wire::done>(w.ask(0, waiting_invalidation)));
}
