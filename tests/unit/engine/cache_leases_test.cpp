// The leases of client caches, and the invalidations that wait for them.
#include "catch.hpp"
#include "services/messages/protocol.hpp"
#include "unit/engine/expect.hpp"

namespace {

using namespace coterie;
using namespace coterie::test;

struct leased_cluster : active_nodes {
  explicit leased_cluster(std::size_t n) : active_nodes(n) { run(5s); }

  wire::cache_lease poll(std::size_t i, std::vector<wire::cache_position> leases = {}) {
    const auto sent = now().steady;
    auto granted = expect<wire::cache_lease>(ask(i, wire::poll_cache{"c", std::move(leases)}));
    trusted_until = sent + granted.valid;
    return granted;
  }
  wire::cache_position subscribe(std::size_t i) {
    const auto granted = poll(i);
    REQUIRE(granted.reset);
    REQUIRE(trusted_until > now().steady);
    return granted.at;
  }
  engine::call_id invalidate(std::size_t i) { return call(i, wire::invalidate_cache{"c", "k", true}, 60s); }
  bool completes(engine::call_id id, duration limit = 30s) {
    return run_until([&] { return answers(id).over; }, limit) && is<wire::done>(answers(id).list.front());
  }
  std::size_t follower() const { return (*leader() + 1) % size(); }

  instant trusted_until;
};

}  // namespace

TEST_CASE("an invalidation waits for the acknowledgement of a client cache") {
  leased_cluster w(2);
  const auto origin = GENERATE(0u, 1u);
  const auto at = w.subscribe(1);
  const auto id = w.invalidate(origin);
  const auto news = w.poll(1, {at});
  CHECK_FALSE(news.reset);
  REQUIRE(news.changes.size() == 1);
  CHECK(news.changes[0].name == "k");
  CHECK_FALSE(w.completes(id, 200ms));
  w.call(1, wire::poll_cache{.cache = "c", .leases = {news.at}, .release = GENERATE(false, true)});
  CHECK(w.completes(id, 20ms));
}

TEST_CASE("a client cache gets a copy only if no later change has overtaken it") {
  leased_cluster w(2);
  auto at = w.subscribe(1);
  const auto copied = [&](std::size_t origin, wire::cache_copy copy) {
    w.ask(origin, wire::invalidate_cache{.cache = "c", .key = "k", .copy = std::move(copy)});
    const auto news = w.poll(1, {at});
    at = news.at;
    REQUIRE(news.changes.size() == 1);
    return news.changes[0].copy;
  };
  const auto first = copied(0, {0, 7, "new"});
  REQUIRE(first);
  CHECK(first->schema == 7);
  CHECK(first->value == "new");
  CHECK_FALSE(copied(1, {first->time, 7, "concurrent"}));
  CHECK_FALSE(copied(1, {0, 7}));
  CHECK_FALSE(copied(0, {first->time + 1, 7, "before the removal"}));
  CHECK(copied(1, {0, 7, "newer"}));
}

TEST_CASE("an invalidation waits until the cache lease of a silent client expires") {
  leased_cluster w(2);
  const auto at = w.subscribe(1);
  REQUIRE(w.completes(w.invalidate(0), wire::max_cache_lease));
  CHECK(w.now().steady >= w.trusted_until);
  CHECK(w.poll(1, {at}).reset);
}

TEST_CASE("a client cache that renews without acknowledging delays an invalidation by one lease") {
  leased_cluster w(1);
  const auto at = w.subscribe(0);
  const auto id = w.invalidate(0);
  for (int i = 0; i < 5; ++i) {
    CHECK(w.poll(0, {at}).changes.size() == 1);
    w.run(500ms);
  }
  CHECK(w.completes(id, 0ms));
}

TEST_CASE("an invalidation waits for the cache leases of an unreachable node only if it granted any") {
  leased_cluster w(3);
  const auto origin = *w.leader(), other = w.follower();
  const auto other_id = w.id(other);
  const bool has_client = GENERATE(false, true);
  if (has_client) w.subscribe(other);
  w.kill(other);
  const auto early = w.invalidate(origin);
  REQUIRE(w.run_until([&] { return is_gone(w[origin].look().members->find(other_id)->state); }));
  const auto late = w.invalidate(origin);
  w.run(wire::max_cache_lease - 100ms);
  for (const auto id : {early, late}) CHECK(w.answers(id).over != has_client);
  // The cluster must give the member up as well, and the origin checks that every 250 ms.
  for (const auto id : {early, late}) CHECK(w.completes(id, 600ms));
}

TEST_CASE("a restarted node waits for its earlier cache leases only if it granted any") {
  leased_cluster w(1);
  const bool has_client = GENERATE(false, true);
  if (has_client) w.subscribe(0);
  w.kill(0);
  w.restart(0);
  const auto id = w.invalidate(0);
  CHECK(w.answers(id).over != has_client);
  CHECK(w.completes(id));
  CHECK(w.now().steady >= w.trusted_until);
}

TEST_CASE("a cache lease does not outlast the verification of its node") {
  leased_cluster w(3);
  const auto isolated = w.follower();
  auto at = w.subscribe(isolated);
  w.cut(isolated);
  const auto verified_until = w.now().steady + wire::max_cache_lease;
  while (w.now().steady < verified_until) {
    at = w.poll(isolated, {at}).at;
    CHECK(w.trusted_until <= verified_until);
  }
  CHECK(w.poll(isolated, {at}).at.lease == 0);
}

TEST_CASE("a node grants no cache lease before all live nodes know that it does") {
  leased_cluster w(2);
  w.lose = [](std::size_t, std::size_t, const wire::peer_message& m) {
    return holds_alternative<wire::invalidations>(m);
  };
  CHECK(w.poll(0).at.lease == 0);
  w.lose = nullptr;
  w.run(200ms);
  w.subscribe(0);
}

TEST_CASE("a client cache keeps its entries when its polls alternate between nodes") {
  leased_cluster w(2);
  std::vector leases{w.subscribe(0), w.subscribe(1)};
  const auto id = w.invalidate(0);
  for (std::size_t i = 0; i < 20; ++i) {
    const auto granted = w.poll(i % 2, leases);
    CHECK_FALSE(granted.reset);
    CHECK(granted.changes.size() == (i < 2 ? 1u : 0u));
    CHECK(w.answers(id).over == (i >= 3));
    leases[i % 2] = granted.at;
  }
}

TEST_CASE("a client cache is reset when it is cleared or has missed too much") {
  leased_cluster w(1);
  const auto at = w.subscribe(0);
  SECTION("cleared") { w.call(0, wire::invalidate_cache{"c", {}}); }
  SECTION("behind") {
    for (int i = 0; i < 200; ++i) w.call(0, wire::invalidate_cache{"c", std::string(1'000, 'k')});
  }
  const auto granted = w.poll(0, {at});
  CHECK(granted.reset);
  CHECK(granted.changes.empty());
  w.run(3s);
  CHECK(expect<wire::cache_list>(w.ask(0, wire::list_caches{})).caches.empty());
}

TEST_CASE("cache polls are refused if they are invalid, or the node runs only gossip") {
  leased_cluster w(1);
  CHECK(refusal(w.ask(0, wire::poll_cache{""})) == errc::bad_name);
  CHECK(refusal(w.ask(0, wire::poll_cache{"c", {}, 499ms})) == errc::bad_argument);
  CHECK(refusal(w.ask(0, wire::poll_cache{"c", std::vector<wire::cache_position>(65)})) == errc::bad_argument);
  engine::options o;
  o.gossip_only = true;
  nodes gossip(1, o);
  CHECK(refusal(gossip.ask(0, wire::poll_cache{"c"})) == errc::not_found);
}

TEST_CASE("a cluster that is forming is never reported as too old for cache leases") {
  nodes w(3);
  CHECK(refusal(w.ask(0, wire::poll_cache{"c"})) == errc::unavailable);
  std::vector<engine::call_id> polls;
  REQUIRE(w.run_until([&] {
    for (std::size_t i = 0; i < w.size(); ++i) polls.push_back(w.call(i, wire::poll_caches{{{"c"}}}));
    return w.active(0) && w[0].look().machine->globals().level == newest_level;
  }));
  w.run(1s);
  for (const auto id : polls) REQUIRE(refusal(w.answers(id).list.at(0)) != errc::not_found);
}

TEST_CASE("one poll renews the leases of all its caches when one of them changes") {
  leased_cluster w(2);
  const auto first = expect<wire::cache_lease_list>(w.ask(1, wire::poll_caches{{{"idle"}, {"c"}}})).leases;
  REQUIRE((first.size() == 2 && first[0].reset && first[1].reset));
  const auto polling = w.call(1, wire::poll_caches{{{"idle", {first[0].at}}, {"c", {first[1].at}}}});
  w.run(100ms);
  CHECK(w.answers(polling).list.empty());

  const auto id = w.invalidate(0);
  REQUIRE(w.run_until([&] { return w.answers(polling).over; }, 50ms));
  const auto news = expect<wire::cache_lease_list>(w.answers(polling).list.front()).leases;
  CHECK((news[0].at.lease == first[0].at.lease && news[0].valid > 1s && news[0].changes.empty() && !news[0].reset));
  CHECK(news[1].changes.size() == 1);
  CHECK_FALSE(w.completes(id, 200ms));
  w.call(1, wire::poll_caches{
                {{"idle", {news[0].at}}, {.cache = "c", .leases = {news[1].at}, .release = GENERATE(false, true)}}});
  CHECK(w.completes(id, 20ms));
}

namespace {
/// A client of node 1 whose group has received the news of the cache "c", while the node keeps the poll of "idle".
struct partly_answered_group : leased_cluster {
  static constexpr std::uint64_t group = 77;
  partly_answered_group() : leased_cluster(2) {
    idle = expect<wire::cache_lease>(ask(1, wire::poll_cache{"idle"})).at;
    const auto polling = call(1, wire::poll_caches{{{"idle", {idle}}, {"c", {subscribe(1)}}}, group});
    began = now().steady;
    run(100ms);
    invalidation = invalidate(0);
    const auto news = response_to(polling, 50ms);
    REQUIRE((news.keeps_others && news.leases.size() == 1));
    REQUIRE((news.leases[0].cache == "c" && news.leases[0].changes.size() == 1));
    busy = news.leases[0].at;
  }
  engine::call_id resume(std::vector<wire::poll_cache> more = {}) {
    more.push_back({"c", {busy}});
    return call(1, wire::poll_caches{std::move(more), group, true});
  }
  wire::cache_lease_list response_to(engine::call_id id, duration limit) {
    REQUIRE(run_until([&] { return answers(id).over; }, limit));
    return expect<wire::cache_lease_list>(answers(id).list.front());
  }

  wire::cache_position idle, busy;
  engine::call_id invalidation;
  instant began;
};
}  // namespace

TEST_CASE("the kept polls of a group are renewed on time, counting from the request that resumes it") {
  partly_answered_group w;
  CHECK_FALSE(w.completes(w.invalidation, 200ms));
  const auto resumed = w.resume();
  CHECK(w.completes(w.invalidation, 20ms));
  const auto all = w.response_to(resumed, 1s);
  CHECK(w.now().steady - w.began < wire::max_cache_lease / 4 + 20ms);
  REQUIRE((!all.keeps_others && all.leases.size() == 2));
  CHECK((all.leases[0].cache == "idle" && all.leases[0].at.lease == w.idle.lease && !all.leases[0].reset));
  CHECK(all.leases[0].valid == all.leases[1].valid);
  CHECK((all.leases[0].valid > 1s && all.leases[0].valid <= wire::max_cache_lease));
}

TEST_CASE("news that arrives between two requests of a group is sent at once, and waits for its acknowledgement") {
  partly_answered_group w;
  const auto waiting = w.call(0, wire::invalidate_cache{"idle", "k", true}, 60s);
  w.run(50ms);
  const auto news = w.response_to(w.resume(), 5ms);
  REQUIRE((news.keeps_others && news.leases.size() == 1));
  CHECK((news.leases[0].cache == "idle" && news.leases[0].changes.size() == 1));
  CHECK_FALSE(w.completes(waiting, 50ms));
  w.call(1, wire::poll_caches{{{"idle", {news.leases[0].at}}}, w.group, true});
  CHECK(w.completes(waiting, 20ms));
}

TEST_CASE("a group that is resumed after its time gets a response for all caches at once") {
  partly_answered_group w;
  w.run(wire::max_cache_lease / 4);
  const auto all = w.response_to(w.resume(), 5ms);
  CHECK((!all.keeps_others && all.leases.size() == 2 && !all.leases[0].reset));
}

TEST_CASE("news renews all leases of a group if one is half over, or if the client uses several nodes") {
  partly_answered_group w;
  std::vector<wire::cache_position> idle{w.idle};
  SECTION("half over") { w.run(wire::max_cache_lease / 2); }
  SECTION("several nodes") { idle.push_back({12'345, 0}); }
  const auto polling = w.call(1, wire::poll_caches{{{"idle", idle}, {"c", {w.busy}}}, w.group + 1});
  w.invalidate(0);
  const auto all = w.response_to(polling, 50ms);
  CHECK((!all.keeps_others && all.leases.size() == 2 && !all.leases[0].reset));
}

TEST_CASE("a poll gets no new lease after another request has released its lease") {
  partly_answered_group w;
  const auto polling = w.resume();
  w.ask(1, wire::poll_cache{.cache = "idle", .leases = {w.idle}, .release = true});
  const auto all = w.response_to(polling, 1s);
  REQUIRE((!all.keeps_others && all.leases.size() == 2));
  CHECK((all.leases[0].at.lease == 0 && all.leases[1].at.lease == w.busy.lease));
  CHECK(w.completes(w.call(0, wire::invalidate_cache{"idle", "k", true}, 60s), 20ms));
}

TEST_CASE("a request replaces the kept poll of a cache that it lists") {
  partly_answered_group w;
  const auto all = w.response_to(w.resume({{.cache = "idle", .leases = {w.idle}, .release = true}}), 5ms);
  REQUIRE((!all.keeps_others && all.leases.size() == 2));
  CHECK((all.leases[0].cache == "idle" && all.leases[0].at.lease == 0));
}

TEST_CASE("a request for a group that has ended or is in use gets a response at once, for its own polls") {
  partly_answered_group w;
  SECTION("abandoned") {
    w.run(1s);
    w.busy = w.poll(1, {w.busy}).at;
    w.run(1200ms);
  }
  SECTION("in use") { w.resume(); }
  SECTION("cancelled") { w.cancel(1, w.resume()); }
  const auto own = w.response_to(w.resume(), 5ms);
  REQUIRE((!own.keeps_others && own.leases.size() == 1));
  CHECK((own.leases[0].cache == "c" && own.leases[0].at.lease == w.busy.lease && !own.leases[0].reset));
}

TEST_CASE("a poll of several caches carries a bounded amount of changes, and resets the other caches") {
  leased_cluster w(1);
  const auto first = expect<wire::cache_lease_list>(w.ask(0, wire::poll_caches{{{"a"}, {"b"}}})).leases;
  for (const auto* cache : {"a", "b"})
    for (int i = 0; i < 100; ++i) w.call(0, wire::invalidate_cache{cache, std::string(1'000, 'k')});
  w.run(100ms);
  const auto news =
      expect<wire::cache_lease_list>(w.ask(0, wire::poll_caches{{{"a", {first[0].at}}, {"b", {first[1].at}}}})).leases;
  CHECK((news[0].changes.size() == 100 && !news[0].reset));
  CHECK((news[1].changes.empty() && news[1].reset && news[1].at.position == 100));
  CHECK(is<failure>(w.ask(0, wire::poll_caches{{{"a"}, {"a"}}})));
}
