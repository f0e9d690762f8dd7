// What nodes should have in common: who differs is named, and where it is wanted does not become active.
#include "kernel/members/plugins.hpp"

#include <algorithm>
#include <set>

#include "unit/engine/expect.hpp"

using namespace coterie;
using namespace coterie::test;
using namespace std::chrono_literals;
using Catch::Matchers::ContainsSubstring;
using wire::plugin_map;

namespace {

const plugin_map old_ones{{"mail", "1.0"}, {"search", "1.0"}}, new_ones{{"index", "3"}, {"search", "2.0"}};

engine::options with(plugin_map c, bool refuse = false) {
  engine::options o;
  o.plugins = std::move(c);
  o.refuse_on_plugin_mismatch = refuse;
  return o;
}

struct world : nodes {
  using nodes::nodes;
  wire::status_info status(std::size_t i) { return expect<wire::status_info>(ask(i, wire::get_status{})); }
  /// But the one that all nodes beyond loopback have.
  std::string warnings(std::size_t i) {
    std::string all;
    for (const auto& w : status(i).warnings)
      if (w.find("encryption") == w.npos) all += w + "\n";
    return all;
  }
  bool is_active(std::size_t i) { return status(i).state == wire::node_phase::active; }
  std::vector<wire::event_out> events(std::size_t i, std::string_view kind) {
    std::vector<wire::event_out> r;
    for (const auto& a : answers(call(i, wire::follow_events{0, false})).list)
      if (const auto* e = get_if<wire::event_out>(&a); e && e->kind.starts_with(kind)) r.push_back(*e);
    return r;
  }
  bool sees_alive(std::size_t i, std::size_t other) {
    const auto all = expect<wire::member_list>(ask(i, wire::get_members{})).members;
    return std::ranges::any_of(
        all, [&](const auto& m) { return m.name == name(other) && m.state == wire::member_standing::alive; });
  }
  /// Nodes that are active, by the log as this node has it.
  std::set<std::size_t> active_by_log(std::size_t i) const {
    std::set<std::size_t> r;
    const auto* m = (*this)[i].look().machine;
    if (m == nullptr) return r;
    for (const auto& [epoch, s] : m->sessions())
      for (std::size_t n = 0; n < size(); ++n)
        if (s.active && s.node == id(n)) r.insert(n);
    return r;
  }
};

}  // namespace

TEST_CASE("the difference of two sets is told in a few words") {
  CHECK(engine::differences(old_ones, old_ones).empty());
  CHECK(engine::differences(old_ones, new_ones) == "index 3 (here none), search 2.0 (here 1.0), no mail (here 1.0)");
  plugin_map many;
  for (int i = 0; i < 9; ++i) many["p" + std::to_string(i)] = "1";
  CHECK(engine::differences({}, many) == "p0 1 (here none), p1 1 (here none), p2 1 (here none) and 6 more");
  CHECK(engine::digest_of({{"a", "bc"}}) != engine::digest_of({{"ab", "c"}}));
  CHECK(engine::digest_of({}) != engine::digest_of({{"a", ""}}));
}

TEST_CASE("what a node can't start with is named") {
  CHECK(engine::check_plugins(old_ones));
  CHECK(engine::check_plugins({{"", "1"}}).error().code == errc::bad_name);
  const auto version = engine::check_plugins({{"search", std::string(256, '1')}});
  CHECK(version.error().code == errc::bad_name);
  CHECK_THAT(version.error().message, ContainsSubstring("search"));
  plugin_map many;
  for (int i = 0; i < 1'000; ++i) many["p" + std::to_string(i)] = "1";
  CHECK(engine::check_plugins(many));
  many["one more"] = "1";
  CHECK(engine::check_plugins(many).error().code == errc::limit);
}

TEST_CASE("a node that comes back with other plugins is one event, and a warning until they are equal") {
  world w(3, with(old_ones));
  REQUIRE(w.run_until_active());
  w.run(3s);
  for (std::size_t i = 0; i < 3; ++i) {
    CHECK(w.events(i, "components").empty());
    CHECK(w.warnings(i).empty());
  }
  w.equip(2, new_ones);
  REQUIRE(w.run_until([&] { return w.sees_alive(0, 2) && w.sees_alive(1, 2); }));
  w.run(2s);
  for (const std::size_t i : {0, 1}) {
    const auto told = w.events(i, "components");
    REQUIRE(told.size() == 1);
    CHECK(told[0].kind == "components.differ");
    CHECK(told[0].fields.at("node") == "c");
    CHECK(told[0].fields.at("differences") == "index 3 (here none), search 2.0 (here 1.0), no mail (here 1.0)");
    CHECK_THAT(w.warnings(i), ContainsSubstring("plugins differ on c: index 3 (here none)"));
    CHECK(w.status(i).counters.at("setup.other_components") == 1);
  }
  CHECK_THAT(w.warnings(2), ContainsSubstring("on a, b: mail 1.0 (here none)"));
  const auto all = expect<wire::plugins_info>(w.ask(0, wire::get_plugins{}));
  REQUIRE(all.sets.size() == 2);
  CHECK(all.sets[0].nodes == std::vector<std::string>{"a", "b"});
  CHECK(all.sets[1].plugins == new_ones);

  w.equip(2, old_ones);
  REQUIRE(w.run_until([&] { return w.sees_alive(0, 2); }));
  w.run(2s);
  CHECK(w.warnings(0).empty());
  CHECK(w.status(0).counters.at("setup.other_components") == 0);
  CHECK(w.events(0, "components.differ").size() == 1);
}

TEST_CASE("who has no plugins says so when somebody has some, and nobody speaks of none") {
  world w(3);
  REQUIRE(w.run_until_active());
  CHECK(expect<wire::plugins_info>(w.ask(0, wire::get_plugins{})).silent == std::vector<std::string>{"b", "c"});
  w.equip(1, old_ones);
  REQUIRE(w.run_until([&] { return w.sees_alive(0, 1); }));
  w.run(2s);
  CHECK(w.events(0, "components.differ").size() == 1);
  CHECK_THAT(w.warnings(1), ContainsSubstring("on a, c: no mail (here 1.0)"));
  CHECK(expect<wire::plugins_info>(w.ask(0, wire::get_plugins{})).silent.empty());
}

TEST_CASE("a difference is told even when nobody says which it is") {
  world w(2, with(old_ones));
  REQUIRE(w.run_until_active());
  w.lose = [](std::size_t, std::size_t, const wire::peer_message& m) {
    return holds_alternative<wire::plugins_report>(m);
  };
  w.equip(1, new_ones);
  REQUIRE(w.run_until([&] { return w.events(0, "components.differ").size() == 1; }, 5s));
  CHECK_THAT(w.warnings(0), ContainsSubstring("on b: 2 plugins (here 2), names not received yet"));
  w.lose = nullptr;
  w.run(1s);
  CHECK_THAT(w.warnings(0), ContainsSubstring("on b: index 3"));
  CHECK(w.events(0, "components.differ").size() == 1);
}

TEST_CASE("data of gossip that make no sense are counted, and nothing comes of them") {
  world w(2, with(old_ones));
  REQUIRE(w.run_until_active());
  rng random(7);
  std::vector<wire::peer_message> all;
  for (std::uint64_t i = 0; i < 200; ++i) {
    bytes b(random.below(60));
    for (auto& x : b) x = static_cast<std::byte>(random.next());
    swim::push_pull p;
    p.answer = true;
    p.from = w.id(1);
    p.user.push_back({w.id(1), boot_epoch(1), "setup", 100 + i, std::move(b)});
    all.emplace_back(std::move(p));
  }
  w.say(1, 0, std::move(all));
  w.run(2s);
  CHECK(w.counted(0, "setup.bad_datum") > 50);
  CHECK(w.is_active(0));
  CHECK(expect<wire::plugins_info>(w.ask(0, wire::get_plugins{})).sets.size() <= 2);
}

// ---- nodes that are not to be active beside others -----------------------------------------------------------------

TEST_CASE("nodes that refuse other plugins are active when all have the same") {
  const std::size_t n = GENERATE(1u, 3u, 5u);
  world w(n, with(old_ones, true));
  CHECK(w.run_until([&] {
    for (std::size_t i = 0; i < n; ++i)
      if (!w.is_active(i)) return false;
    return true;
  }));
}

TEST_CASE("a node with other plugins stays passive, says why, and goes on when nobody is in its way") {
  world w(3, with(old_ones, true));
  REQUIRE(w.run_until([&] { return w.active_by_log(0).size() == 3; }));
  w.equip(2, new_ones);
  REQUIRE(w.run_until([&] { return w.sees_alive(0, 2) && w.active_by_log(0).size() == 2; }));
  w.run(10s);
  CHECK(w.status(2).state == wire::node_phase::passive);
  CHECK_THAT(w.warnings(2),
             ContainsSubstring("stays passive") && ContainsSubstring("is active with mail 1.0 (here none)"));
  CHECK(w.logged(2, "stays passive") == 1);
  const auto refused = w.ask(2, wire::activate_node{});
  CHECK(refusal(refused) == errc::unavailable);
  CHECK_THAT(reason(refused), ContainsSubstring("its plugins differ from those of an active node"));

  SECTION("the others are upgraded, too") {
    w.equip(1, new_ones);
    w.run(8s);
    CHECK(w.active_by_log(0) == std::set<std::size_t>{0});
    w.equip(0, new_ones);
    CHECK(w.run_until([&] { return w.is_active(0) && w.is_active(1) && w.is_active(2); }));
  }
  SECTION("the others are passivated") {
    for (const std::size_t i : {0, 1}) CHECK(is<wire::done>(w.ask(i, wire::passivate_node{})));
    CHECK(w.run_until([&] { return w.is_active(2); }, 5s));
    CHECK(refusal(w.ask(0, wire::activate_node{})) == errc::unavailable);
    CHECK(w.status(0).state == wire::node_phase::passive);
  }
  SECTION("somebody wants it passive") {
    CHECK(is<wire::done>(w.ask(2, wire::passivate_node{})));
    for (const std::size_t i : {0, 1}) CHECK(is<wire::done>(w.ask(i, wire::passivate_node{})));
    w.run(5s);
    CHECK(w.status(2).state == wire::node_phase::passive);
  }
}

TEST_CASE("a refusal to activate waits for the names of the plugins, but not for long") {
  world w(3, with(old_ones, true));
  REQUIRE(w.run_until([&] { return w.active_by_log(0).size() == 3; }));
  w.lose = [](std::size_t, std::size_t to, const wire::peer_message& m) {
    return to == 2 && holds_alternative<wire::plugins_report>(m);
  };
  w.equip(2, new_ones);
  REQUIRE(w.run_until([&] { return w.warnings(2).find("names not received yet") != std::string::npos; }));
  REQUIRE(w.run_until([&] { return w[2].look().session != session_epoch(); }));
  const auto call = w.call(2, wire::activate_node{});
  const bool told = GENERATE(true, false);
  if (told) w.lose = nullptr;
  REQUIRE(w.run_until([&] { return w.answers(call).over; }, 2s));
  CHECK_THAT(reason(w.take_answer(call)), ContainsSubstring(told ? "mail 1.0 (here none)" : "names not received yet"));
}

TEST_CASE("of two halves that differ one is active, and the other one when that is gone") {
  world w(5, with(old_ones, true));
  REQUIRE(w.run_until([&] { return w.active_by_log(0).size() == 5; }));
  for (int round = 0; round < 6; ++round) {
    for (std::size_t i = 0; i < 5; ++i) w.kill(i);
    w.run(7s);  // no session is left
    for (std::size_t i = 0; i < 5; ++i)
      w.equip(i, (i + static_cast<std::size_t>(round)) % 2 == 0 ? old_ones : new_ones);
    std::set<std::size_t> gone;
    const auto half = [&] {
      std::set<std::size_t> r;
      for (std::size_t i = 0; i < 5; ++i)
        if (!gone.contains(i) && w.is_active(i)) r.insert(i);
      return r;
    };
    // At no time is an active node seen beside one of the other half.
    std::set<std::size_t> seen;
    REQUIRE(w.run_until([&] {
      seen = half();
      std::set<std::size_t> parity;
      for (const auto i : seen) parity.insert(i % 2);
      CHECK(parity.size() < 2);
      return seen.size() >= 2;
    }));
    w.run(3s);
    seen = half();
    REQUIRE(seen.size() >= 2);
    const auto first = *seen.begin() % 2;
    if (seen.size() == 3) continue;  // the other two could not go on without a majority
    gone = seen;
    for (const auto i : gone) w.kill(i);
    REQUIRE(w.run_until([&] { return half().size() == 3; }));
    CHECK(*half().begin() % 2 != first);
  }
}

TEST_CASE("two nodes that differ and are activated at the same time do not both become active") {
  auto o = with(old_ones, true);
  o.start_passive = true;
  world w(3, o);
  REQUIRE(w.run_until([&] { return w.leader() && w.active(0) && w.active(1) && w.active(2); }));
  w.equip(1, new_ones);
  REQUIRE(w.run_until([&] { return w.leader() && w.active(1) && w.sees_alive(2, 1); }));
  w.run(3s);
  for (std::size_t i = 0; i < 3; ++i) w.hold_disk(i);  // both are asked before either is in the log
  const auto one = w.call(1, wire::activate_node{}), other = w.call(2, wire::activate_node{});
  w.run(100ms);
  REQUIRE((!w.answers(one).over && !w.answers(other).over));
  for (std::size_t i = 0; i < 3; ++i) w.release_disk(i);
  REQUIRE(w.run_until([&] { return w.answers(one).over && w.answers(other).over; }));
  w.run(1s);
  CHECK(is<wire::done>(w.answers(one).list.back()) + is<wire::done>(w.answers(other).list.back()) < 2);
  CHECK(w.active_by_log(0).size() < 2);
  if (w.active_by_log(0).empty()) CHECK(is<wire::done>(w.ask(1, wire::activate_node{})));
}

TEST_CASE("a node that lost its session comes back to what became active meanwhile") {
  world w(3, with(old_ones, true));
  REQUIRE(w.run_until([&] { return w.active_by_log(0).size() == 3; }));
  w.equip(2, new_ones);
  w.kill(1);
  w.equip(1, new_ones);
  REQUIRE(w.run_until([&] { return w.sees_alive(0, 2) && w.sees_alive(0, 1); }));
  w.run(6s);
  REQUIRE(w.is_active(0));
  w.cut(0);
  REQUIRE(w.run_until([&] { return w.is_active(1) && w.is_active(2); }, 60s));
  w.cut(0, false);
  REQUIRE(w.run_until([&] { return w.status(0).state == wire::node_phase::passive; }, 30s));
  w.run(2s);
  CHECK(w.active_by_log(1) == std::set<std::size_t>{1, 2});
  CHECK_THAT(w.warnings(0), ContainsSubstring("stays passive"));
}

// ---- the shared home -----------------------------------------------------------------------------------------------

TEST_CASE("nodes that see different shared homes are named, until they see the same") {
  engine::options o;
  o.shared_home = "/mnt/shop";
  world w(3, o);
  REQUIRE(w.run_until_active());
  const engine::home_mark one{1, 1}, another{2, 2};
  const auto see = [&](std::size_t i, engine::home_mark m) { w.tell(i, engine::shared_home_seen{m, {}}); };
  const auto look = [&] {
    for (std::size_t i = 0; i < 3; ++i) see(i, i == 2 ? another : one);
    w.settle();
  };
  look();
  w.run(2s);
  CHECK(w.events(0, "home").size() == 1);
  CHECK_THAT(w.warnings(0), ContainsSubstring("the shared home /mnt/shop is a different directory on c"));
  CHECK_THAT(w.warnings(2), ContainsSubstring("is a different directory on a, b"));
  CHECK(w.status(2).counters.at("setup.other_shared_home") == 2);
  see(2, one);
  w.run(2s);
  CHECK(w.warnings(0).empty());
  CHECK(w.events(0, "home.agrees").size() == 1);

  w.tell(1, engine::shared_home_seen{{}, "it can't be read"});
  w.run(1s);
  CHECK_THAT(w.warnings(1), ContainsSubstring("the shared home /mnt/shop: it can't be read"));
  w.run(2s);
  CHECK_THAT(w.warnings(0), ContainsSubstring("on b, the shared home /mnt/shop: it can't be read"));
  w.run(30s);
  CHECK_THAT(w.warnings(0), ContainsSubstring("it is not responding"));
  CHECK(w.is_active(0));
  CHECK(w.logged(0, "on a, b, c, the shared home /mnt/shop: it is not responding") == 1);
  const auto resolved = w.logged(0, "resolved after");
  look();
  w.run(3s);
  CHECK(w.logged(0, "resolved after") == resolved + 1);
}
