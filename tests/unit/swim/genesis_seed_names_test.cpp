// Genesis with a seed whose name resolves to several addresses.
#include "unit/swim/genesis_node.hpp"

using namespace coterie;
using namespace coterie::swim;
using namespace coterie::swim::test::single;

namespace {
const std::vector<std::string> several = {"10.0.0.1", "10.0.0.2"};
}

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
  CHECK(n.g.situation().find("bootstrap") == std::string::npos);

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
