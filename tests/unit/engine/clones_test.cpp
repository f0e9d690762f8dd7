// Nodes that run on copies of one data directory (decision 5).
#include "catch.hpp"
#include "services/journals/protocol.hpp"
#include "unit/engine/expect.hpp"

namespace {

using namespace coterie;
using namespace coterie::test;

struct cloned_nodes : active_nodes {
  explicit cloned_nodes(std::size_t n, engine::options o = {}) : active_nodes(n, std::move(o)) {
    REQUIRE(is<wire::appended>(ask(0, wire::append_journal{"orders", "", {{"t", "m"}}})));
    run(2s);
  }
  /// Adds a stopped node with a copy of the original's disk.
  std::size_t clone(std::size_t original, std::vector<address> seeds) {
    const auto i = add_alone(name(size()));
    configure(i, std::move(seeds), false);
    disk(i) = disk(original);
    disk(i).kill();
    return i;
  }
  bool warns(std::size_t i) {
    return std::ranges::any_of(expect<wire::status_info>(ask(i, wire::get_status{})).warnings,
                               [](const std::string& w) { return w.find("clone") != std::string::npos; });
  }
  bool leads(std::size_t i) const { return (*this)[i].look().raft->current_role() == raft::role::leader; }
};

}  // namespace

TEST_CASE("clones of a single node do not lead beside it or each other") {
  cloned_nodes w(1);
  const std::vector seeds{nodes::address_of(0), nodes::address_of(1), nodes::address_of(2)};
  const auto b = w.clone(0, seeds), c = w.clone(0, seeds);
  const bool original_runs = GENERATE(true, false);
  if (!original_runs) w.kill(0);
  w.restart(b);
  w.restart(c);
  CHECK(!w.run_until([&] { return w.leads(b) || w.leads(c) || (original_runs && !w.leads(0)); }, 40s));
  CHECK(w.warns(b));
  CHECK(w.warns(c));
  if (!original_runs) return;
  CHECK(w.warns(0));
  w.kill(b);
  w.kill(c);
  w.run(20s);
  CHECK(!w.warns(0));
}

TEST_CASE("two copies that have both led stop leading when they meet, until one is stopped") {
  cloned_nodes w(1);
  const auto b = w.clone(0, {nodes::address_of(0), nodes::address_of(1)});
  w.cut(0);
  w.restart(b);
  w.run(8s);
  REQUIRE(w.leads(b));
  w.cut(0, false);
  w.run(8s);
  CHECK(!w.run_until([&] { return w.leads(0) || w.leads(b); }, 40s));
  CHECK(w.warns(0));
  w.kill(b);
  CHECK(w.run_until([&] { return w.active(0); }));
}

TEST_CASE("a waiting clone is reported, and does not replace its original during a restart") {
  engine::options o;
  o.voters.standbys = 0;
  cloned_nodes w(4, o);
  const bool votes = GENERATE(true, false);
  std::size_t original = 0;
  while (w[0].look().raft->conf().is_voter(w.id(original)) != votes) ++original;
  const auto other = (original + 1) % 4;
  const auto clone = w.clone(original, {nodes::address_of(other)});
  w.restart(clone);
  w.restart(clone);  // its boot epoch is now beyond the original's next one
  w.run(3s);
  for (std::size_t i = 0; i < w.size(); ++i) CHECK(w.warns(i));
  REQUIRE(is<wire::done>(w.ask(original, wire::stop_node{})));
  w.run(5s);
  w.restart(original);
  w.run(8s);
  REQUIRE(!w.end_of(original));
  CHECK(w.active(original));
  CHECK(!w.active(clone));
}

TEST_CASE("a copy that is refused while its original is down does not make the original look outdated") {
  cloned_nodes w(3);
  const auto leader = *w.leader(), original = (leader + 1) % 3;
  const auto clone = w.clone(original, {nodes::address_of(leader)});
  REQUIRE(is<wire::done>(w.ask(original, wire::stop_node{})));
  w.run(2s);
  w.restart(clone);
  REQUIRE(w.run_until([&] { return w.end_of(clone).has_value(); }));
  CHECK_THAT(w.end_of(clone)->reason, Catch::Matchers::ContainsSubstring("coterie cluster recover"));
  w.restart(original);
  CHECK(w.run_until([&] { return w.end_of(original) || w.active(original); }));
  CHECK(!w.end_of(original));
}

TEST_CASE("an unchanged clone is refused, and its original neither ends nor loses its place in gossip") {
  engine::options o;
  o.voters.standbys = 0;
  cloned_nodes w(4, o);
  const bool votes = GENERATE(true, false), lacks_entries = GENERATE(true, false);
  CAPTURE(votes, lacks_entries);
  std::size_t original = 0;
  while (w[0].look().raft->conf().is_voter(w.id(original)) != votes) ++original;
  const auto other = (original + 1) % 4;
  const auto clone = w.clone(original, {nodes::address_of(other)});
  if (lacks_entries) REQUIRE(is<wire::appended>(w.ask(0, wire::append_journal{"orders", "", {{"t", "m"}}})));
  w.run(1s);
  const auto session = w[original].look().session;
  const auto boot = w[original].look().members->self_incarnation().epoch;
  // Everything that is sent to this address reaches the original.
  w.move(clone, nodes::address_of(original), {nodes::address_of(other)});
  w.restart(clone);
  w.run(10s);
  REQUIRE(!w.end_of(original));
  CHECK(w.end_of(clone));
  CHECK(w[original].look().session == session);
  for (std::size_t i = 0; i < 4; ++i) CHECK(w[i].look().members->find(w.id(original))->inc.epoch == boot);

  w.restart(original);
  w.run(20ms);
  for (std::size_t i = 0; i < 4; ++i) CHECK(w[i].look().members->find(w.id(original))->inc.epoch > boot);
  CHECK(w.run_until([&] { return w.active(original); }));
}

TEST_CASE("a peer that knows a boot epoch only from gossip refuses an older copy, but not a running original") {
  cloned_nodes w(3);
  // In a cluster of this size, observers do not connect to each other.
  while (w.size() < 34) w.add("n" + std::to_string(w.size()));
  REQUIRE(w.run_until_active());
  w.run(20s);
  const auto hello_of = [&](std::size_t i) { return w.heard<swim::hello>(w.connect(i)).value(); };
  std::vector<std::size_t> observers;
  for (std::size_t i = 0; i < w.size(); ++i)
    if (!w[0].look().raft->conf().contains(w.id(i))) observers.push_back(i);
  const auto original = observers.back(), peer = observers.rbegin()[1];
  w.restart(peer);
  REQUIRE(w.run_until_active());
  const auto is_refused = [&](const swim::hello& h) {
    const auto stream = w.connect(peer);
    w.hear(stream, {h.cluster_known, h});
    return w.heard<wire::join_answer>(stream).has_value();
  };
  const auto real = hello_of(original);
  auto copy = real;
  ++copy.start;

  REQUIRE(!is_refused(copy));
  REQUIRE(!is_refused(real));
  if (GENERATE(true, false))
    w.kill(original);
  else
    REQUIRE(is<wire::done>(w.ask(original, wire::stop_node{})));
  w.run(3s);
  CHECK(is_refused(copy));
  CHECK(!is_refused(real));
}
