// What members leave behind when they stop, crash or leave, with and without a log.
#include <algorithm>
#include <string>
#include <vector>

#include "catch.hpp"
#include "services/messages/protocol.hpp"
#include "unit/engine/expect.hpp"

namespace {

using namespace coterie;
using namespace coterie::test;
using Catch::Matchers::ContainsSubstring;

constexpr duration forgetting_time = 1min;

engine::options forgetting_soon(bool gossip_only) {
  engine::options o;
  o.gossip_only = gossip_only;
  o.forget_unregistered_after = forgetting_time;
  return o;
}

struct departure_world : nodes {
  departure_world(std::size_t n, const engine::options& o) : nodes(n, o) {
    REQUIRE((o.gossip_only || run_until_active()));
    REQUIRE(run_until([&] { return gossip(0).alive_count() == n && gossip(0).views_agree(); }));
  }

  const swim::membership& gossip(std::size_t i) const { return *(*this)[i].look().members; }
  bool knows(std::size_t i, node_id who) const { return gossip(i).find(who) != nullptr; }
  std::size_t join(const std::string& name) {
    const auto i = add(name);
    run(3s);
    return i;
  }
  void stop(std::size_t i) {
    call(i, wire::stop_node{});
    REQUIRE(run_until([&] { return end_of(i).has_value(); }));
    run(3s);
  }
  engine::call_id cache(std::size_t i) { return call(i, wire::register_cache{.cache = "c", .max_staleness = 2s}); }
  engine::call_id patient_cache(std::size_t i) { return call(i, wire::register_cache{"c"}); }
  std::size_t clears(engine::call_id id) {
    return std::ranges::count_if(answers(id).list, [](const wire::response& r) {
      return holds_alternative<wire::invalidation_out>(r) && !get<wire::invalidation_out>(r).key;
    });
  }
  /// Returns the keys that this cache was told to invalidate one by one.
  std::vector<std::string> keys(engine::call_id id) {
    std::vector<std::string> all;
    for (const auto& r : answers(id).list)
      if (const auto* i = get_if<wire::invalidation_out>(&r); i != nullptr && i->key) all.push_back(*i->key);
    return all;
  }
  bool is_verified(std::size_t i) {
    return !expect<wire::cache_list>(ask(i, wire::list_caches{})).caches.at(0).unverified;
  }
  /// Returns the message of the condition, or an empty string.
  std::string condition(std::size_t i, wire::condition_code code) {
    for (const auto& c : expect<wire::status_info>(ask(i, wire::get_status{})).conditions)
      if (c.is(code)) return message_of(c);
    return {};
  }
};

}  // namespace

// ---- without a log -------------------------------------------------------------------------------------------------

TEST_CASE("announced stops do not count against a gossip-only majority, even for a newcomer") {
  departure_world w(2, forgetting_soon(true));
  const auto cache = w.cache(0);
  for (const auto* name : {"p", "q", "r", "s"}) w.stop(w.join(name));
  const auto newcomer = w.join("t");
  w.cache(newcomer);
  w.run(5s);
  CHECK(w.gossip(newcomer).everybody().size() == 7);
  for (const auto i : {std::size_t{0}, newcomer}) {
    CHECK(w.is_verified(i));
    CHECK(w.condition(i, "member_unreachable").empty());
  }
  w.run(forgetting_time);
  CHECK(w.gossip(0).everybody().size() == 3);
  CHECK(w.gossip(newcomer).everybody().size() == 3);
  CHECK(w.clears(cache) == 0);
}

TEST_CASE("only a gossip-only majority forgets, and the sides of a long partition find each other") {
  departure_world w(3, forgetting_soon(true));
  const auto lost = w.join("d");
  const auto id = w.id(lost);
  w.cache(0);
  w.cache(lost);
  w.cut(lost);
  w.run(forgetting_time - 1s);
  CHECK(w.knows(0, id));
  w.run(5 * forgetting_time);
  CHECK(!w.knows(0, id));
  CHECK(w.is_verified(0));
  CHECK(!w.is_verified(lost));
  CHECK(w.gossip(lost).everybody().size() == 4);
  CHECK_THAT(w.condition(lost, "caches_unverified"), ContainsSubstring("coterie remove"));
  w.cut(lost, false);
  w.run(15s);
  for (std::size_t i = 0; i < w.size(); ++i) CHECK(w.gossip(i).alive_count() == 4);
  CHECK(w.is_verified(lost));
  CHECK(w.condition(lost, "caches_unverified").empty());
}

TEST_CASE("a forgotten gossip-only node that restarts is found, although its seed is down") {
  departure_world w(1, forgetting_soon(true));
  const auto stays = w.join("p"), returns = w.join("q");
  const auto id = w.id(returns);
  w.stop(returns);
  w.stop(0);
  REQUIRE(w.run_until([&] { return !w.knows(stays, id); }, 2 * forgetting_time));
  if (GENERATE(false, true)) w.wipe(returns);
  w.restart(returns);
  CHECK(w.run_until([&] { return w.gossip(stays).alive_count() == 2 && w.gossip(returns).alive_count() == 2; }));
}

TEST_CASE("a stop sends each peer only a few datagrams") {
  departure_world w(4, forgetting_soon(true));
  std::size_t sent = 0;
  w.way = [&](std::size_t from, std::size_t) {
    sent += from == 3;
    return duration::zero();
  };
  w.stop(3);
  CHECK(sent > 0);
  CHECK(sent <= 15);
}

TEST_CASE("a removal makes all gossip-only nodes forget a member, and no peer brings it back") {
  departure_world w(4, forgetting_soon(true));
  const auto id = w.id(3);
  CHECK(refusal(w.ask(0, wire::remove_node{"d"})) == errc::bad_argument);
  w.kill(3);
  w.run(10s);
  w.cut(2);
  expect<wire::done>(w.ask(0, wire::remove_node{"d"}));
  w.run(10s);
  CHECK(!w.knows(1, id));
  CHECK(w.knows(2, id));
  w.cut(2, false);
  CHECK(!w.run_until([&] { return w.knows(0, id) || w.knows(1, id); }, 25s));
  CHECK(!w.knows(2, id));
}

TEST_CASE("a gossip-only node clears its caches if it has missed a member's whole life") {
  departure_world w(3, forgetting_soon(true));
  const auto cache = w.patient_cache(2);
  w.cut(2);
  w.run(30s);
  const auto clears_in_partition = w.clears(cache);
  const bool has_missed = GENERATE(false, true);
  if (has_missed) {
    w.stop(w.join("pod"));
    expect<wire::done>(w.ask(0, wire::remove_node{"pod"}));
  }
  w.run(10s);
  w.cut(2, false);
  w.run(15s);
  CHECK((w.clears(cache) > clears_in_partition) == has_missed);
}

// ---- gossip's values -----------------------------------------------------------------------------------------------

TEST_CASE("departed members make room in gossip, and a lack of room is reported") {
  auto o = forgetting_soon(true);
  o.swim.max_user_data = 16;
  departure_world w(2, o);
  const auto cache = w.patient_cache(0);
  const auto invalidate = [&](std::size_t i) {
    for (const auto* name : {"c", "d", "e"}) expect<wire::done>(w.ask(i, wire::invalidate_cache{name, "k"}));
    w.run(1s);
    return w.gossip(0).datum(w.id(i), "cache/c") != nullptr;
  };
  for (int n = 0; n < 8; ++n) {
    const auto i = w.join("p" + std::to_string(n));
    REQUIRE(invalidate(i));
    w.stop(i);
  }
  CHECK(w.gossip(0).stats().get("gossip.summarized") > 0);
  CHECK(w.clears(cache) == 0);
  CHECK(w.condition(0, "gossip_full").empty());
  for (int n = 0; n < 9; ++n) invalidate(w.join("q" + std::to_string(n)));
  CHECK(!w.condition(0, "gossip_full").empty());
}

TEST_CASE("removing a stopped member clears only the caches that may lack its last invalidations") {
  departure_world w(3, forgetting_soon(false));
  const auto pod = w.join("pod");
  const auto near = w.patient_cache(0), far = w.patient_cache(1);
  const bool has_missed = GENERATE(false, true);
  if (has_missed) w.cut(1);
  expect<wire::done>(w.ask(pod, wire::invalidate_cache{"c", "k"}));
  w.stop(pod);
  expect<wire::done>(w.ask(0, wire::remove_node{"pod"}));
  w.run(3s);
  if (has_missed) w.cut(1, false);
  w.run(10s);
  CHECK(!w.knows(0, w.id(pod)));
  CHECK(w.clears(near) == 0);
  CHECK((w.clears(far) > 0) == has_missed);
}

// ---- the farewell --------------------------------------------------------------------------------------------------

TEST_CASE("a node accepts invalidations until its farewell, and its stop or leave clears nothing") {
  const auto [gossip_only, leaves] = GENERATE(table<bool, bool>({{false, false}, {false, true}, {true, false}}));
  CAPTURE(gossip_only, leaves);
  departure_world w(3, forgetting_soon(gossip_only));
  const auto pod = w.join("pod");
  const auto cache = w.patient_cache(0);
  const auto end = leaves ? wire::request(wire::leave_cluster{}) : wire::request(wire::stop_node{});
  const auto calls = w.calls(pod, {end, wire::invalidate_cache{"c", "1"}, wire::invalidate_cache{"c", "2", true}});
  expect<wire::done>(w.answers(calls[1]).list.at(0));
  expect<wire::done>(w.answers(calls[2]).list.at(0));
  REQUIRE(w.run_until([&] { return w.gossip(0).has_last_values(w.id(pod)); }));
  CHECK(refusal(w.ask(pod, wire::invalidate_cache{"c", "3"})) == errc::closed);
  w.run(2 * forgetting_time);
  CHECK(w.end_of(pod));
  CHECK(w.keys(cache) == std::vector<std::string>{"1", "2"});
  CHECK(w.clears(cache) == 0);
}

TEST_CASE("a leave clears nothing in a cluster that is too large for the farewell to reach each member directly") {
  departure_world w(3, {});
  for (int n = 0; n < 21; ++n) w.add("p" + std::to_string(n));
  REQUIRE(w.run_until_active());
  w.run(10s);
  const auto pod = w.size() - 1;
  std::vector<engine::call_id> caches;
  for (std::size_t i = 0; i < pod; ++i) caches.push_back(w.patient_cache(i));
  w.calls(pod, {wire::invalidate_cache{"c", "k"}, wire::leave_cluster{}});
  w.run(10s);
  REQUIRE(w.end_of(pod));
  for (const auto cache : caches) CHECK(w.clears(cache) == 0);
}

TEST_CASE("a node that misses a member's farewell clears its caches when it learns of the leave") {
  departure_world w(3, {});
  const auto pod = w.join("pod");
  const std::size_t reader = w.leader() == 0 ? 1 : 0;
  const auto cache = w.patient_cache(reader), control = w.patient_cache(2);
  // The streams stay open, as in a short outage.
  w.lose = [&](std::size_t from, std::size_t to, const auto&) { return from == reader || to == reader; };
  w.way = [&](std::size_t, std::size_t to) { return to == reader ? duration(1h) : duration::zero(); };
  expect<wire::done>(w.ask(pod, wire::invalidate_cache{"c", "k"}));
  expect<wire::done>(w.ask(pod, wire::leave_cluster{}));
  w.lose = nullptr;
  w.way = nullptr;
  w.run(2s);
  CHECK(w.keys(cache).empty());
  CHECK(w.clears(cache) == 1);
  CHECK(w.clears(control) == 0);
}

TEST_CASE("a node clears its caches if a member has joined and left during a short outage") {
  departure_world w(3, {});
  w.run(3s);
  const std::size_t reader = w.leader() == 2 ? 1 : 2;
  const auto cache = w.patient_cache(reader);
  w.cut(reader);
  const auto pod = w.add("pod");
  REQUIRE(w.run_until([&] { return w.active(pod); }, 3s));
  expect<wire::done>(w.ask(pod, wire::invalidate_cache{"c", "k"}));
  expect<wire::done>(w.ask(pod, wire::leave_cluster{}));
  w.cut(reader, false);
  w.run(3s);
  CHECK(w.clears(cache) > 0);
}

TEST_CASE("a node that is killed during its stop counts as crashed, unless it has said farewell") {
  departure_world w(3, {});
  const auto pod = w.join("pod");
  const auto cache = w.patient_cache(0);
  const bool has_said_farewell = GENERATE(false, true), restarts = GENERATE(false, true);
  CAPTURE(has_said_farewell, restarts);
  expect<wire::done>(w.ask(pod, wire::invalidate_cache{"c", "1"}));
  // The node cannot close its session while its frames are lost.
  if (!has_said_farewell) w.lose = [&](std::size_t from, std::size_t, const auto&) { return from == pod; };
  w.call(pod, wire::announce_stop{true});
  w.run(500ms);
  REQUIRE(w.gossip(0).find(w.id(pod))->state == swim::member_state::stopping);
  w.kill(pod);
  w.lose = nullptr;
  if (restarts) {
    w.restart(pod);
    REQUIRE(w.run_until_active());
    expect<wire::done>(w.ask(pod, wire::invalidate_cache{"c", "2"}));
  }
  w.run(30s);
  CHECK(w.clears(cache) == (has_said_farewell ? 0 : 1));
}

TEST_CASE("the first invalidation after a graceful restart clears nothing") {
  departure_world w(3, {});
  const auto cache = w.patient_cache(0);
  expect<wire::done>(w.ask(2, wire::invalidate_cache{"c", "1"}));
  w.stop(2);
  w.restart(2);
  REQUIRE(w.run_until_active());
  CHECK(w.clears(cache) == 0);
  expect<wire::done>(w.ask(2, wire::invalidate_cache{"c", "2", true}));
  CHECK(w.clears(cache) == 0);
}

TEST_CASE("the wait after the farewell does not make a leave exceed its timeout") {
  const auto duration_of_leave = [](std::chrono::milliseconds timeout) {
    departure_world w(3, {});
    const auto call = w.call(w.join("pod"), wire::leave_cluster{}, timeout);
    auto took = 0ms;
    for (; !w.answers(call).over; took += 10ms) w.run(10ms);
    expect<wire::done>(w.answers(call).list.at(0));
    return took;
  };
  const auto timeout = duration_of_leave(10s) - 100ms;
  CHECK(duration_of_leave(timeout) < timeout);
}

TEST_CASE("a node that reverses its announced stop withdraws its farewell") {
  departure_world w(3, {});
  const auto id = w.id(2);
  const auto cache = w.patient_cache(0);
  expect<wire::done>(w.ask(2, wire::announce_stop{true}));
  CHECK(w.gossip(0).has_last_values(id));
  CHECK(refusal(w.ask(2, wire::invalidate_cache{"c", "1"})) == errc::closed);
  expect<wire::done>(w.ask(2, wire::announce_stop{false}));
  expect<wire::done>(w.ask(2, wire::invalidate_cache{"c", "2", true}));
  CHECK(w.keys(cache) == std::vector<std::string>{"2"});
  for (std::size_t i = 0; i < w.size(); ++i) CHECK(!w.gossip(i).has_last_values(id));
}

TEST_CASE("a node omits its farewell if gossip had no room for one of its digests") {
  auto o = forgetting_soon(true);
  o.swim.max_user_data = 0;
  departure_world w(3, o);
  const auto cache = w.patient_cache(0);
  expect<wire::done>(w.ask(2, wire::invalidate_cache{"c", "k"}));
  REQUIRE(w.counted(2, "cache.digest_refused") == 1);
  w.stop(2);
  w.run(30s);
  CHECK(w.clears(cache) == 1);
}

// ---- with a log ----------------------------------------------------------------------------------------------------

TEST_CASE("a newcomer is told of the limit of members, and is forgotten if it crashes before it is admitted") {
  auto o = forgetting_soon(false);
  o.limits.members = 3;
  departure_world w(3, o);
  const auto first = w.join("d"), second = w.join("e");
  w.run(10s);
  CHECK_THAT(w.condition(first, "forming"), ContainsSubstring("3 members, which is the limit"));
  CHECK(w.condition(first, "cannot_commit").empty());
  w.kill(second);
  CHECK(w.run_until([&] { return !w.knows(0, w.id(second)); }, 2 * forgetting_time));
  w.stop(2);
  expect<wire::done>(w.ask(0, wire::remove_node{"c"}));
  CHECK(w.run_until([&] { return w.active(first); }));
}

TEST_CASE("an unreachable transient member without a vote becomes a notice, and keeps its membership") {
  departure_world w(3, {});
  const auto pod = w.join("pod"), other = w.join("other");
  expect<wire::done>(w.ask(other, wire::set_tags{{{wire::non_voter_tag, "true"}}, {}}));
  expect<wire::done>(w.ask(pod, wire::set_tags{{{wire::non_voter_tag, "true"}, {wire::transient_tag, "true"}}, {}}));
  w.run(3s);
  w.cut(pod);
  w.cut(other);
  w.run(590s);
  CHECK_THAT(w.condition(0, "member_unreachable"), ContainsSubstring("other, pod cannot"));
  w.run(30s);
  CHECK_THAT(w.condition(0, "member_unreachable"), ContainsSubstring("other cannot"));
  CHECK_THAT(w.condition(0, "transient_unreachable"), ContainsSubstring("pod cannot"));
  w.cut(pod, false);
  CHECK(w.run_until([&] { return w.active(pod); }));
}

TEST_CASE("one member stays and works when all leave at once") {
  const auto size = GENERATE(2u, 3u, 5u);
  departure_world w(size, {});
  std::vector<engine::call_id> calls;
  for (std::size_t i = 0; i < size; ++i) {
    calls.emplace_back(1'000 + i);
    w.tell(i, engine::call{calls.back(), wire::leave_cluster{}, 30s});
  }
  w.run(35s);
  std::vector<std::size_t> stayed;
  for (std::size_t i = 0; i < size; ++i)
    if (!w.end_of(i)) stayed.push_back(i);
  REQUIRE(stayed.size() == 1);
  CHECK_THAT(reason(w.answers(calls[stayed[0]]).list.at(0)), ContainsSubstring("the last member cannot leave"));
  CHECK(w.active(stayed[0]));
  CHECK(w.leader() == stayed[0]);
}

TEST_CASE("the only voter cannot leave while the other member is down") {
  departure_world w(2, {});
  const auto voter = *w.leader();
  w.kill(1 - voter);
  w.run(10s);
  CHECK_THAT(reason(w.ask(voter, wire::leave_cluster{})), ContainsSubstring("members that may vote are down"));
  CHECK(w.active(voter));
}
