// Genesis with a seed whose name resolves to several addresses.
#include "base/name_refresh.hpp"
#include "unit/swim/genesis_node.hpp"

using namespace coterie;
using namespace coterie::swim;
using namespace coterie::swim::test::single;

namespace {
const std::vector<std::string> several = {"10.0.0.1", "10.0.0.2"};

/// Node 1, which expects three founders behind one name and also has `bootstrap`.
struct counting_node : node {
  static genesis_options options() {
    auto o = options_of(1, 0);
    o.seeds = {{"nodes.test", default_port}};
    o.expect = 3;
    o.bootstrap_single = true;
    return o;
  }
  explicit counting_node(acceptor_state s = {}) : node(1, options(), std::move(s)) {}

  /// The name resolves to these nodes, and all of them respond.
  void see(const std::vector<int>& nodes) {
    std::vector<address> addresses;
    addresses.reserve(nodes.size());
    for (const int i : nodes) addresses.push_back(at(i));
    g.on_addresses(addresses, now);
    for (const int i : nodes) greet(i);
  }
  bool says(std::string_view text) const { return g.situation().find(text) != std::string::npos; }
  /// Returns whether the node neither proposes nor promises a ballot of the nodes 1 to 3.
  bool abstains() {
    pass(seed_lookup_interval + 10s);
    receive(genesis_prepare{{1, id(2)}, three});
    return !g.state().promised;
  }
  /// Runs a ballot until this node has accepted its own record.
  ballot propose() {
    pass(seed_lookup_interval + 3500ms);
    synced();
    const ballot b = g.state().promised;
    promise(b, 2);
    promise(b, 3);
    synced();
    REQUIRE(g.state().accepted);
    return b;
  }
};
}  // namespace

TEST_CASE("a node does not found alone from an ambiguous seed until the name is corrected") {
  auto o = options_of(1, 1);
  o.bootstrap_single = GENERATE(true, false);
  node n(1, o);
  n.g.on_resolved(at(1), several);
  CHECK_FALSE(n.greet(1));
  n.clear();
  n.pass(10s);
  CHECK_FALSE(n.g.state().committed);
  CHECK_FALSE(n.all<gen_dial>().empty());
  CHECK(n.g.situation().starts_with("refused: seed 10.0.0.1:7400 resolves to several addresses (10.0.0.1, 10.0.0.2)"));
  CHECK(n.g.situation().find("--bootstrap-expect") != std::string::npos);
  CHECK(n.g.situation().find("--bootstrap single") == std::string::npos);

  n.g.on_resolved(at(1), {});
  CHECK(n.greet(1));
  CHECK(n.g.state().committed.has_value() == o.bootstrap_single);
}

TEST_CASE("a seed with an ambiguous name in its list neither proposes nor promises") {
  node n(1);
  n.g.on_resolved(at(3), several);
  n.greet_all();
  n.pass(10s);
  n.receive(genesis_prepare{{1, id(2)}, three});
  n.synced();
  CHECK(n.all<gen_send>().empty());
  CHECK_FALSE(n.g.state().promised);
}

TEST_CASE("a node joins and restarts through an ambiguous seed") {
  const auto record = record_of(three);
  node n(4, options_of(4, 1));
  n.g.on_resolved(at(1), several);
  REQUIRE(n.g.on_hello(n.in_cluster(1, record), at(1), n.now));
  n.pass(1s);
  n.synced();
  CHECK(n.g.formed());

  node restarted(4, options_of(4, 1), n.g.state());
  restarted.g.on_resolved(at(1), several);
  CHECK(restarted.greet(1));
  CHECK(restarted.g.situation().starts_with("in cluster"));
}

TEST_CASE("a node joins through any address of an ambiguous seed, whatever the members' seeds are") {
  auto o = counting_node::options();
  o.expect = 0;
  o.advertise = at(4);
  node n(4, o);
  auto member = n.in_cluster(2, record_of(three));
  member.seeds.clear();
  member.digest = genesis::digest_of({});
  CHECK_FALSE(n.g.on_hello(member, at(2), n.now));
  n.g.on_addresses({at(2), at(4)}, n.now);
  CHECK(n.g.on_hello(member, at(2), n.now));
}

TEST_CASE("an expected founder abstains unless it sees exactly the expected nodes") {
  counting_node n;
  SECTION("only itself, despite bootstrap") {
    REQUIRE(n.g.on_hello(n.g.own_hello(), n.opt.seeds.front(), n.now));
    CHECK(n.says("lead to 1 node: n1; start the other nodes"));
  }
  SECTION("too many") {
    n.see({1, 2, 3, 4});
    CHECK(n.says("lead to 4 nodes: n1, n2, n3, n4; no cluster forms from a subset"));
  }
  SECTION("a silent address") {
    n.see({1, 2, 3});
    CHECK(n.g.on_addresses({at(1), at(2), at(3), at(4)}, n.now) == std::vector{at(4)});
    CHECK(n.says("waiting for 10.0.0.4:7400"));
  }
  SECTION("one node at two addresses") {
    n.see({1, 2, 3});
    REQUIRE(n.g.on_hello(n.from(2), at(3), n.now));
    CHECK(n.says("lead to 2 nodes"));
  }
  SECTION("a node without the count") {
    n.see({1, 2, 3});
    auto old = n.from(3);
    old.expect = 0;
    REQUIRE(n.g.on_hello(old, at(3), n.now));
    CHECK(n.says("n3 at 10.0.0.3:7400 cannot be a founding node"));
  }
  SECTION("others, but not itself") {
    n.see({2, 3, 4});
    CHECK(n.says("this node is not one of them"));
  }
  CHECK(n.abstains());
}

TEST_CASE("an expected founder whose seed list omits itself is advised to list every founder") {
  auto o = counting_node::options();
  o.seeds = {at(2), at(3)};
  o.advertise = at(1);
  node n(1, o);
  n.g.on_addresses(o.seeds, n.now);
  const auto greet = [&](int i, const std::vector<address>& seeds) {
    auto h = n.from(i);
    h.seeds = seeds;
    h.digest = genesis::digest_of(seeds);
    REQUIRE(n.g.on_hello(h, at(i), n.now));
  };
  SECTION("each node lists only the others") {
    greet(2, {at(1), at(3)});
    CHECK_THAT(n.g.situation(),
               Catch::Matchers::ContainsSubstring("--seeds 10.0.0.1:7400,10.0.0.2:7400,10.0.0.3:7400,"));
  }
  SECTION("the lists together are still incomplete") {
    greet(2, {at(3)});
    CHECK_THAT(n.g.situation(), Catch::Matchers::ContainsSubstring("one list that includes each of them, or"));
  }
  SECTION("all nodes have this list") {
    for (const int i : {2, 3}) greet(i, o.seeds);
    CHECK_THAT(n.g.situation(),
               Catch::Matchers::ContainsSubstring("add its address 10.0.0.1:7400 to --seeds on every node"));
  }
}

TEST_CASE("an expected founder promises only a ballot of the nodes that it sees") {
  counting_node n;
  n.see({1, 2, 4});
  n.receive(genesis_prepare{{1, id(2)}, three});
  CHECK_FALSE(n.g.state().promised);
  n.see({1, 2, 3});
  n.receive(genesis_prepare{{1, id(2)}, three});
  CHECK(n.g.state().promised);
}

TEST_CASE("expected founders wait until an existing cluster has looked up their name again") {
  counting_node n;
  n.see({1, 2, 3});
  n.pass(seed_lookup_interval + n.opt.redial);
  n.synced();
  CHECK(n.sent<genesis_prepare>().empty());

  const auto existing = record_of({id(4), id(5), id(6)});
  REQUIRE(n.g.on_hello(n.in_cluster(4, existing), std::nullopt, n.now));
  n.pass(1s);
  n.synced();
  CHECK(n.g.state().id == existing.id());
}

TEST_CASE("all expected founders must accept, and each counts once") {
  counting_node n;
  n.see({1, 2, 3, 4});
  REQUIRE(n.g.on_hello(n.from(2), at(4), n.now));
  const ballot b = n.propose();
  const auto record = *n.g.state().accepted;
  CHECK(record.voters == three);
  n.receive(genesis_accepted{b, id(2), record.id(), record});
  CHECK_FALSE(n.g.state().committed);
  n.receive(genesis_accepted{b, id(3), record.id(), record});
  n.synced();
  CHECK(n.g.formed());
  CHECK(n.g.waiting_for().empty());
}

TEST_CASE("other expected founders cannot finish or replace an accepted record") {
  counting_node first;
  first.see({1, 2, 3});
  first.propose();
  counting_node n(first.g.state());
  n.see({1, 2, 4});
  n.pass(seed_lookup_interval + 3500ms);
  n.synced();
  for (const int i : {2, 4}) n.promise(n.g.state().promised, i);
  n.synced();
  CHECK(n.sent<genesis_accept>().empty());
  CHECK(n.says("--discard " + first.g.state().accepted->id().str()));
}

TEST_CASE("a seed without the count forms no cluster with one that has it") {
  node n(1);
  n.greet_all();
  auto counting = n.from(3);
  counting.expect = 3;
  REQUIRE(n.g.on_hello(counting, at(3), n.now));
  n.pass(10s);
  CHECK_FALSE(n.g.state().promised);
  CHECK(n.g.situation().starts_with("seed 10.0.0.3:7400 has --bootstrap-expect 3"));
}

TEST_CASE("the expected number of founders is validated") {
  auto o = counting_node::options();
  CHECK_FALSE(counting_node().g.init_without({}, {}));
  SECTION("one") { o.expect = 1; }
  SECTION("too many") { o.expect = max_seeds + 1; }
  SECTION("no seeds") { o.seeds.clear(); }
  CHECK_FALSE(genesis::validate(o));
}
