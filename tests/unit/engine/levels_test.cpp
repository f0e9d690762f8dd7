// Feature levels: when a cluster takes the next one, and what happens to a version that does not know it.
#include "kernel/members/levels.hpp"

#include "services/queues/protocol.hpp"
#include "unit/engine/expect.hpp"

using namespace coterie;
using namespace coterie::test;
using namespace std::chrono_literals;

namespace {

engine::options of_level(feature_level l) {
  engine::options o;
  o.level = l;
  return o;
}

feature_level level_at(const nodes& w, std::size_t i) { return w[i].look().machine->globals().level; }
bool all_have(const nodes& w, feature_level l) {
  for (std::size_t i = 0; i < w.size(); ++i)
    if (level_at(w, i) != l) return false;
  return true;
}
wire::level_info told(nodes& w, std::size_t i) { return expect<wire::status_info>(w.ask(i, wire::get_status{})).level; }

machine::member_record member(std::uint64_t n, feature_level l) {
  return {.id = node_id{n, n}, .name = "n", .at = {"h", 1}, .level = l};
}

}  // namespace

TEST_CASE("levels: what changed of members comes first, and the lowest that all support is taken") {
  const auto old = member(1, 1), two = member(2, 2), three = member(3, 3);
  const auto raised = [](const std::vector<machine::command_body>& all) -> std::optional<feature_level> {
    if (all.size() != 1 || !holds_alternative<machine::raise_level>(all[0])) return std::nullopt;
    return get<machine::raise_level>(all[0]).level;
  };
  CHECK(engine::next_level(1, {}).empty());
  CHECK(engine::next_level(1, {{&old, 1}, {&two, 2}}).empty());
  CHECK(engine::next_level(1, {{&old, std::nullopt}, {&two, 2}}).empty());
  CHECK(raised(engine::next_level(1, {{&two, std::nullopt}, {&three, 3}})) == 2);
  CHECK(raised(engine::next_level(2, {{&three, std::nullopt}, {&three, 3}})) == 3);
  CHECK(engine::next_level(2, {{&two, 2}, {&three, 3}}).empty());
  const auto changed = engine::next_level(1, {{&old, 2}, {&two, 2}});
  REQUIRE(changed.size() == 1);
  CHECK(get<machine::add_member>(changed[0]).id == old.id);
  CHECK(get<machine::add_member>(changed[0]).level == 2);
  // Back to an earlier version before it was taken.
  CHECK(get<machine::add_member>(engine::next_level(1, {{&two, 1}}).at(0)).level == 1);
}

TEST_CASE("levels: a cluster of one version takes its level by itself") {
  active_nodes w(3);
  REQUIRE(w.run_until([&] { return all_have(w, newest_level); }));
  const auto l = told(w, 0);
  CHECK(l.now == newest_level);
  CHECK(l.supported == newest_level);
  CHECK(l.waits_for.empty());
}

TEST_CASE("levels: a new single-node cluster is active as soon as it has raised its level") {
  nodes w(0);
  const auto only = w.add_alone("only");
  REQUIRE(w.run_until([&] { return w.logged(only, "the cluster now uses it") != 0; }));
  CHECK(w.run_until([&] { return w.active(only); }, 20ms));
  CHECK(level_at(w, only) == newest_level);
}

TEST_CASE("levels: one node of an earlier version keeps all at its level, also while it is away") {
  active_nodes w(3, of_level(1));
  w.exchange(0, 2);
  REQUIRE(w.run_until_active());
  w.exchange(1, 2);
  REQUIRE(w.run_until_active());
  w.run(5s);
  CHECK(all_have(w, 1));
  CHECK(told(w, 0).waits_for == std::vector<std::string>{"c"});
  w.kill(2);
  w.run(40s);
  CHECK(level_at(w, 0) == 1);
  CHECK(told(w, 1).waits_for == std::vector<std::string>{"c"});
  w.exchange(2, 2);
  REQUIRE(w.run_until([&] { return all_have(w, 2); }));
  CHECK(w[0].look().machine->digest() == w[2].look().machine->digest());
}

TEST_CASE("levels: who never returns is removed, and the others go on") {
  active_nodes w(3, of_level(1));
  w.exchange(0, 2);
  w.exchange(1, 2);
  REQUIRE(w.run_until_active());
  w.kill(2);
  REQUIRE(w.run_until([&] { return w.leader().has_value(); }));
  w.run(10s);  // until it is no longer taken for alive
  const auto removed = w.ask(0, wire::remove_node{"c"}, 60s);
  INFO(reason(removed));
  REQUIRE(is<wire::done>(removed));
  REQUIRE(w.run_until([&] { return level_at(w, 0) == 2 && level_at(w, 1) == 2; }));
}

TEST_CASE("levels: the level rises only after the last older member has completed its leave") {
  const auto size = GENERATE(2u, 3u, 4u);
  const auto older = GENERATE_COPY(0u, size - 1);
  active_nodes w(size, of_level(newest_level - 1));
  for (std::size_t i = 0; i < size; ++i)
    if (i != older) w.exchange(i, newest_level);
  REQUIRE(w.run_until_active());
  expect<wire::done>(w.ask(older, wire::leave_cluster{}, 60s));
  const auto other = size - 1 - older;
  REQUIRE(w.run_until([&] { return level_at(w, other) == newest_level && w.active(other); }));
  CHECK(w.logged(older, "newer version") == 0);
}

TEST_CASE("levels: beside an older member, newer ones announce its level, but only that member counts as blocking") {
  const auto older = static_cast<feature_level>(GENERATE(6, 7, 8));
  const auto announced = std::max<feature_level>(older, 7);
  auto released = of_level(older);
  released.version = "1.2.0";
  active_nodes w(3, released);
  w.exchange(0, newest_level);
  w.exchange(1, newest_level);
  REQUIRE(w.run_until_active());
  const auto announce = [&](feature_level level) {
    return w[0].look().members->self().protocol_max == level && w[1].look().members->self().protocol_max == level;
  };
  w.run(5s);
  CHECK(announce(announced));
  for (const std::size_t i : {0, 1}) CHECK(told(w, i).waits_for == std::vector<std::string>{"c"});

  SECTION("a hold is still seen") {
    expect<wire::done>(w.ask(1, wire::hold_level{true}));
    w.exchange(2, newest_level);
    REQUIRE(w.run_until_active());
    w.run(5s);
    CHECK(all_have(w, older));
    CHECK(told(w, 0).waits_for == std::vector<std::string>{"b"});
    expect<wire::done>(w.ask(1, wire::hold_level{false}));
  }
  SECTION("a non-voter announces its own level") {
    expect<wire::done>(w.ask(1, wire::set_tags{{{"coterie.non-voter", "true"}}, {}}));
    CHECK(w.run_until([&] { return w[1].look().members->self().protocol_max == newest_level; }));
    w.exchange(2, newest_level);
  }
  SECTION("nothing changes while it is down") {
    const auto before = w[0].look().members->self_incarnation();
    w.kill(2);
    w.run(30s);
    CHECK(w[0].look().members->self_incarnation() == before);
    w.exchange(2, newest_level);
  }
  SECTION("the last upgrade ends it") { w.exchange(2, newest_level); }
  CHECK(w.run_until([&] { return all_have(w, newest_level) && announce(newest_level); }));
}

TEST_CASE("levels: an upgraded member that is down does not block the level") {
  auto released = of_level(8);
  released.version = "1.2.0";
  active_nodes w(4, released);
  w.exchange(3, newest_level);
  REQUIRE(w.run_until_active());
  w.run(5s);
  w.kill(3);
  for (const std::size_t i : {0, 1, 2}) {
    w.run(10s);
    w.exchange(i, newest_level);
  }
  CHECK(w.run_until([&] { return w.active(0) && level_at(w, 0) == newest_level; }));
}

TEST_CASE("levels: a version that is too old is told so, and takes no part") {
  active_nodes w(3);
  REQUIRE(w.run_until([&] { return all_have(w, newest_level); }));
  w.run(3s);  // until the disk has that state
  w.exchange(2, 1);
  REQUIRE(w.run_until([&] { return w.end_of(2).has_value(); }));
  CHECK(w.end_of(2)->how == engine::node_end::failed);
  CHECK(w.end_of(2)->reason.find("newer version") != std::string::npos);
  // One that knows nothing yet is told by the others.
  w.wipe(2);
  w.exchange(2, 1);
  REQUIRE(w.run_until([&] { return w.end_of(2).has_value(); }));
  CHECK(w.end_of(2)->how == engine::node_end::failed);
  CHECK(w.end_of(2)->reason.find("too old for this cluster") != std::string::npos);
  w.exchange(2, newest_level);
  REQUIRE(w.run_until([&] { return w.active(2); }, 120s));
}

TEST_CASE("levels: an operator keeps a cluster at its level by one node, until that is told otherwise") {
  active_nodes w(3, of_level(1));
  w.exchange(1, 2);
  REQUIRE(w.run_until_active());
  REQUIRE(is<wire::done>(w.ask(1, wire::hold_level{true})));
  w.exchange(0, 2);
  w.exchange(2, 2);
  w.exchange(1, 2);
  REQUIRE(w.run_until_active());
  w.run(10s);
  CHECK(all_have(w, 1));
  CHECK(told(w, 0).waits_for == std::vector<std::string>{"b"});
  REQUIRE(is<wire::done>(w.ask(1, wire::hold_level{false})));
  REQUIRE(w.run_until([&] { return all_have(w, 2); }));
}

TEST_CASE("levels: a queue with a hyphen in its name works once the last node is upgraded") {
  active_nodes w(3, of_level(level_with::queues));
  for (const std::size_t i : {0, 1}) {
    w.exchange(i, level_with::queue_hyphens);
    REQUIRE(w.run_until_active());
  }
  const auto worker = w.call(1, wire::work_queue{"send-mail", 1});
  const wire::add_entries add{"send-mail", {machine::queue_item{"t", "m"}}};
  const auto refused = w.ask(0, add, 60s);
  CHECK(refusal(refused) == errc::unavailable);
  CHECK(reason(refused).find("upgrade c") != std::string::npos);

  w.exchange(2, level_with::queue_hyphens);
  REQUIRE(w.run_until_active());
  REQUIRE(w.run_until([&] { return all_have(w, level_with::queue_hyphens); }));
  CHECK(expect<wire::appended>(w.ask(0, add)).ids.size() == 1);
  CHECK(w.run_until([&] {
    for (const auto& response : w.answers(worker).list)
      if (holds_alternative<wire::entry_given>(response)) return true;
    return false;
  }));
}
