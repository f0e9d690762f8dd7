// A value that all nodes share (coterie/config.hpp), in clusters of 1, 3 and 5.
#include <chrono>
#include <map>
#include <string>
#include <vector>

#include "catch.hpp"
#include "unit/api/nodes.hpp"

using namespace coterie;
using namespace coterie::test;

namespace {

using settings = std::map<std::string, std::string>;

/// Another version of the host.
struct settings_bytes : default_serializer<settings> {
  static constexpr std::uint32_t schema_version = 2;
};

}  // namespace

TEST_CASE("what is set on one node is soon had by all, and lasts") {
  const auto size = GENERATE(as<std::size_t>(), 1, 3, 5);
  INFO(size << " nodes");
  temporary_directory home;
  std::vector<node> nodes;
  const auto add = [&](const std::string& name) {
    nodes.push_back(
        start_node(name, home, nodes.empty() ? std::vector<std::string>{} : std::vector{nodes[0].address()}));
    REQUIRE(nodes.back().wait_ready(patience));
  };
  while (nodes.size() < size) add({static_cast<char>('a' + nodes.size())});
  const settings initial{{"colour", "red"}}, large{{"text", std::string(60'000, 'x')}}, last{{"colour", "blue"}};
  std::vector<config<settings>> all;
  for (auto& n : nodes) all.emplace_back(n, "shop.settings", initial);
  for (auto& c : all) CHECK(*c.get() == initial);
  for (const auto& next : {large, settings{}, last}) {
    all.back().set(next);
    CHECK(*all.back().get() == next);
    for (auto& c : all) CHECK(eventually([&] { return *c.get(); }, next));
  }
  add("new");
  CHECK(*config<settings>(nodes.back(), "shop.settings").get() == last);
  config<settings, settings_bytes> newer(nodes.back(), "shop.settings");
  CHECK(newer.get()->empty());
  newer.set({{"colour", "green"}});
  CHECK(newer.get()->at("colour") == "green");
  all.front().set(last);
  CHECK(*all.front().get() == last);
  CHECK(code_of([&] { all.front().set({{"text", std::string(70'000, 'x')}}); }) == errc::limit);
}

TEST_CASE("it is there after a restart") {
  temporary_directory home;
  for (int i = 0; i < 3; ++i) {
    const auto n = std::make_unique<node>(start_node("a", home, {}));
    REQUIRE(n->wait_ready(patience));
    config<int> c(*n, "number");
    CHECK(*c.get() == i);
    CHECK(*c.get() == i);
    c.set(100);
    c.set(i + 1);
  }
}

TEST_CASE("moving a cursor changes no config, and its journal keeps no cursor") {
  temporary_directory home;
  for (int i = 0; i < 2; ++i) {
    const auto n = std::make_unique<node>(start_node("a", home, {}));
    REQUIRE(n->wait_ready(patience));
    auto stored = n->open_journal("number");
    CHECK((stored.cursor() != 0) == (i == 1));
    config<int> c(*n, "number");
    CHECK(*c.get() == 2 * i);
    CHECK(stored.cursor() == 0);
    c.set(1);
    stored.reset();
    n->caches().flush_all();
    CHECK(*c.get() == 1);
    c.set(2);
    CHECK(eventually([&] { return stored.cursor(); }, 0u));
    c.close();
    stored.reset();
  }
}

TEST_CASE("a config finds its value behind many values of another schema") {
  one_node w;
  const settings large{{"text", std::string(60'000, 'x')}};
  // This puts the value across the end of a page.
  w.n.open_journal("settings").append(std::vector<journal_item>(970, {"2 1 1", "00"}));
  config<settings>(w.n, "settings").set(large);
  for (int i = 0; i < 2; ++i) w.n.open_journal("settings").append(std::vector<journal_item>(10'000, {"2 1 1", "00"}));
  w.n.caches().flush_all();
  CHECK(*config<settings>(w.n, "settings").get() == large);
}

TEST_CASE("close() affects neither other handles, nor copies, nor the stored value") {
  one_node w;
  config<int> first(w.n, "number"), second(w.n, "number");
  auto copy = first;
  first.set(1);
  const auto held = first.get();
  first.close();
  first.close();
  CHECK(code_of([&] { first.get(); }) == errc::closed);
  CHECK(code_of([&] { first.set(2); }) == errc::closed);
  CHECK(code_of([&] { config<std::string>(w.n, "number").get(); }) == errc::exists);
  CHECK(*second.get() == 1);
  copy.set(3);
  CHECK(*second.get() == 3);
  copy.close();
  second.close();
  CHECK(*held == 1);
  CHECK(*config<int>(w.n, "number").get() == 3);
}

TEST_CASE("flush_all() makes a config read its value again") {
  one_node w;
  config<int> number(w.n, "number");
  number.set(1);
  const auto before = number.get();
  w.n.caches().flush_all();
  CHECK(number.get() != before);
  CHECK(*number.get() == 1);
}
