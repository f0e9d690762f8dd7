// What each option of a cache does (cache_settings in coterie/caches.hpp), on one node.
#include <atomic>
#include <functional>
#include <stdexcept>
#include <string>
#include <vector>

#include "catch.hpp"
#include "unit/api/nodes.hpp"

using namespace coterie;
using namespace coterie::test;

namespace {

cache_manager& here() {
  static one_node w;
  return w.n.caches();
}

/// A type that no serializer knows.
struct place {
  int x = 0, y = 0;
  friend bool operator==(const place&, const place&) = default;
};
static_assert(!serializer_for<default_serializer<place>, place>);
template <class K>
concept has_cache = requires {
  here().get<K, int>("", [](const K&) { return 1; });
};
static_assert(has_cache<std::string> && !has_cache<place>);

}  // namespace

template <>
struct std::hash<place> {
  std::size_t operator()(const place& p) const { return static_cast<std::size_t>(p.x); }
};

TEST_CASE("a value that is due is given as it is while a thread of the node loads it again") {
  static std::atomic<int> loads = 0;  // A refresh can outlive the case.
  static std::atomic<bool> may_load = true;
  auto c =
      here().get<std::string, std::string>("refreshed",
                                           [&](const std::string& k) {
                                             may_load.wait(false);
                                             return k + std::to_string(++loads);
                                           },
                                           {.max_entries = 10, .max_staleness = patience, .refresh_after_write = 1ms});
  CHECK(*c.get("a") == "a1");
  may_load = false;
  CHECK(eventually([&] { return *c.get("a") == "a1" && c.stats().loads == 2; }));
  CHECK(*c.get("a") == "a1");
  may_load = true;
  may_load.notify_all();
  CHECK(eventually([&] { return *c.get("a") != "a1"; }));
}

TEST_CASE("a cache whose refreshes hang does not stop those of another cache") {
  static std::atomic<int> hanging = 0, rate = 0;  // A refresh can outlive the case.
  static std::atomic<bool> may_load = false;
  const cache_settings refreshed{.max_entries = 100, .local = true, .refresh_after_write = 0ms};
  const auto hang = [](const int& k) {
    ++hanging;
    may_load.wait(false);
    return k;
  };
  auto stuck = here().get<int, int>("stuck", hang, refreshed);
  auto healthy = here().get<int, int>(
      "healthy", [](const int&) { return ++rate; }, refreshed);
  for (int k = 0; k < 20; ++k) {
    stuck.put(k, k);
    stuck.get(k);
  }
  CHECK(eventually([] { return hanging.load(); }, 5));
  CHECK(eventually([&] { return *healthy.get(0); }, at_least(3)));
  CHECK(hanging == 5);
  may_load = true;
  may_load.notify_all();
  CHECK(eventually([] { return hanging.load(); }, 20));
}

TEST_CASE("a single value is refreshed, too") {
  static std::atomic<int> loads = 0;
  auto r = here().reference<int>("one", [&] { return ++loads; }, {.refresh_after_write = 1ms});
  CHECK(eventually([&] { return *r.get(); }, at_least(3)));
  CHECK(eventually([&] { return r.visit(std::identity()); }, at_least(loads + 3)));
}

TEST_CASE("all values of a cache are no heavier than its limit") {
  const auto load = [](const int& k) { return std::string(static_cast<std::size_t>(k), 'x'); };
  const auto weigh = [](const int& k, const std::string& v) { return static_cast<std::uint64_t>(k > 0) + v.size(); };
  auto c = here().get<int, std::string>("weighed", load, {.max_staleness = patience, .max_weight = 50}, weigh);
  for (int i = 0; i < 200; ++i) c.get(i % 20);
  std::uint64_t all = 0;
  for (const int k : c.keys()) all += weigh(k, *c.get(k));
  CHECK(all <= 50);
  CHECK(all > 20);
  CHECK(c.stats().evictions > 0);
  const auto refused = [&](cache_settings s, bool weighs) {
    return code_of([&] {
      here().get<int, std::string>("refused", load, s,
                                   weighs ? weigh : std::function<std::uint64_t(const int&, const std::string&)>());
    });
  };
  CHECK(refused({.max_weight = 50}, false) == errc::bad_argument);
  CHECK(refused({.max_entries = 5, .max_weight = 50}, true) == errc::bad_argument);
}

TEST_CASE("what is missing of several keys is loaded at once") {
  auto c = here().get<std::string, int>("several", [](const std::string& k) { return std::stoi(k); },
                                        {.max_entries = 10, .max_staleness = patience});
  c.put("2", 22);
  std::vector<std::vector<std::string>> asked;
  const auto load = [&](const std::vector<std::string>& absent) {
    asked.push_back(absent);
    std::vector<int> r;
    for (const auto& k : absent) r.push_back(std::stoi(k));
    return r;
  };
  for (int i = 0; i < 2; ++i) {
    std::vector<int> got;
    for (const auto& v : c.get_all({"1", "2", "3"}, load)) got.push_back(*v);
    CHECK(got == std::vector{1, 22, 3});
  }
  CHECK(asked == std::vector<std::vector<std::string>>{{"1", "3"}});
  CHECK(code_of([&] { c.get_all({"4", "5"}, [](const auto&) { return std::vector{4}; }); }) == errc::bad_argument);
  CHECK_FALSE(c.contains("4"));
}

TEST_CASE("a local cache needs no serializer, and knows keys of one hash apart") {
  int loads = 0;
  auto c = here().local<place, std::string>("places",
                                            [&](const place& p) {
                                              ++loads;
                                              return std::to_string(p.x) + "," + std::to_string(p.y);
                                            },
                                            {.max_entries = 10});
  const place a{1, 1}, b{1, 2}, far{2, 1};
  for (int i = 0; i < 2; ++i) {
    CHECK(*c.get(a) == "1,1");
    CHECK(*c.get(far) == "2,1");
  }
  CHECK(loads == 2);
  CHECK_FALSE(c.contains(b));
  CHECK(*c.get(b) == "1,2");
  CHECK(*c.get(a) == "1,1");
  CHECK(c.visit(b, std::identity()) == "1,2");
  for (int i = 0; i < 2; ++i) CHECK(c.visit(a, std::identity()) == "1,1");
  CHECK(loads == 6);
  CHECK(c.keys().size() == 2);
  CHECK(c.remove(a));
  CHECK_FALSE(c.remove(a));
  c.put(b, "x");
  CHECK(*c.peek(b) == "x");
  c.remove_all();
  CHECK(c.keys().empty());
  CHECK(c.stats().invalidations_out == 0);
}

TEST_CASE("a visit loads and counts as a get does, and gives what its function gives") {
  auto c = here().get<std::string, std::string>(
      "visits", [](const std::string& k) { return k.empty() ? throw std::range_error("none") : k + "!"; },
      {.max_entries = 10, .max_staleness = patience});
  static_assert(std::same_as<decltype(c.visit("a", std::identity())), std::string>);
  for (int i = 0; i < 3; ++i)
    CHECK(*c.visit("a", [](const auto& v) { return std::make_unique<std::string>(v); }) == "a!");
  CHECK(c.stats().loads == 1);
  CHECK(c.stats().misses == 1);
  CHECK(c.stats().hits == 2);
  CHECK_THROWS_AS(c.visit("", [](const auto&) { FAIL("there is no value"); }), std::range_error);
  const auto counted = c.peek("a");
  CHECK(c.visit("a", [&](const auto& v) { return &v == counted.get() ? counted.use_count() : 0; }) == 2);
}

TEST_CASE("the function of a visit may do anything with caches, to any depth, and throw") {
  const auto token = std::make_shared<int>();
  using value = std::pair<int, std::shared_ptr<int>>;
  const auto load = [&](int k) { return value(k, token); };
  auto c = here().get<int, value>("nested", load, {.max_entries = 10, .max_staleness = patience}),
       other = here().get<int, value>("beside", load, {.max_entries = 10, .max_staleness = patience});
  const std::function<void(int)> descend = [&](int depth) {
    if (depth == 100) throw std::range_error("deep enough");
    c.put(0, {depth, token});
    c.visit(0, [&](const value& v) {
      if (depth % 3 == 0) c.remove(0);
      if (depth % 5 == 0) c.remove_all();
      other.get(1);
      other.visit(1, [&](const value&) { here().flush_all(); });
      CHECK_THROWS_AS(descend(depth + 1), std::range_error);
      CHECK(token.use_count() == depth + 2);
      CHECK(v.first == depth);
      throw std::range_error("passed on");
    });
  };
  CHECK_THROWS_AS(descend(0), std::range_error);
  CHECK(token.use_count() == 1);
}

TEST_CASE("flushing and counting can be turned off") {
  const auto load = [](const int& k) { return k; };
  auto stays = here().get<int, int>("stays", load, {.max_entries = 10, .max_staleness = patience, .flushable = false}),
       goes = here().get<int, int>("goes", load, {.max_entries = 10, .max_staleness = patience, .statistics = false});
  stays.get(1);
  goes.get(1);
  here().flush_all();
  CHECK(stays.contains(1));
  CHECK_FALSE(goes.contains(1));
  CHECK(stays.stats().misses == 1);
  CHECK(goes.stats().misses == 0);
}

TEST_CASE("a cache without a capacity keeps 10,000 entries that have no expiry, and logs its first eviction") {
  mailbox<std::string> lines;
  one_node w({.log = [&](const std::string& line) {
    if (line.find("default capacity") != std::string::npos) lines.put(line);
  }});
  constexpr std::size_t asked = 10'100;
  const auto kept = [&](const char* name, cache_settings s,
                        std::function<entry_options(const int&, const int&)> f = {}) {
    s.serve_unverified = true;
    auto c = w.n.caches().get<int, int>(
        name, [](const int& k) { return k; }, s, {}, std::move(f));
    for (std::size_t k = 0; k < asked; ++k) c.get(static_cast<int>(k));
    return c.keys().size();
  };
  CHECK(kept("unbounded", {.max_entries = cache_settings::unbounded}) == asked);
  CHECK(kept("expiring", {.expire_after_write = 1h}) == asked);
  CHECK(kept("limited", {.max_entries = 10'000}) == 10'000);
  CHECK(kept("plain", {}) == 10'000);
  CHECK(kept("mixed", {}, [](int k, int) { return k < 40 ? entry_options{1h} : entry_options{}; }) == 10'040);
  CHECK(kept("own", {.local = true}) == 10'000);
  for (const auto* name : {"'plain'", "'mixed'", "'own'"}) CHECK(lines.take().find(name) != std::string::npos);
}
