// Feature levels: when a cluster takes the next one, and what happens to a version that does not know it.
#include "kernel/members/levels.hpp"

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
  constexpr feature_level next = base_level + 1, later = base_level + 2;
  const auto old = member(1, base_level), newer = member(2, next), newest = member(3, later), unknown = member(4, 1);
  const auto raised = [](const std::vector<machine::command_body>& all) -> std::optional<feature_level> {
    if (all.size() != 1 || !holds_alternative<machine::raise_level>(all[0])) return std::nullopt;
    return get<machine::raise_level>(all[0]).level;
  };
  CHECK(engine::next_level(base_level, {}).empty());
  CHECK(engine::next_level(base_level, {{&old, base_level}, {&newer, next}}).empty());
  CHECK(engine::next_level(base_level, {{&old, std::nullopt}, {&newer, next}}).empty());
  CHECK(raised(engine::next_level(base_level, {{&newer, std::nullopt}, {&newest, later}})) == next);
  CHECK(raised(engine::next_level(next, {{&newest, std::nullopt}, {&newest, later}})) == later);
  CHECK(engine::next_level(next, {{&newer, next}, {&newest, later}}).empty());
  const auto changed = engine::next_level(base_level, {{&old, next}, {&newer, next}});
  REQUIRE(changed.size() == 1);
  CHECK(get<machine::add_member>(changed[0]).id == old.id);
  CHECK(get<machine::add_member>(changed[0]).level == next);
  // Back to an earlier version before it was taken.
  CHECK(get<machine::add_member>(engine::next_level(base_level, {{&newer, base_level}}).at(0)).level == base_level);
  // Below the base level, the rise comes first, and no member keeps it lower.
  CHECK(raised(engine::next_level(1, {{&unknown, next}, {&old, next}})) == next);
  CHECK(raised(engine::next_level(1, {{&unknown, std::nullopt}, {&newer, next}})) == base_level);
  CHECK(raised(engine::next_level(base_level - 1, {{&unknown, base_level - 1}, {&newer, next}})) == base_level);
}

TEST_CASE("levels: a cluster of one version has its level before its nodes are active") {
  active_nodes w(3);
  REQUIRE(all_have(w, newest_level));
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
  active_nodes w(3, of_level(base_level));
  w.exchange(0, newest_level);
  REQUIRE(w.run_until_active());
  w.exchange(1, newest_level);
  REQUIRE(w.run_until_active());
  w.run(5s);
  CHECK(all_have(w, base_level));
  CHECK(told(w, 0).waits_for == std::vector<std::string>{"c"});
  w.kill(2);
  w.run(40s);
  CHECK(level_at(w, 0) == base_level);
  CHECK(told(w, 1).waits_for == std::vector<std::string>{"c"});
  w.exchange(2, newest_level);
  REQUIRE(w.run_until([&] { return all_have(w, newest_level); }));
  CHECK(w[0].look().machine->digest() == w[2].look().machine->digest());
}

TEST_CASE("levels: who never returns is removed, and the others go on") {
  active_nodes w(3, of_level(base_level));
  w.exchange(0, newest_level);
  w.exchange(1, newest_level);
  REQUIRE(w.run_until_active());
  w.kill(2);
  REQUIRE(w.run_until([&] { return w.leader().has_value(); }));
  w.run(10s);  // until it is no longer taken for alive
  const auto removed = w.ask(0, wire::remove_node{"c"}, 60s);
  INFO(reason(removed));
  REQUIRE(is<wire::done>(removed));
  REQUIRE(w.run_until([&] { return level_at(w, 0) == newest_level && level_at(w, 1) == newest_level; }));
}

TEST_CASE("levels: the level rises only after the last older member has completed its leave") {
  const auto size = GENERATE(2u, 3u, 4u);
  const auto older = GENERATE_COPY(0u, size - 1);
  active_nodes w(size, of_level(base_level));
  for (std::size_t i = 0; i < size; ++i)
    if (i != older) w.exchange(i, newest_level);
  REQUIRE(w.run_until_active());
  expect<wire::done>(w.ask(older, wire::leave_cluster{}, 60s));
  const auto other = size - 1 - older;
  REQUIRE(w.run_until([&] { return level_at(w, other) == newest_level && w.active(other); }));
  CHECK(w.logged(older, "newer version") == 0);
}

TEST_CASE("levels: an upgraded member that is down does not block the level") {
  active_nodes w(4, of_level(base_level));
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
  w.exchange(2, base_level);
  REQUIRE(w.run_until([&] { return w.end_of(2).has_value(); }));
  CHECK(w.end_of(2)->how == engine::node_end::failed);
  CHECK(w.end_of(2)->reason.find("newer version") != std::string::npos);
  // One that knows nothing yet is told by the others.
  w.wipe(2);
  w.exchange(2, base_level);
  REQUIRE(w.run_until([&] { return w.end_of(2).has_value(); }));
  CHECK(w.end_of(2)->how == engine::node_end::failed);
  CHECK(w.end_of(2)->reason.find("too old for this cluster") != std::string::npos);
  w.exchange(2, newest_level);
  REQUIRE(w.run_until([&] { return w.active(2); }, 120s));
}

TEST_CASE("levels: a node that holds the level and restarts directly after a rise is not refused as too old") {
  active_nodes w(3);
  const auto holder = GENERATE(0U, 1U, 2U);
  REQUIRE(is<wire::done>(w.ask(holder, wire::hold_level{true})));
  w.restart(holder);
  CHECK(w.run_until_active());
}

TEST_CASE("levels: an operator keeps a cluster at its level by one node, until that is told otherwise") {
  active_nodes w(3, of_level(base_level));
  w.exchange(1, newest_level);
  REQUIRE(w.run_until_active());
  REQUIRE(is<wire::done>(w.ask(1, wire::hold_level{true})));
  w.exchange(0, newest_level);
  w.exchange(2, newest_level);
  w.exchange(1, newest_level);
  REQUIRE(w.run_until_active());
  w.run(10s);
  CHECK(all_have(w, base_level));
  CHECK(told(w, 0).waits_for == std::vector<std::string>{"b"});
  REQUIRE(is<wire::done>(w.ask(1, wire::hold_level{false})));
  REQUIRE(w.run_until([&] { return all_have(w, newest_level); }));
}

TEST_CASE("levels: the setting holds an existing cluster from the first moment, until a release") {
  auto o = of_level(base_level);
  o.hold_level = true;
  active_nodes w(GENERATE(1U, 3U), o);
  for (std::size_t i = 0; i < w.size(); ++i) w.exchange(i, newest_level);
  REQUIRE(w.run_until_active());
  w.run(10s);
  CHECK(all_have(w, base_level));
  const auto conditions = expect<wire::status_info>(w.ask(0, wire::get_status{})).conditions;
  CHECK(std::ranges::any_of(conditions, [&](const auto& c) { return c.is("level_held") && c.count == w.size(); }));
  for (std::size_t i = 0; i < w.size(); ++i) REQUIRE(is<wire::done>(w.ask(i, wire::hold_level{false})));
  CHECK(w.run_until([&] { return all_have(w, newest_level); }));
}

TEST_CASE("levels: a new cluster ignores the setting, and admits a node that has it") {
  engine::options o;
  o.hold_level = true;
  active_nodes w(GENERATE(1U, 3U), o);
  CHECK(w.run_until([&] { return all_have(w, newest_level); }, 3s));
  const auto conditions = expect<wire::status_info>(w.ask(0, wire::get_status{})).conditions;
  CHECK(std::ranges::none_of(conditions, [](const auto& c) { return c.is("level_held"); }));
  w.add("late");
  CHECK(w.run_until_active());
  w.restart(0);
  CHECK(w.run_until_active());
}
