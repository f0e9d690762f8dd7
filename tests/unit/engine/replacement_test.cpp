// A cluster that meets its replacement, and a new node at a member's address (docs/internals/membership.md 3).
#include "catch.hpp"
#include "services/kv/protocol.hpp"
#include "services/locks/protocol.hpp"
#include "unit/engine/copies.hpp"

namespace {

using namespace coterie;
using namespace coterie::test;
using Catch::Matchers::ContainsSubstring;

struct production : active_nodes {
  explicit production(std::size_t n, engine::options o = {}) : active_nodes(n, std::move(o)) {
    run(15s);
    items = read_all(*this, 0, false, head);
  }
  wire::snapshot_page head;
  std::vector<disk::item> items;
  std::uint64_t copies = 0;

  /// Gives the node a restored copy that is created with this name and address.
  void restore(std::size_t i, const std::string& as, const address& at, std::optional<cluster_id> origin = {}) {
    kill(i);
    engine::new_cluster c{"default", 0, node_id{7, ++copies}, as, at, head.index, head.term, now().wall, head.voters};
    c.set_origin(origin.value_or(head.id));
    disk(i) = first_home(items, c);
  }
  void replace(std::size_t i) {
    restore(i, name(i), address_of(i));
    restart(i);
  }
  std::vector<address> old_voters(std::size_t i) const {
    return engine::recover(image(i), 1, 1, false)->state.old_voters.value();
  }
  wire::status_info status(std::size_t i) { return expect<wire::status_info>(ask(i, wire::get_status{})); }
  bool reports(std::size_t i, wire::condition_code code) {
    const auto is_own = [&](const wire::condition& c) { return c.is(code) && std::ranges::count(c.subjects, name(i)); };
    return std::ranges::any_of(status(i).conditions, is_own);
  }
  bool stops(std::size_t i) {
    return run_until([&] { return reports(i, "cluster_replaced"); }, 3s);
  }
  bool writes(std::size_t i) { return is<wire::kv_set>(ask(i, wire::set_kv{{.key = "k", .value = "v"}})); }
  bool serves(std::size_t i) {
    return run_until([&] { return active(i); }) && writes(i);
  }
  void resume(std::size_t i) { expect<wire::done>(ask(i, wire::resume_cluster{status(i).id.short_str()})); }
};

}  // namespace

TEST_CASE("replacement: the old voter of a pair never serves after a failover, until it is resumed by its id") {
  engine::options o;
  o.voters.standbys = GENERATE(0U, 2U);
  production w(2, o);
  const auto old = *w.leader(), copy = 1 - old;
  w.kill(old);
  w.replace(copy);
  CHECK(w.old_voters(copy) == std::vector{w.address_of(old)});
  REQUIRE(w.serves(copy));
  if (GENERATE(false, true)) w.configure(old, {}, true);
  w.restart(old);
  CHECK_FALSE(w.run_until([&] { return w.active(old); }, 10s));
  CHECK(w.stops(old));
  CHECK(refusal(w.ask(old, wire::set_kv{{.key = "k", .value = "v"}})) == errc::no_quorum);
  CHECK(w.writes(copy));
  CHECK_FALSE(w.reports(copy, "cluster_replaced"));

  w.kill(copy);
  w.restart(old);
  CHECK_FALSE(w.run_until([&] { return w.active(old); }, 90s));
  CHECK_THAT(reason(w.ask(old, wire::activate_node{})), ContainsSubstring("coterie cluster resume"));
  w.restart(copy);
  for (const auto& wrong : {w.status(copy).id.str(), w.head.id.str().substr(0, 3), std::string()})
    CHECK(refusal(w.ask(old, wire::resume_cluster{wrong})) == errc::bad_argument);
  CHECK(w.stops(old));

  w.resume(old);
  CHECK(w.run_until([&] { return w.active(old); }, 3s));
  w.restart(old);
  w.run(10s);
  CHECK(w.serves(old));
  w.replace(copy);
  CHECK(w.stops(old));
}

TEST_CASE("replacement: one member's discovery stops the whole cluster, and one command resumes it") {
  production w(3);
  const auto lock = w.call(1, wire::acquire_lock{"orders", "", {}});
  w.run(1s);
  REQUIRE(holds_alternative<wire::lock_granted>(w.answers(lock).list.at(0)));
  w.lose = [](std::size_t from, std::size_t to, const auto&) { return from + to == 3; };
  w.replace(2);
  CHECK((w.stops(0) && w.stops(1)));
  CHECK_FALSE(w[1].look().session);
  CHECK_FALSE(w.writes(1));
  w.resume(1);
  CHECK((w.serves(0) && w.serves(1)));
  w.lose = nullptr;
  w.run(20s);
  CHECK((w.active(0) && w.active(1)));
}

TEST_CASE("replacement: a member that was down during the resumption does not stop its cluster again") {
  production w(5);
  w.kill(3);
  w.replace(4);
  REQUIRE((w.stops(0) && w.stops(1) && w.stops(2)));
  w.resume(0);
  REQUIRE(w.serves(0));
  w.restart(3);
  CHECK_FALSE(w.run_until([&] { return !w.active(0); }, 15s));
  CHECK(w.serves(3));
}

TEST_CASE("replacement: other copies only raise several_clusters") {
  production w(3);
  SECTION("one with another name") { w.restore(2, "drill", w.address_of(2)); }
  SECTION("one that was created for another address") { w.restore(2, "c", {"10.0.9.9", 7400}); }
  SECTION("a copy of another cluster") { w.restore(2, "c", w.address_of(2), cluster_id{1, 1}); }
  SECTION("one that only dials the cluster, from another network with the same addresses") {
    w.restore(2, "c", w.address_of(2));
    w.move(2, {"10.0.9.9", 7400});
  }
  SECTION("one in the place of a member that was removed") {
    w.kill(2);
    w.run(10s);
    expect<wire::done>(w.ask(0, wire::remove_node{"c"}));
    w.restore(2, "c", w.address_of(2));
  }
  w.restart(2);
  w.run(15s);
  CHECK(w.reports(0, "several_clusters"));
  CHECK((w.serves(0) && w.serves(1) && w.serves(2)));
}

TEST_CASE("replacement: only a copy with a member's name and address checks the old voters") {
  production w(3);
  w.restore(2, "drill", w.address_of(2));
  CHECK(w.old_voters(2).empty());
  w.restore(2, "c", w.address_of(2));
  CHECK(w.old_voters(2).size() == 3);
  w.head.voters.clear();
  w.restore(2, "c", w.address_of(2));
  CHECK(w.old_voters(2).size() == 2);
}

TEST_CASE("replacement: an empty node joins the replacement, although its seeds also name the old cluster") {
  production w(3);
  w.wipe(1);
  w.replace(2);
  REQUIRE(w.stops(0));
  w.restart(1);
  REQUIRE(w.serves(1));
  CHECK(w.status(1).id == w.status(2).id);
}

TEST_CASE("replacement: a founder that was always alone stops when a cluster lists its name and address") {
  production w(3);
  w.wipe(2);
  w.configure(2, {}, true);
  const bool is_member = GENERATE(true, false);
  w.run(10s);
  if (!is_member) expect<wire::done>(w.ask(0, wire::remove_node{"c"}));
  w.cut(2);
  w.restart(2);
  REQUIRE(w.serves(2));
  w.cut(2, false);
  CHECK(w.stops(2) == is_member);
  CHECK(w.writes(2) != is_member);
  CHECK(w.serves(0));
  w.resume(2);
  CHECK(w.serves(2));
}

TEST_CASE("a new node without seeds joins a cluster only under the name that it has for the address") {
  production w(3);
  w.listen_for(3s);
  const auto late = w.add("d");
  REQUIRE(w.serves(late));
  const auto i = GENERATE(2U, 3U);
  w.wipe(i);
  SECTION("the same name") {
    w.configure(i, {}, true);
    w.restart(i);
    REQUIRE(w.serves(i));
    CHECK(w.status(i).id == w.head.id);
  }
  SECTION("another name") {
    const auto blog = w.add_alone("blog");
    w.wipe(blog);
    w.move(blog, w.address_of(i));
    w.restart(blog);
    REQUIRE(w.run_until([&] { return w.end_of(blog).has_value(); }, 3s));
    CHECK_THAT(w.end_of(blog)->reason, ContainsSubstring("the member '" + w.name(i) + "'"));
  }
}

TEST_CASE("a rejoining node founds no cluster, alone or with its seeds") {
  engine::options o;
  o.genesis.only_joins = true;
  nodes w(GENERATE(1U, 3U), o);
  w.run(30s);
  const auto s = expect<wire::status_info>(w.ask(0, wire::get_status{}));
  CHECK_FALSE(s.id);
  CHECK_THAT(s.warnings.at(0), ContainsSubstring("this node is rejoining"));
}
