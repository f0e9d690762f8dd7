// Data below the base level: when a leader forces the rise, and when a node exits because it was upgraded too early.
#include "services/journals/protocol.hpp"
#include "unit/engine/expect.hpp"

namespace {

using namespace coterie;
using namespace coterie::test;
using namespace std::chrono_literals;
using Catch::Matchers::ContainsSubstring;

constexpr feature_level old_level = base_level - 1;

/// A stopped cluster of a release before the previous one. Each node that a test restarts runs this version.
struct stopped_cluster : nodes {
  explicit stopped_cluster(std::size_t n, engine::options o = {}) : nodes(n, std::move(o)) {
    replace_disks(old_level, now().wall);
  }

  feature_level level_at(std::size_t i) const { return (*this)[i].look().machine->globals().level; }
  void store_hold(std::size_t i) { disk(i).write(disk::batch{engine::mark_level_held(true)}, true); }
  void start(std::initializer_list<std::size_t> all) {
    for (const auto i : all) exchange(i, newest_level);
  }
  bool exits(std::size_t i) {
    return run_until([&] { return end_of(i).has_value(); });
  }
  /// Greets node `to` as the founder `from` would with an older release.
  engine::stream_id knock(std::size_t from, std::size_t to, const std::string& version = "1.3.0") {
    const auto opened = connect(to, address_of(from));
    auto h = *heard<swim::hello>(opened);
    h.id = old_id(from);
    h.name = name(from);
    h.advertise = address_of(from);
    h.version = version;
    h.protocol_max = old_level;
    h.placeless = false;
    hear(opened, {h.cluster_known, h});
    return opened;
  }
};

engine::options of_previous_release() {
  engine::options o;
  o.version = previous_release;
  o.level = base_level;
  return o;
}

}  // namespace

TEST_CASE("base level: a cluster whose nodes are all upgraded together rises at once") {
  stopped_cluster w(GENERATE(1U, 2U, 3U));
  for (std::size_t i = 0; i < w.size(); ++i) w.restart(i);
  REQUIRE(w.run_until([&] { return w.active(0); }, 4s));
  CHECK(w.level_at(0) == newest_level);
}

TEST_CASE("base level: an upgrade of all nodes overrides a hold, which then keeps the base level") {
  engine::options o;
  o.hold_level = GENERATE(false, true);
  stopped_cluster w(3, o);
  const auto holder = GENERATE(0U, 1U, 2U);
  if (!o.hold_level) w.store_hold(holder);
  w.start({0, 1, 2});
  REQUIRE(w.run_until_active());
  w.run(10s);
  CHECK(w.level_at(0) == base_level);
  for (std::size_t i = 0; i < w.size(); ++i)
    if (o.hold_level || i == holder) expect<wire::done>(w.ask(i, wire::hold_level{false}));
  CHECK(w.run_until([&] { return w.level_at(0) == newest_level; }));
}

TEST_CASE("base level: the leader waits for a silent member, serves nothing meanwhile, and then rises without it") {
  stopped_cluster w(2);
  w.start({0});
  const auto last = w[0].look().machine->digest();
  const auto read = w.call(0, wire::wait_visible{}, 4s);
  w.run(4'500ms);
  REQUIRE(w.answers(read).over);
  CHECK(refusal(w.take_answer(read)) == errc::timeout);
  CHECK(w[0].look().raft->leader() == w.id(0));
  CHECK(w[0].look().machine->digest() == last);
  CHECK_FALSE(expect<wire::status_info>(w.ask(0, wire::get_status{})).ready);
  REQUIRE(w.run_until([&] { return w.active(0); }));
  CHECK(w.level_at(0) == base_level);
  w.start({1});
  REQUIRE(w.run_until_active());
  CHECK(w.run_until([&] { return w.level_at(1) == newest_level; }));
}

TEST_CASE("base level: a node that an old member greets exits, names it, and sends it no refusal") {
  stopped_cluster w(GENERATE(2U, 3U));
  const auto upgraded = GENERATE(0U, 1U), old = 1 - upgraded;
  const bool is_held = GENERATE(false, true);
  w.start({upgraded});
  w.run(4s);
  const auto stream = w.knock(old, upgraded, is_held ? previous_release : "1.3.0");
  REQUIRE(w.exits(upgraded));
  CHECK(w.end_of(upgraded)->how == engine::node_end::failed);
  CHECK_THAT(w.end_of(upgraded)->reason,
             ContainsSubstring(w.name(old) + (is_held ? " holds the feature level" : " runs version 1.3.0")));
  CHECK_FALSE(w.heard<wire::join_answer>(stream));
  CHECK(w.level_at(upgraded) == old_level);
}

TEST_CASE("base level: a node exits at once if most voters are old") {
  stopped_cluster w(3);
  w.start({0});
  w.knock(1, 0);
  w.knock(2, 0);
  CHECK(w.run_until([&] { return w.end_of(0).has_value(); }, 1s));
}

TEST_CASE("base level: an old member that is upgraded a moment later stops nobody") {
  stopped_cluster w(3);
  w.start({0});
  w.knock(1, 0);
  w.run(1s);
  w.start({1, 2});
  CHECK(w.run_until_active());
}

TEST_CASE("base level: beside a running older release, a node exits instead of overriding its own hold") {
  auto o = of_previous_release();
  o.hold_level = GENERATE(false, true);
  stopped_cluster w(2, o);
  if (!o.hold_level) w.store_hold(0);
  w.start({0});
  w.restart(1);
  REQUIRE(w.exits(0));
  CHECK_THAT(w.end_of(0)->reason, ContainsSubstring("a holds the feature level"));
  CHECK(w.level_at(0) == old_level);
}

TEST_CASE("base level: a node exits instead of overriding a hold that shows only in an older member's gossip") {
  stopped_cluster w(2, of_previous_release());
  w.store_hold(1);
  w.start({0});
  w.restart(1);
  REQUIRE(w.exits(0));
  CHECK_THAT(w.end_of(0)->reason, ContainsSubstring("(b holds the feature level)"));
  CHECK(w.level_at(0) == old_level);
}

TEST_CASE("base level: without a quorum, a node does not conclude from its own state that it must exit") {
  stopped_cluster w(5, of_previous_release());
  w.start({0});
  w.restart(1);
  w.run(10s);
  REQUIRE(w[0].look().members->lives(w.old_id(1)));
  CHECK_FALSE(w.end_of(0));
}

TEST_CASE("base level: a member that missed the rise stops no node, even one that is itself behind") {
  stopped_cluster w(5);
  w.start({0, 1, 2});
  REQUIRE(w.run_until([&] { return w.active(0); }));
  CHECK_THAT(w.heard<wire::join_answer>(w.knock(4, 0)).value().reason, ContainsSubstring("too old for this cluster"));

  if (GENERATE(false, true)) w.wipe(3);
  // The node cannot catch up for longer than it would take to exit.
  w.lose = [](std::size_t, std::size_t to, const wire::peer_message& m) {
    const auto* r = get_if<raft::message>(&m);
    const auto* append = r != nullptr ? std::get_if<raft::append_request>(&r->body) : nullptr;
    return to == 3 && (holds_alternative<wire::fetched>(m) || (append != nullptr && !append->entries.empty()));
  };
  w.start({3});
  REQUIRE(w.run_until([&] { return w[3].look().machine != nullptr; }));
  w.knock(4, 3);
  w.run(10s);
  REQUIRE(w.level_at(3) < base_level);
  REQUIRE_FALSE(w.end_of(3));
  w.lose = {};
  CHECK(w.run_until([&] { return w.active(3); }, 120s));
  CHECK_FALSE(w.end_of(0));
}

TEST_CASE("base level: a new cluster that is founded with the previous release starts at its level") {
  nodes w(3, of_previous_release());
  w.exchange(GENERATE(0U, 2U), newest_level);
  REQUIRE(w.run_until_active());
  w.run(10s);
  for (std::size_t i = 0; i < 3; ++i) CHECK((!w.end_of(i) && w[i].look().machine->globals().level == base_level));
}

TEST_CASE("base level: a gossip-only node ignores an old peer, and keeps running") {
  engine::options o;
  o.gossip_only = true;
  stopped_cluster w(3, o);
  w.wipe(0);
  w.start({0});
  const auto stream = w.knock(1, 0);
  w.knock(2, 0);
  w.knock(1, 0);
  w.run(10s);
  CHECK(w.logged(0, "b runs version 1.3.0") == 1);
  CHECK((w.at(stream).closed && !w.heard<wire::join_answer>(stream)));
  CHECK(w[0].look().members->find(w.old_id(1)) == nullptr);
  CHECK_FALSE(w.end_of(0));
}
