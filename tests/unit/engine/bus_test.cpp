// Caches and messages as the callers of one node see them, and what a node makes of what others say of theirs.
#include <algorithm>

#include "base/big_endian.hpp"
#include "catch.hpp"
#include "services/messages/protocol.hpp"
#include "unit/engine/expect.hpp"
#include "unit/engine/nodes.hpp"

namespace {

using namespace coterie;
using namespace coterie::test;
using Catch::Matchers::ContainsSubstring;

struct bus_world : active_nodes {
  using active_nodes::active_nodes;
  engine::call_id cache(std::size_t i, const std::string& name = "c") {
    const auto id = call(i, wire::register_cache{name});
    REQUIRE(is<wire::done>(answers(id).list.front()));
    return id;
  }
  void drop(std::size_t i, const std::string& key) {
    REQUIRE(is<wire::done>(ask(i, wire::invalidate_cache{"c", key})));
  }
  /// What this cache was told since it is there: "origin:key", or "origin:*".
  std::vector<std::string> told(engine::call_id id) {
    std::vector<std::string> r;
    for (const auto& a : answers(id).list)
      if (const auto* x = get_if<wire::invalidation_out>(&a)) r.push_back(x->origin + ":" + x->key.value_or("*"));
    return r;
  }
  /// Invalidates enough other caches that all further ones use the node's shared stream.
  void use_up_streams(std::size_t i) {
    for (int n = 0; n < 1'100; ++n) REQUIRE(is<wire::done>(ask(i, wire::invalidate_cache{std::to_string(n), {}})));
  }
  wire::cache_info info(std::size_t i) { return expect<wire::cache_list>(ask(i, wire::list_caches{})).caches.front(); }
  boot_epoch boot(std::size_t i) { return (*this)[i].look().members->self_incarnation().epoch; }
};

using texts = std::vector<std::string>;

const auto invalidations_lost = [](std::size_t, std::size_t, const wire::peer_message& m) {
  return holds_alternative<wire::invalidations>(m);
};

}  // namespace

// ---- caches --------------------------------------------------------------------------------------------------------

TEST_CASE("what is no name, or too large a key, is refused") {
  engine::options o;
  o.max_cached = 4;
  bus_world w(1, o);
  REQUIRE(refusal(w.ask(0, wire::register_cache{""})) == errc::bad_name);
  REQUIRE(refusal(w.ask(0, wire::invalidate_cache{"", "k"})) == errc::bad_name);
  REQUIRE(refusal(w.ask(0, wire::invalidate_cache{"c", "12345"})) == errc::limit);
  REQUIRE(is<wire::done>(w.ask(0, wire::invalidate_cache{"c", "1234"})));
}

TEST_CASE("a node has 1024 caches at once, and invalidates any number") {
  bus_world w(1);
  for (int i = 0; i < 1'024; ++i) {
    w.cache(0, "c" + std::to_string(i));
    REQUIRE(is<wire::done>(w.ask(0, wire::invalidate_cache{"d" + std::to_string(i), {}})));
  }
  REQUIRE(refusal(w.ask(0, wire::register_cache{"c"})) == errc::limit);
  REQUIRE(is<wire::done>(w.ask(0, wire::invalidate_cache{"c0", {}})));
  // Those that are there may be had again.
  w.cache(0, "c7");
  REQUIRE(is<wire::done>(w.ask(0, wire::invalidate_cache{"d7", {}})));
}

TEST_CASE("in a cluster too large for a mesh the first invalidation reaches all, who confirm it") {
  bus_world w(3);
  while (w.size() < 48) w.add("o" + std::to_string(w.size()));
  REQUIRE(w.run_until_active());
  REQUIRE(w.run_until([&] { return w[47].look().members->alive_count() == w.size(); }));
  const auto other = w.cache(46);
  const auto id = w.call(47, wire::invalidate_cache{.cache = "c", .key = "k", .wait = true});
  REQUIRE(w.answers(id).over);
  CHECK(is<wire::done>(w.answers(id).list.front()));
  CHECK(w.told(other) == texts{"o47:k"});
}

TEST_CASE("an invalidation reaches every cache of that name but the one that caused it") {
  bus_world w(2);
  const auto mine = w.cache(0), beside = w.cache(0), other = w.cache(0, "other"), there = w.cache(1);
  REQUIRE(is<wire::done>(w.ask(0, wire::invalidate_cache{"c", "k", false, mine.value})));
  REQUIRE(is<wire::done>(w.ask(1, wire::invalidate_cache{"c", {}, false, 0})));
  REQUIRE(w.told(mine) == texts{"b:*"});
  REQUIRE(w.told(beside) == texts{"a:k", "b:*"});
  REQUIRE(w.told(other).empty());
  REQUIRE(w.told(there) == texts{"a:k", "b:*"});
  const auto remote = [&](engine::call_id id) { return get<wire::invalidation_out>(w.answers(id).list[1]).remote; };
  REQUIRE(!remote(beside));
  REQUIRE(remote(there));
  REQUIRE(w.info(1).invalidations_in == 1);
  REQUIRE(w.info(1).invalidations_out == 1);
}

TEST_CASE("a cache is told until its last caller has gone") {
  bus_world w(2);
  const auto one = w.cache(1), two = w.cache(1);
  w.cancel(1, one);
  w.drop(0, "k");
  w.cancel(1, two);
  w.drop(0, "l");
  REQUIRE(w.told(one).empty());
  REQUIRE(w.told(two) == texts{"a:k"});
  REQUIRE(expect<wire::cache_list>(w.ask(1, wire::list_caches{})).caches.empty());
}

TEST_CASE("who waits is answered when every live node has applied it") {
  bus_world w(3);
  w.cache(1);
  w.lose = [](std::size_t from, std::size_t, const wire::peer_message& m) {
    return from == 1 && holds_alternative<wire::invalidation_ack>(m);
  };
  // Node c has no such cache, and says so at once.
  const auto id = w.call(0, wire::invalidate_cache{"c", "k", true});
  REQUIRE(w.answers(id).list.empty());
  w.lose = {};
  w.say(1, 0, wire::invalidation_ack{w.boot(0), "c", 1});
  REQUIRE(is<wire::done>(w.answers(id).list.front()));
  bus_world alone(1);
  REQUIRE(is<wire::done>(alone.answers(alone.call(0, wire::invalidate_cache{"c", "k", true})).list.front()));
}

TEST_CASE("who waits in vain is told for whom") {
  bus_world w(3);
  w.cache(1);
  w.lose = [](std::size_t from, std::size_t, const wire::peer_message& m) {
    return from == 1 && holds_alternative<wire::invalidation_ack>(m);
  };
  const auto id = w.call(0, wire::invalidate_cache{"c", "k", true}, 2'000ms);
  const auto later = w.call(0, wire::invalidate_cache{"c", "l", true}, 3'000ms);
  const auto gone = w.call(0, wire::invalidate_cache{"c", "m", true}, 2'000ms);
  w.run(1s);
  REQUIRE(w.answers(id).list.empty());
  w.cancel(0, gone);
  // Of another start, or another cache: it confirms nothing here.
  w.say(2, 0, wire::invalidation_ack{boot_epoch(9), "c", 99});
  w.say(1, 0, wire::invalidation_ack{boot_epoch(9), "c", 99});
  w.say(1, 0, wire::invalidation_ack{w.boot(0), "d", 99});
  w.run(1100ms);
  const auto r = w.answers(id).list.front();
  REQUIRE(refusal(r) == errc::indeterminate);
  REQUIRE_THAT(reason(r), ContainsSubstring("1 members have not confirmed the invalidation yet, among them b"));
  REQUIRE(w.answers(gone).list.empty());
  REQUIRE(w.answers(later).list.empty());
  // The later one says that the earlier ones were applied.
  w.say(1, 0, wire::invalidation_ack{w.boot(0), "c", 3});
  REQUIRE(is<wire::done>(w.answers(later).list.front()));
}

TEST_CASE("who waits is answered when the one that is missing is found to be gone") {
  bus_world w(3);
  w.cache(1);
  w.kill(1);
  const auto id = w.call(0, wire::invalidate_cache{"c", "k", true}, 60'000ms);
  REQUIRE(w.answers(id).list.empty());
  REQUIRE(w.run_until([&] { return w.answers(id).over; }));
  REQUIRE(is<wire::done>(w.answers(id).list.front()));
}

TEST_CASE("a waiting invalidation completes if the member that lacks it restarts before it is suspected") {
  bus_world w(3);
  w.lose = [](std::size_t from, std::size_t to, const auto& m) { return to == 2 && invalidations_lost(from, to, m); };
  const auto waiting = w.call(0, wire::invalidate_cache{.cache = "c", .key = "k", .wait = true}, 60s);
  w.run(100ms);
  REQUIRE(w.answers(waiting).list.empty());
  w.lose = {};
  w.restart(2);
  REQUIRE(w.run_until([&] { return !w.answers(waiting).list.empty(); }));
  CHECK(is<wire::done>(w.answers(waiting).list.front()));
}

TEST_CASE("a lost invalidation is found by gossip, asked for and had") {
  bus_world w(2);
  const auto id = w.cache(1);
  w.drop(0, "1");
  w.lose = invalidations_lost;
  w.drop(0, "2");
  w.drop(0, "3");
  REQUIRE(w.run_until([&] { return w.info(1).unverified; }));
  w.lose = nullptr;
  REQUIRE(w.run_until([&] { return !w.info(1).unverified; }, 4s));
  REQUIRE(w.told(id) == texts{"a:1", "a:2", "a:3"});
  REQUIRE(w.info(1).gaps_repaired == 0);
}

TEST_CASE("who waits for an invalidation that was lost is answered when it is made up for, and not before") {
  engine::options o;
  o.invalidation_ring = GENERATE(1, 100);
  bus_world w(2, o);
  const auto cache = w.cache(1);
  w.drop(0, "1");
  w.lose = invalidations_lost;
  const auto lost = w.call(0, wire::invalidate_cache{"c", "2", true}, 60'000ms);
  w.lose = nullptr;
  w.call(0, wire::invalidate_cache{"c", "3", GENERATE(false, true)});
  REQUIRE(w.answers(lost).list.empty());
  REQUIRE(w.run_until([&] { return w.answers(lost).over; }, 4s));
  REQUIRE(is<wire::done>(w.answers(lost).list.front()));
  REQUIRE(std::ranges::count(w.told(cache), o.invalidation_ring == 1 ? "a:*" : "a:2") == 1);
}

TEST_CASE("one that was overtaken is had again, and nothing is left out") {
  bus_world w(2);
  const auto id = w.cache(1);
  w.drop(0, "1");
  w.lose = invalidations_lost;
  w.drop(0, "2");
  w.lose = nullptr;
  w.drop(0, "3");
  REQUIRE(w.info(1).unverified);
  REQUIRE(w.run_until([&] { return !w.info(1).unverified; }));
  for (const std::string want : {"a:2", "a:3"}) REQUIRE(std::ranges::count(w.told(id), want) > 0);
}

TEST_CASE("what can't be had any more clears the cache") {
  engine::options o;
  o.invalidation_ring = 1;
  bus_world w(2, o);
  const auto id = w.cache(1);
  w.drop(0, "1");
  SECTION("because its origin has forgotten it") {
    w.lose = invalidations_lost;
    w.drop(0, "2");
    w.drop(0, "3");
    w.lose = nullptr;
  }
  SECTION("because it does not come for five seconds") {
    w.lose = invalidations_lost;
    w.drop(0, "2");
  }
  SECTION("because its origin has gone") {
    w.lose = invalidations_lost;
    w.drop(0, "2");
    REQUIRE(w.run_until([&] { return w.info(1).unverified; }));
    w.kill(0);
  }
  REQUIRE(w.run_until([&] { return w.told(id).size() == 2; }, 8s));
  REQUIRE(w.told(id).back() == "a:*");
  REQUIRE(w.info(1).gaps_repaired == 1);
  REQUIRE(!w.info(1).unverified);
}

TEST_CASE("what a member said last, unheard, clears the caches when its place is taken from it") {
  bus_world w(3);
  const auto gone = (*w.leader() + 1) % 3, other = (*w.leader() + 2) % 3;
  const auto id = w.cache(other);
  const auto who = w.id(gone);
  w.cut(gone);
  w.drop(gone, "1");
  w.kill(gone);
  const auto known = [&](std::size_t by) { return w[by].look().members->find(who); };
  REQUIRE(w.run_until([&] { return known(other)->state == swim::member_state::unreachable; }));
  w.run(10s);
  REQUIRE(w.told(id).empty());
  REQUIRE(is<wire::done>(w.ask(*w.leader(), wire::remove_node{nodes::name(gone)})));
  REQUIRE(w.run_until([&] { return known(other) == nullptr; }));
  REQUIRE(w.told(id).size() == 1);
  REQUIRE(w.told(id).front().ends_with(":*"));
}

TEST_CASE("a node that starts again clears the caches of others, unless it had stopped in peace") {
  bus_world w(2);
  const auto id = w.cache(1);
  w.drop(0, "1");
  SECTION("killed") {
    w.restart(0);
    REQUIRE(w.run_until_active());
    REQUIRE(w.told(id) == texts{"a:1", "a:*"});
    w.drop(0, "2");
    REQUIRE(w.told(id) == texts{"a:1", "a:*", "a:2"});
  }
  SECTION("killed after it has reversed an announced stop") {
    for (const bool is_stopping : {true, false}) REQUIRE(is<wire::done>(w.ask(0, wire::announce_stop{is_stopping})));
    REQUIRE(w.run_until_active());
    w.restart(0);
    REQUIRE(w.run_until_active());
    REQUIRE(w.told(id) == texts{"a:1", "a:*"});
  }
  SECTION("stopped") {
    w.call(0, wire::stop_node{});
    REQUIRE(w.run_until([&] { return w.end_of(0).has_value(); }));
    w.restart(0);
    REQUIRE(w.run_until_active());
    REQUIRE(w.told(id) == texts{"a:1"});
  }
}

TEST_CASE("members that stay unreachable without announcing a stop clear the caches once") {
  bus_world w(5);
  w.run(5s);
  const auto cache = w.cache(0);
  const auto await_unreachable = [&](node_id id) {
    REQUIRE(w.run_until([&] { return w[0].look().members->find(id)->state == swim::member_state::unreachable; }));
  };
  const auto d = w.id(3), e = w.id(4);
  texts expected;
  SECTION("two crashes cause one clear, in a client too") {
    w.kill(3);
    await_unreachable(d);
    const auto due = w.now().steady + 20s;
    w.kill(4);
    await_unreachable(e);
    w.run(due - 1s - w.now().steady);
    const auto lease = expect<wire::cache_lease>(w.ask(0, wire::poll_cache{"client", {}}));
    w.run(due - 100ms - w.now().steady);
    CHECK(w.told(cache).empty());
    w.run(500ms);
    expected = {"d:*"};
    CHECK(w.told(cache) == expected);
    CHECK(expect<wire::cache_lease>(w.ask(0, wire::poll_cache{"client", {lease.at}})).reset);
  }
  SECTION("short outages do not add up") {
    for (int i = 0; i < 3; ++i) {
      w.cut(3);
      await_unreachable(d);
      w.run(8s);
      w.cut(3, false);
      REQUIRE(w.run_until([&] { return w[0].look().members->lives(d); }));
    }
  }
  SECTION("a graceful stop clears nothing") {
    w.call(3, wire::stop_node{});
    await_unreachable(d);
  }
  w.run(60s);
  CHECK(w.told(cache) == expected);
}

TEST_CASE("the clear for a crashed member waits until a cache is verified again") {
  bus_world w(3);
  w.run(5s);
  const auto usual = w.call(0, wire::register_cache{.cache = "c", .max_staleness = 2s}),
             patient = w.call(0, wire::register_cache{.cache = "c", .max_staleness = 10min});
  w.cut(0);
  w.run(60s);
  CHECK(w.told(usual).empty());
  CHECK(w.told(patient).size() == 1);

  w.cut(0, false);
  const auto is_verified = [&] {
    const auto* last = get_if<wire::cache_verified>(&w.answers(usual).list.back());
    return last != nullptr && last->is;
  };
  REQUIRE(w.run_until(is_verified));
  w.run(30s);
  CHECK(w.told(usual) == w.told(patient));
  CHECK(is_verified());  // The clear came first.
}

TEST_CASE("an invalidation of an earlier start is dropped and confirms nothing") {
  bus_world w(2);
  const auto id = w.cache(1);
  w.restart(0);
  REQUIRE(w.run_until_active());
  w.drop(0, "1");
  const auto before = w.told(id);
  bool confirmed = false;
  w.lose = [&](std::size_t, std::size_t, const wire::peer_message& m) {
    confirmed |= holds_alternative<wire::invalidation_ack>(m);
    return false;
  };
  w.say(0, 1, wire::invalidations{boot_epoch(1), {{"c", 7, "old", true}}});
  REQUIRE(w.counted(1, "cache.stale_boot") == 1);
  REQUIRE(!confirmed);
  w.say(0, 1, wire::invalidations{w.boot(0), {{"c", 0, "none", true}}});  // numbers begin at 1
  REQUIRE(w.told(id) == before);
  w.say(0, 1, wire::invalidation_gone{"c", boot_epoch(1), 99});
  REQUIRE(w.told(id) == before);
}

TEST_CASE("a repeated invalidation does nothing, and is confirmed again") {
  bus_world w(2);
  const auto id = w.cache(1);
  w.drop(0, "1");
  int confirmed = 0;
  w.lose = [&](std::size_t, std::size_t, const wire::peer_message& m) {
    confirmed += holds_alternative<wire::invalidation_ack>(m);
    return false;
  };
  w.say(0, 1, wire::invalidations{w.boot(0), {{"c", 1, "1", true}}});
  REQUIRE(w.told(id) == texts{"a:1"});
  REQUIRE(confirmed == 1);
}

TEST_CASE("whoever asks for what it missed gets just that, or hears that it is gone") {
  engine::options o;
  o.invalidation_ring = 2;
  bus_world w(2, o);
  for (const auto* key : {"1", "2", "3"}) w.drop(0, key);
  std::vector<wire::invalidations> sent;
  std::vector<wire::invalidation_gone> gone;
  w.lose = [&](std::size_t from, std::size_t, const wire::peer_message& m) {
    if (from != 0) return false;
    if (const auto* x = get_if<wire::invalidations>(&m)) sent.push_back(*x);
    if (const auto* x = get_if<wire::invalidation_gone>(&m)) gone.push_back(*x);
    return false;
  };
  const auto pull = [&](const std::string& cache, boot_epoch boot, std::uint64_t after) {
    w.say(1, 0, wire::invalidation_pull{cache, boot, after});
  };
  pull("c", w.boot(0), 2);
  REQUIRE(sent.size() == 1);
  REQUIRE(sent.front().list.size() == 1);
  REQUIRE(sent.front().list.front().key == "3");
  pull("c", w.boot(0), 3);
  REQUIRE(sent.size() == 1);
  REQUIRE(gone.empty());
  pull("c", w.boot(0), 0);
  REQUIRE(gone.back().last == 3);
  pull("c", boot_epoch(9), 2);
  REQUIRE(gone.size() == 2);
  pull("unknown", w.boot(0), 0);
  REQUIRE(gone.back().last == 0);
  REQUIRE(gone.size() == 3);
}

TEST_CASE("that something is gone is news only where there is such a cache that lacks it") {
  bus_world w(2);
  w.say(0, 1, wire::invalidation_gone{"c", w.boot(0), 5});
  const auto id = w.cache(1);
  w.drop(0, "1");
  w.say(0, 1, wire::invalidation_gone{"c", w.boot(0), 1});
  REQUIRE(w.told(id) == texts{"a:1"});
  w.say(0, 1, wire::invalidation_gone{"c", w.boot(0), 5});
  REQUIRE(w.told(id) == texts{"a:1", "a:*"});
}

TEST_CASE("a digest that is no number is counted, one of another node's past is not believed") {
  bus_world w(2);
  const auto id = w.cache(1);
  const auto gossip = [&](std::string key, bytes value, std::uint64_t version) {
    swim::datagram d;
    d.of = {"default", w[0].look().genesis->state().id, 0};
    d.from = w.id(0);
    d.epoch = w.boot(0);
    d.body = swim::gossip_only{};
    d.user = {{w.id(0), w.boot(0), std::move(key), version, std::move(value)}};
    w.tell(1, engine::datagram_in{{"10.0.0.1", 7400}, wire::encode(d)});
    w.settle();
  };
  gossip("cache/c", to_bytes("rot"), 100);
  REQUIRE(w.counted(1, "cache.bad_digest") == 1);
  gossip("other/c", big_endian(4), 100);
  gossip("cache/d", big_endian(4), 100);
  REQUIRE(w.told(id).empty());
  // First heard of by its digest: what came before is unknown here.
  gossip("cache/c", big_endian(400), 101);
  REQUIRE(w.told(id) == texts{"a:*"});
  gossip("cache/c", big_endian(401), 102);
  REQUIRE(w.info(1).unverified);
}

TEST_CASE("what a node said before it was heard of is asked for, if it is little") {
  bus_world w(2);
  for (const auto* key : {"1", "2"}) w.drop(0, key);
  const auto id = w.cache(1);
  w.drop(0, "3");
  auto told = w.told(id);
  std::ranges::sort(told);
  told.erase(std::ranges::unique(told).begin(), told.end());
  REQUIRE(told == texts{"a:1", "a:2", "a:3"});
  REQUIRE(!w.info(1).unverified);
}

TEST_CASE("a datagram that does not decode is counted and dropped") {
  bus_world w(1);
  w.tell(0, engine::datagram_in{{"10.9.9.9", 1}, to_bytes("what is this")});
  w.settle();
  REQUIRE(w.counted(0, "datagram.undecodable") == 1);
}

TEST_CASE("a cache of a node that is cut off is unverified after the patience of its caller, until there is contact") {
  bus_world w(3);
  const auto cut = (*w.leader() + GENERATE(0, 1)) % 3, other = (cut + 1) % 3;
  const auto patient = w.call(cut, wire::register_cache{.cache = "c", .max_staleness = 5s}),
             usual = w.call(cut, wire::register_cache{.cache = "c", .max_staleness = 2s}), untold = w.cache(cut),
             there = w.call(other, wire::register_cache{.cache = "c", .max_staleness = 2s});
  const auto said = [&](engine::call_id id) {
    std::vector<bool> r;
    for (const auto& a : w.answers(id).list)
      if (const auto* v = get_if<wire::cache_verified>(&a)) r.push_back(v->is);
    return r;
  };
  w.run(10s);
  REQUIRE(said(usual).empty());
  w.cut(cut);
  w.run(1'700ms);
  REQUIRE(said(usual).empty());
  REQUIRE(!w.info(cut).unverified);
  w.run(800ms);  // who hears a leader that is cut off, too, learns that a moment later
  REQUIRE(said(usual) == std::vector{false});
  REQUIRE(said(patient).empty());
  REQUIRE(w.info(cut).unverified);
  w.run(3s);
  REQUIRE(said(patient) == std::vector{false});
  w.cut(cut, false);
  REQUIRE(w.run_until([&] { return said(usual).size() == 2 && said(patient).size() == 2; }));
  REQUIRE(said(usual).back());
  REQUIRE(w.run_until([&] { return !w.info(cut).unverified; }));
  REQUIRE(said(untold).empty());
  REQUIRE(said(there).empty());  // the majority goes on
}

TEST_CASE("nobody doubts the caches of a cluster in which nothing happens, however far from the leader") {
  bus_world w(14);
  std::vector<engine::call_id> all;
  for (std::size_t i = 0; i < w.size(); ++i)
    all.push_back(w.call(i, wire::register_cache{.cache = "c", .max_staleness = 500ms}));
  w.run(30s);
  for (const auto id : all) REQUIRE(w.answers(id).list.size() == 1);
}

TEST_CASE("a node that stood still doubts its caches, whatever it hears first when it goes on") {
  bus_world w(GENERATE(1, 3));
  const auto usual = w.call(0, wire::register_cache{.cache = "c", .max_staleness = 2s}),
             patient = w.call(0, wire::register_cache{.cache = "c", .max_staleness = 1min});
  w.run(5s);
  w.pass(1s);
  w.run(5s);
  REQUIRE(w.answers(usual).list.size() == 1);
  w.pass(3s);
  w.run(5s);
  const auto& said = w.answers(usual).list;
  REQUIRE(said.size() == 3);
  REQUIRE_FALSE(get<wire::cache_verified>(said[1]).is);
  REQUIRE(get<wire::cache_verified>(said[2]).is);
  REQUIRE(w.answers(patient).list.size() == 1);
}

TEST_CASE("a cache that lacks an invalidation for longer than its caller allows is unverified") {
  bus_world w(2);
  const auto id = w.call(1, wire::register_cache{.cache = "c", .max_staleness = 1s});
  w.drop(0, "1");
  w.lose = invalidations_lost;
  w.drop(0, "2");
  REQUIRE(w.run_until([&] { return w.answers(id).list.size() == 3; }, 3s));
  REQUIRE(!get<wire::cache_verified>(w.answers(id).list.back()).is);
}

TEST_CASE("without a log a node's caches are verified while it hears most members") {
  engine::options o;
  o.gossip_only = true;
  nodes w(3, o);
  REQUIRE(w.run_until([&] { return w[0].look().members->alive_count() == 3; }));
  const auto id = w.call(0, wire::register_cache{.cache = "c", .max_staleness = 1s});
  w.run(5s);
  REQUIRE(w.answers(id).list.size() == 1);
  w.kill(1);
  w.run(10s);
  REQUIRE(w.answers(id).list.size() == 1);
  w.cut(0);
  REQUIRE(w.run_until([&] { return w.answers(id).list.size() == 2; }));
  w.cut(0, false);
  REQUIRE(w.run_until([&] { return w.answers(id).list.size() == 3; }));
  REQUIRE(get<wire::cache_verified>(w.answers(id).list.back()).is);
}

TEST_CASE("a cache without bounds is counted; one of its caller alone is not registered") {
  bus_world w(1);
  REQUIRE(is<wire::done>(w.ask(0, wire::register_cache{.cache = "c", .unbounded = true, .local = true})));
  REQUIRE(w.counted(0, "cache.unbounded") == 1);
  REQUIRE(expect<wire::cache_list>(w.ask(0, wire::list_caches{})).caches.empty());
  w.cache(0);
  REQUIRE(w.counted(0, "cache.unbounded") == 1);
}

TEST_CASE("settings that differ between nodes are an event, once, and again when they differ anew") {
  bus_world w(2);
  const auto one = w.call(0, wire::register_cache{.cache = "c", .settings = 1});
  w.call(1, wire::register_cache{.cache = "c", .settings = 1});
  w.call(1, wire::register_cache{.cache = "d", .settings = 2});
  w.run(3s);
  REQUIRE(w.counted(0, "cache.other_settings") == 0);
  w.cancel(0, one);
  const auto two = w.call(0, wire::register_cache{.cache = "c", .settings = 2});
  REQUIRE(w.run_until([&] { return w.logged(0, "cache c has different settings on b") == 1; }, 3s));
  REQUIRE(w.run_until([&] { return w.logged(1, "cache c has different settings on a") == 1; }, 3s));
  const auto events = w.call(0, wire::follow_events{});
  const auto tells = [](const wire::response& r) {
    const auto* e = get_if<wire::event_out>(&r);
    return e != nullptr && e->kind == "cache.settings_differ" && e->fields.at("cache") == "c" &&
           e->fields.at("node") == "b";
  };
  REQUIRE(std::ranges::count_if(w.answers(events).list, tells) == 1);
  w.run(3s);
  REQUIRE(w.counted(0, "cache.other_settings") == 1);
  w.cancel(0, two);
  w.run(1s);
  w.call(0, wire::register_cache{.cache = "c", .settings = 3});
  REQUIRE(w.run_until([&] { return w.counted(0, "cache.other_settings") == 2; }, 3s));
}

TEST_CASE("a value goes to the others, and who missed it learns only that the key has changed") {
  bus_world w(2);
  const auto id = w.cache(1);
  const auto put = [&](const std::string& key, std::uint64_t time) {
    REQUIRE(is<wire::done>(w.ask(0, wire::invalidate_cache{"c", key, false, 0, wire::cache_copy{time, 3, "v"}})));
  };
  const auto last = [&] { return get<wire::invalidation_out>(w.answers(id).list.back()); };
  put("1", 10);
  REQUIRE(last().node == w.id(0));
  REQUIRE(last().copy->time == 10);
  REQUIRE(last().copy->schema == 3);
  REQUIRE(last().copy->value == "v");
  w.lose = invalidations_lost;
  put("2", 11);
  w.lose = nullptr;
  REQUIRE(w.run_until([&] { return w.told(id).size() == 2; }, 5s));
  REQUIRE(last().key == "2");
  REQUIRE(last().copy->time == 11);
  REQUIRE(!last().copy->value);
}

// ---- the shared stream ---------------------------------------------------------------------------------------------

TEST_CASE("new cache names leave room in gossip, and their keys reach other nodes") {
  engine::options o;
  o.swim.max_user_data = 200;
  bus_world w(2, o);
  w.use_up_streams(0);
  w.run(2s);
  const auto name = GENERATE(std::string("c"), std::string(255, 'c'));
  const auto id = w.cache(1, name), other = w.cache(1, "other");
  for (const auto* key : {"1", "2"}) {
    REQUIRE(is<wire::done>(w.ask(0, wire::invalidate_cache{name, key, true})));
    w.use_up_streams(0);
  }
  w.run(6s);
  CHECK(w.told(id) == texts{"a:1", "a:2"});
  CHECK(w.told(other).empty());
  CHECK(w.counted(0, "cache.digest_refused") == 0);
  CHECK(w[1].look().members->user_of(w.id(0)).size() < 70);
}

TEST_CASE("a name that is too long for a digest does not disturb gossip") {
  bus_world w(2);
  const std::string name(255, 'c');
  const auto id = w.cache(1, name);
  w.lose = invalidations_lost;
  w.call(0, wire::invalidate_cache{name, "k"});
  w.lose = nullptr;
  w.run(3s);
  CHECK(w.told(id) == texts{"a:k"});
  CHECK(w.counted(1, "datagram.undecodable") == 0);
}

TEST_CASE("a loss in the shared stream is found by gossip, and confirmed only after its repair") {
  engine::options o;
  o.swim.max_user_data = 200;
  o.invalidation_ring = GENERATE(1, 100);
  bus_world w(2, o);
  w.use_up_streams(0);
  const auto id = w.cache(1);
  w.lose = invalidations_lost;
  const auto lost = w.call(0, wire::invalidate_cache{"c", "k", true}, 60'000ms);
  REQUIRE(w.run_until([&] { return w.info(1).unverified; }));
  w.lose = nullptr;
  const auto later = w.call(0, wire::invalidate_cache{"d", "k", true}, 60'000ms);
  REQUIRE(w.answers(lost).list.empty());
  REQUIRE(w.run_until([&] { return w.answers(lost).over && w.answers(later).over; }, 4s));
  CHECK(is<wire::done>(w.answers(lost).list.front()));
  CHECK(w.told(id) == texts{o.invalidation_ring == 1 ? "a:*" : "a:k"});
  CHECK(!w.info(1).unverified);
}

TEST_CASE("a cache is unverified while its node lacks a part of a shared stream, and then cleared") {
  engine::options o;
  o.swim.max_user_data = 200;
  bus_world w(2, o);
  w.use_up_streams(0);
  const auto id = w.call(1, wire::register_cache{.cache = "c", .max_staleness = 1s});
  w.lose = invalidations_lost;
  w.drop(0, "k");
  REQUIRE(w.run_until([&] { return w.answers(id).list.size() == 2; }, 3s));
  CHECK(!get<wire::cache_verified>(w.answers(id).list.back()).is);
  CHECK(w.run_until([&] { return w.told(id) == texts{"a:*"}; }, 6s));
}

// ---- messages ------------------------------------------------------------------------------------------------------

TEST_CASE("a channel and a body have their limits") {
  engine::options o;
  o.messages = {3, 4};
  bus_world w(1, o);
  REQUIRE(refusal(w.ask(0, wire::publish{"", "x"})) == errc::limit);
  REQUIRE(refusal(w.ask(0, wire::publish{"long", "x"})) == errc::limit);
  REQUIRE(refusal(w.ask(0, wire::publish{"abc", "12345"})) == errc::limit);
  REQUIRE(refusal(w.ask(0, wire::listen{""})) == errc::limit);
  REQUIRE(refusal(w.ask(0, wire::listen{"long"})) == errc::limit);
  REQUIRE(is<wire::done>(w.ask(0, wire::publish{"abc", "1234"})));
  REQUIRE(is<wire::done>(w.ask(0, wire::listen{"abc"})));
}

TEST_CASE("a message for very many listeners is passed on in several turns") {
  bus_world w(2);
  std::vector<engine::call_id> all;
  for (int i = 0; i < 3'000; ++i) all.push_back(w.call(1, wire::listen{"news"}));
  for (const auto* text : {"1", "2"}) REQUIRE(is<wire::done>(w.ask(0, wire::publish{"news", text})));
  const auto told = [&] {
    std::size_t n = 0;
    for (const auto id : all) n += w.answers(id).list.size() - 1;
    return n;
  };
  REQUIRE(told() < 3'000);
  REQUIRE(w.run_until([&] { return told() == 6'000; }));
  for (const auto id : all) REQUIRE(get<wire::message_out>(w.answers(id).list[1]).body == "1");
}

TEST_CASE("a message reaches every listener of other nodes once, in order, and none at home") {
  bus_world w(3);
  const auto one = w.call(1, wire::listen{"news"}), two = w.call(1, wire::listen{"news"}),
             other = w.call(1, wire::listen{"other"}), home = w.call(0, wire::listen{"news"});
  for (const auto* body : {"1", "2"}) REQUIRE(is<wire::done>(w.ask(0, wire::publish{"news", body})));
  const auto bodies = [&](engine::call_id id) {
    texts r;
    for (const auto& a : w.answers(id).list)
      if (const auto* m = get_if<wire::message_out>(&a)) r.push_back(m->sender + ":" + m->body);
    return r;
  };
  REQUIRE(bodies(one) == texts{"a:1", "a:2"});
  REQUIRE(bodies(two) == texts{"a:1", "a:2"});
  REQUIRE(bodies(other).empty());
  REQUIRE(bodies(home).empty());
  REQUIRE(w.counted(2, "message.no_listener") == 2);
  w.say(0, 1, wire::user_message{"news", "again", w.boot(0), 2});
  REQUIRE(w.counted(1, "message.duplicate") == 1);
  REQUIRE(bodies(one).size() == 2);
  w.cancel(1, one);
  w.ask(0, wire::publish{"news", "3"});
  REQUIRE(bodies(one).size() == 2);
  REQUIRE(bodies(two).size() == 3);
}

TEST_CASE("there may be any number of channels, and the numbers of each rise for ever") {
  bus_world w(2);
  const auto id = w.call(1, wire::listen{"first"});
  const auto last = [&] { return get<wire::message_out>(w.answers(id).list.back()).seq; };
  const auto publish = [&](const std::string& channel) {
    REQUIRE(holds_alternative<wire::done>(w.take_answer(w.call(0, wire::publish{channel, "x"}))));
  };
  for (int i = 0; i < 3; ++i) publish("first");
  REQUIRE(last() == 3);
  for (int i = 0; i < 65'536; ++i) publish("c" + std::to_string(i));  // the first is the longest unused
  publish("first");
  REQUIRE(last() == 4);
  publish("first");
  REQUIRE(last() == 5);
}

TEST_CASE("gossip alone carries caches and messages, too") {
  engine::options o;
  o.gossip_only = true;
  nodes w(2, o);
  REQUIRE(w.run_until([&] { return w[0].look().members->alive_count() == 2; }));
  w.run(2s);
  const auto id = w.call(1, wire::listen{"news"});
  REQUIRE(is<wire::done>(w.ask(0, wire::publish{"news", "hello"})));
  REQUIRE(w.run_until([&] { return w.answers(id).list.size() == 2; }, 1s));
}
