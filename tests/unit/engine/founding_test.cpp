// Several clusters where one was meant: machines that began alone, a founder with a new disk, and how a node goes over
// to another cluster (docs/internals/membership.md 3).
#include <algorithm>

#include "catch.hpp"
#include "services/jobs/protocol.hpp"
#include "services/kv/protocol.hpp"
#include "unit/engine/expect.hpp"
#include "unit/engine/nodes.hpp"

namespace {

using namespace coterie;
using namespace coterie::test;
using Catch::Matchers::ContainsSubstring;

/// Three machines, each a cluster by itself.
struct singles : nodes {
  singles() : nodes(1) {
    listen_for(3s);
    add_alone("b");
    add_alone("c");
    REQUIRE(run_until([this] { return active(0) && active(1) && active(2); }));
    REQUIRE(clusters() == 3);
  }
  static std::vector<address> all() { return {address_of(0), address_of(1), address_of(2)}; }
  cluster_id cluster(std::size_t i) const { return (*this)[i].look().genesis->state().id; }
  std::size_t clusters() const {
    std::set<cluster_id> ids;
    for (std::size_t i = 0; i < size(); ++i) ids.insert(cluster(i));
    return ids.size();
  }
  bool together() const {
    for (std::size_t i = 0; i < size(); ++i) {
      const auto* m = (*this)[i].look().machine;
      if (m == nullptr || m->members().size() != size() || !active(i)) return false;
    }
    return clusters() == 1;
  }
  wire::status_info status(std::size_t i) { return expect<wire::status_info>(ask(i, wire::get_status{})); }
  bool warns(std::size_t i, std::string_view part) {
    return std::ranges::any_of(status(i).warnings, [&](const auto& w) { return w.find(part) != w.npos; });
  }
  void use(std::size_t i) { REQUIRE(is<wire::kv_set>(ask(i, wire::set_kv{{.key = "where", .value = name(i)}}))); }
  std::string value(std::size_t i) {
    const auto list = expect<wire::kv_list>(ask(i, wire::get_kv{.key = "where"}));
    return list.values.empty() ? "" : list.values[0].value;
  }
  /// A node that gave its cluster up ends, and whoever runs it starts it again.
  bool goes_over(std::size_t i) {
    if (!run_until([&] { return end_of(i).has_value(); }, 12s)) return false;
    REQUIRE(end_of(i)->how == engine::node_end::moves);
    restart(i, true);
    return true;
  }
};

}  // namespace

TEST_CASE("machines that began alone become one cluster when all get the same seeds") {
  const bool at_once = GENERATE(true, false);
  singles w;
  for (std::size_t i = 0; i < 3; ++i) REQUIRE(is<wire::done>(w.ask(i, wire::set_places{4})));  // a setting is no use
  w.run(2s);
  for (std::size_t i = 0; i < 3; ++i) {
    w.configure(i, singles::all(), true);
    if (!at_once) w.restart(i), w.run(5s);
  }
  for (std::size_t i = 0; at_once && i < 3; ++i) w.restart(i);
  CHECK(w.run_until([&] { return w.together(); }, 60s));
}

TEST_CASE("clusters that were used stay apart, say so, and give no lock to two owners") {
  singles w;
  for (std::size_t i = 0; i < 3; ++i) w.use(i);
  for (std::size_t i = 0; i < 3; ++i) w.configure(i, singles::all(), true);
  for (std::size_t i = 0; i < 3; ++i) w.restart(i);
  w.run(3s);
  CHECK(w.clusters() == 3);
  for (std::size_t i = 0; i < 3; ++i) {
    const auto s = w.status(i);
    REQUIRE(s.other_clusters.size() == 2);
    for (const auto& o : s.other_clusters) CHECK((o.id != s.id && o.at != w.address_of(i)));
    CHECK(w.warns(i, "there are several clusters named 'default'"));
    CHECK(s.state == wire::node_phase::passive);
    CHECK(w.value(i) == singles::name(i));
  }
  // It stays so after a restart, until somebody wants it otherwise.
  w.restart(0);
  w.run(1s);
  CHECK(w.status(0).state == wire::node_phase::passive);
  REQUIRE(is<wire::done>(w.ask(0, wire::activate_node{})));
  w.run(5s);
  CHECK(w.status(0).state == wire::node_phase::active);
  CHECK(w.status(0).other_clusters.size() == 2);
}

TEST_CASE("a node that has stood back for days goes on so after a restart, though its seed is away") {
  singles w;
  for (std::size_t i = 0; i < 2; ++i) w.use(i);
  w.configure(1, {w.address_of(0)}, true);
  w.restart(1);
  for (auto ahead = 0min; ahead < 48h; ahead += 20min) {
    w.set_wall(1, ahead);
    w.run(3s);
  }
  w.kill(0);
  REQUIRE(is<wire::kv_set>(w.ask(1, wire::set_kv{{.key = "synced", .value = "now"}})));
  w.kill(1);
  w.restart(1);
  w.run(5s);
  CHECK(w.status(1).state == wire::node_phase::passive);
}

TEST_CASE("a founder with a new disk comes back to the cluster that it began") {
  singles w;
  for (const std::size_t i : {1u, 2u}) {
    w.configure(i, {w.address_of(0)}, false);
    w.restart(i);
  }
  REQUIRE(w.run_until([&] { return w.together(); }, 60s));
  w.run(3s);
  for (const auto asked : {0, 1}) CHECK(w.warns(asked, "on a, the node still has --bootstrap single"));
  const auto before = w.cluster(1);
  REQUIRE(w.run_until([&] { return w[0].look().raft->conf().voters.size() == 3; }, 120s));
  w.run(1s);
  w.wipe(0);
  w.restart(0);  // told what it was told at the very first start
  REQUIRE(w.run_until([&] { return w.active(0); }, 60s));
  CHECK(w.cluster(0) == before);
}

TEST_CASE("--rejoin gives a lone node's cluster up for that of its seeds") {
  singles w;
  for (std::size_t i = 0; i < 3; ++i) w.use(i);
  const auto kept = w.cluster(0), given_up = w.cluster(1);
  w.configure(1, {w.address_of(0)}, false);
  SECTION("and only then") {
    w.cut(0);
    w.restart(1, true);
    w.run(11s);
    CHECK(w.cluster(1) == given_up);
    CHECK(w.logged(1, "--rejoin changes nothing") == 1);
    REQUIRE(w.run_until([&] { return w.active(1); }));
    CHECK(w.value(1) == "b");
  }
  SECTION("whose values it sees then") {
    w.restart(1, true);
    REQUIRE(w.goes_over(1));
    REQUIRE(w.run_until([&] { return w.active(1); }, 60s));
    CHECK(w.cluster(1) == kept);
    CHECK(w.value(1) == "a");
    CHECK(w.status(0).other_clusters.empty());
    // Now there are two in it, and a forgotten setting can't end it.
    w.configure(1, {w.address_of(0), w.address_of(2)}, false);
    w.restart(1, true);
    REQUIRE(w.run_until([&] { return w.active(1); }));
    CHECK(w.cluster(1) == kept);
    CHECK(w.logged(1, "--rejoin needs the cluster id to abandon a cluster that has other members") == 1);
    // By its name it does.
    w.configure(1, {w.address_of(2)}, false);
    w.restart(1, true, kept.str().substr(0, 8));
    REQUIRE(w.goes_over(1));
    REQUIRE(w.run_until([&] { return w.active(1); }, 60s));
    CHECK(w.value(1) == "c");
  }
  SECTION("where it is passive if it was") {
    w.restart(1);
    REQUIRE(w.run_until([&] { return w.active(1); }));
    REQUIRE(is<wire::done>(w.ask(1, wire::passivate_node{})));
    w.kill(1);
    w.restart(1, true);
    REQUIRE(w.goes_over(1));
    CHECK(w.run_until([&] { return w.status(1).state == wire::node_phase::passive; }, 60s));
  }
  SECTION("not for that of one that looks for another one itself") {
    w.configure(0, {w.address_of(1)}, false);
    w.restart(0, true);
    w.restart(1, true);
    w.run(12s);
    CHECK(w.cluster(0) == kept);
    CHECK(w.cluster(1) == given_up);
  }
}

TEST_CASE("a node that waits for a place in a cluster that is gone begins anew") {
  singles w;
  w.configure(1, {w.address_of(0)}, false);
  w.wipe(1);
  // It takes the cluster's id, and no word of its own arrives.
  w.lose = [](std::size_t from, std::size_t, const wire::peer_message& m) {
    return from == 1 && holds_alternative<wire::join_request>(m);
  };
  w.restart(1);
  w.run(3s);
  REQUIRE(w.cluster(1) == w.cluster(0));
  w.wipe(0);
  w.configure(0, {w.address_of(0), w.address_of(1)}, false);
  w.restart(0);
  w.lose = nullptr;
  REQUIRE(w.run_until([&] { return w.end_of(1).has_value(); }, 10s));
  CHECK_THAT(w.end_of(1)->reason, ContainsSubstring("no longer exists") && ContainsSubstring("restart this node"));
  w.configure(1, {w.address_of(0), w.address_of(1)}, false);
  w.restart(1);
  CHECK(w.run_until([&] { return w.active(0) && w.active(1); }, 60s));
  CHECK(w.cluster(0) == w.cluster(1));
}
