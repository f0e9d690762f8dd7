// What caches promise (docs/services/caches.md), by nodes on loopback in clusters of 1, 3 and 5, while threads read on
// each.
#include <algorithm>
#include <array>
#include <atomic>
#include <functional>
#include <span>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "catch.hpp"
#include "unit/api/nodes.hpp"

using namespace coterie;
using namespace coterie::test;

namespace {

struct cluster {
  const std::size_t size;
  temporary_directory home;
  std::vector<node> nodes;

  explicit cluster(std::size_t nodes_wanted) : size(nodes_wanted) {
    while (nodes.size() < size) {
      add();
      REQUIRE(nodes.back().wait_ready(patience));
    }
    for (const auto& n : nodes) REQUIRE(eventually([&] { return alive(n); }, size));
  }
  void add(const node_setup& o = {}) {
    const auto seeds = nodes.empty() ? std::vector<std::string>{} : std::vector{nodes[0].address()};
    nodes.push_back(start_node({static_cast<char>('a' + nodes.size())}, home, seeds, o));
  }
  static std::size_t alive(const node& n) {
    const auto all = n.members();
    return static_cast<std::size_t>(std::ranges::count(all, member_state::alive, &member::typed_state));
  }
  static std::size_t voters(const node& n) {
    const auto all = n.members();
    return static_cast<std::size_t>(std::ranges::count(all, member_role::voter, &member::typed_role));
  }
};

}  // namespace

TEST_CASE("once an invalidation has returned, no node gives a value whose load began before it") {
  constexpr std::size_t keys = 4;
  constexpr int versions = 100;
  cluster w(GENERATE(1, 3, 5));
  INFO(w.nodes.size() << " nodes");
  std::array<std::atomic<int>, keys> stored{}, known{};  // what loads find, and what was invalidated
  std::vector<cache<int, int>> caches;
  for (auto& n : w.nodes)
    caches.push_back(n.caches().get<int, int>(
        "contract", [&](int k) { return stored[static_cast<std::size_t>(k)].load(); }, {.max_entries = keys - 1}));
  std::atomic<int> old = 0;
  std::atomic<bool> over = false;
  {
    std::vector<std::jthread> readers;
    for (auto& c : caches)
      readers.emplace_back([&, c]() mutable {
        for (std::size_t i = 0; !over; ++i) {
          const auto k = i % keys;
          const int least = known[k];
          old += *c.get(static_cast<int>(k)) < least;
          old += c.visit(static_cast<int>(k), [&](int v) { return v < least; });
          // With more readers than processors, each hop of an invalidation would wait for a time slice to end.
          if (i % 61 == 60) std::this_thread::yield();
        }
      });
    // On a busy machine, a single node could otherwise finish before its reader has started.
    for (auto& c : caches) CHECK(eventually([&] { return c.stats().hits; }, at_least(1)));
    for (int version = 1; version <= versions; ++version)
      for (std::size_t k = 0; k < keys; ++k) {
        stored[k] = version;
        caches[k % caches.size()].invalidate_and_wait(static_cast<int>(k), patience);
        known[k] = version;
      }
    over = true;
  }
  CHECK(old == 0);
  for (auto& c : caches) {
    CHECK(c.stats().hits > 0);
    CHECK(c.keys().size() < keys);
  }
}

TEST_CASE("a visit that waits holds up nobody, and keeps its value until it ends") {
  cluster w(3);
  std::vector<cache<int, std::shared_ptr<int>>> caches;
  for (auto& n : w.nodes)
    caches.push_back(n.caches().get<int, std::shared_ptr<int>>(
        "visited", [](int k) { return std::make_shared<int>(k); }, {.max_entries = 10, .serve_unverified = true}));
  const std::weak_ptr<int> value = *caches[0].get(1);
  mailbox<int> seen, go_on;
  std::jthread visitor([&] {
    caches[0].visit(1, [&](const auto& v) {
      seen.put(*v);
      go_on.take();
      seen.put(*v);
    });
  });
  CHECK(seen.take() == 1);
  caches[1].invalidate_and_wait(1, patience);
  CHECK_FALSE(caches[0].contains(1));
  caches[0].put(1, std::make_shared<int>(2));
  CHECK(caches[0].visit(1, [](const auto& v) { return *v; }) == 2);
  w.nodes[0].stop();
  CHECK(code_of([&] { caches[0].visit(1, [](const auto&) {}); }) == errc::closed);
  CHECK_FALSE(value.expired());
  go_on.put(0);
  CHECK(seen.take() == 1);
  visitor.join();
  CHECK(value.expired());
}

TEST_CASE("what one node removes, puts or resets is soon forgotten by all others, and its own is kept") {
  cluster w(GENERATE(1, 3, 5));
  INFO(w.nodes.size() << " nodes");
  std::atomic<int> stored = 1;
  std::vector<cache<std::string, int>> caches;
  std::vector<cached_reference<int>> references;
  for (auto& n : w.nodes) {
    caches.push_back(n.caches().get<std::string, int>(
        "values", [&](const std::string&) { return stored.load(); }, patient_cache));
    references.push_back(n.caches().reference<int>(
        "one", [&] { return stored.load(); }, patient_cache));
  }
  const auto all_have = [&](int v) {
    return eventually([&] {
      return std::ranges::all_of(caches, [&](auto& c) { return *c.get("k") == v; }) &&
             std::ranges::all_of(references, [&](auto& r) { return *r.get() == v; });
    });
  };
  CHECK(all_have(1));
  stored = 2;
  caches.back().remove("k");
  references.front().reset();
  CHECK(all_have(2));
  stored = 3;
  references.back().reset();
  caches.front().put("k", 3);
  CHECK(all_have(3));
  CHECK(caches.front().stats().loads <= 2);  // it has what was put
}

TEST_CASE("who hears no majority gives no value that may be old, unless it shall") {
  cluster w(GENERATE(3, 5));
  INFO(w.nodes.size() << " nodes");
  REQUIRE(eventually([&] { return w.voters(w.nodes.front()); }, w.size));
  std::atomic<int> stored = 1;
  const auto load = [&](int) { return stored.load(); };
  auto& last = w.nodes.front();
  auto careful = last.caches().get<int, int>("careful", load, {.max_staleness = 500ms}),
       bold = last.caches().get<int, int>("bold", load, {.max_staleness = 500ms, .serve_unverified = true});
  CHECK(*careful.get(1) == 1);
  CHECK(*bold.get(1) == 1);
  CHECK(eventually([&] { return careful.get(1), careful.contains(1); }));
  stored = 2;
  while (2 * w.nodes.size() > w.size) w.nodes.pop_back();
  CHECK(eventually([&] { return *careful.get(1) == 2 && !careful.contains(1); }));
  stored = 3;
  CHECK(careful.visit(1, std::identity()) == 3);
  CHECK(*careful.get(1) == 3);
  CHECK_FALSE(careful.contains(1));
  CHECK(*bold.get(1) == 1);
  while (w.nodes.size() < w.size) w.add();
  CHECK(eventually([&] { return *careful.get(1) == 3 && careful.contains(1); }));
}

TEST_CASE("a node with local caches only neither says nor hears what is removed") {
  cluster w(1);
  w.add({.others = node_settings().local_caches_only()});
  REQUIRE(w.nodes.back().wait_ready(patience));
  REQUIRE(eventually([&] { return w.alive(w.nodes.front()); }, 2));
  const auto load = [](int k) { return k; };
  auto there = w.nodes[0].caches().get<int, int>("c", load, {.max_entries = 9}),
       here = w.nodes[1].caches().get<int, int>("c", load, {.max_entries = 9});
  auto settled = w.nodes[0].caches().get<int, int>("other", load, {.max_entries = 9, .synchronous = true});
  for (auto* c : {&there, &here}) c->get(1);
  here.remove(1);
  here.get(1);
  there.invalidate_and_wait(2, patience);
  there.remove(1);
  settled.remove(1);  // came behind it, and has arrived
  CHECK(here.contains(1));
  CHECK(here.stats().invalidations_in == 0);
  CHECK(there.stats().invalidations_in == 0);
  CHECK(here.stats().invalidations_out == 0);
}

TEST_CASE("of values that are put on all nodes at once the latest stays on all of them") {
  constexpr int rounds = 30, keys = 3;
  cluster w(GENERATE(1, 3, 5));
  INFO(w.nodes.size() << " nodes");
  std::vector<cache<int, std::string>> caches;
  for (auto& n : w.nodes)
    caches.push_back(n.caches().get<int, std::string>("copied", [](int) { return std::string("loaded"); },
                                                      {.max_entries = 10, .max_staleness = patience, .by_copy = true}));
  // A value is copied only over a connection that is already open.
  for (auto& n : w.nodes) n.messages().ask_all("connect", "");
  const auto agree = [&](int k) {
    return eventually([&] {
      const auto first = caches.front().peek(k);
      return first && std::ranges::all_of(caches, [&](const auto& c) {
               const auto v = c.peek(k);
               return v && *v == *first;
             });
    });
  };
  for (int round = 0; round < rounds; ++round) {
    std::vector<std::jthread> writers;
    for (std::size_t i = 0; i < caches.size(); ++i)
      writers.emplace_back([&, i] {
        for (int k = 0; k < keys; ++k) caches[i].put(k, std::to_string(round) + "/" + std::to_string(i));
      });
    writers.clear();
    for (int k = 0; k < keys; ++k) {
      REQUIRE(agree(k));
      REQUIRE(caches.front().peek(k)->starts_with(std::to_string(round) + "/"));
    }
  }
  caches.back().remove(1);
  CHECK(eventually([&] { return std::ranges::none_of(caches, [](const auto& c) { return c.contains(1); }); }));
  caches.front().put(1, std::string(100'000, 'x'));  // too large to travel
  CHECK(caches.front().contains(1));
  caches.front().put(1, "small");
  CHECK(agree(1));
  caches.back().remove_all();
  CHECK(eventually([&] { return std::ranges::all_of(caches, [](const auto& c) { return c.keys().empty(); }); }));
  for (const auto& c : caches) CHECK(c.stats().loads == 0);
}

namespace {

/// The same type in two versions of a host.
struct price {
  int cents = 0;
};
template <std::uint32_t version>
struct price_bytes {
  static constexpr std::uint32_t schema_version = version;
  void encode(const price& p, bytes& out) const { default_serializer<int>().encode(p.cents, out); }
  price decode(std::span<const std::byte> in) const {
    if (version == 3) throw std::runtime_error("this is no price");
    return {default_serializer<int>().decode(in)};
  }
};

template <class K, class V>
concept can_invalidate = requires(cache_manager& m, std::function<V(const K&)> load) {
  m.get<K, V>("c", load, {});
};
template <class K, class V, class S = default_serializer<V>>
concept can_copy = requires(cache_manager& m, std::function<V(const K&)> load) {
  m.get<K, V, S>(by_copy, "c", load);
};

static_assert(can_invalidate<int, price> && !can_invalidate<price, int>);
static_assert(can_copy<int, std::string> && can_copy<int, price, price_bytes<1>>);
static_assert(!can_copy<int, price> && !can_copy<price, int> && !can_copy<int, std::string, price_bytes<1>>);

}  // namespace

TEST_CASE("a value whose bytes a node can't read is loaded there") {
  cluster w(3);
  const auto load = [](int) { return price{-1}; };
  const cache_settings s{.max_entries = 10, .max_staleness = patience, .by_copy = true};
  auto one = w.nodes[0].caches().get<int, price, price_bytes<1>>(by_copy, "prices", load,
                                                                 {.max_entries = 10, .max_staleness = patience}),
       same = w.nodes[1].caches().get<int, price, price_bytes<1>>("prices", load, s),
       other = w.nodes[2].caches().get<int, price, price_bytes<2>>("prices", load, s);
  CHECK(other.get(7)->cents == -1);
  one.put(7, {5});
  CHECK(eventually([&] { return same.contains(7) && same.get(7)->cents == 5; }));
  CHECK(eventually([&] { return !other.contains(7); }));
  CHECK(other.get(7)->cents == -1);
  auto sender = w.nodes[0].caches().get<int, price, price_bytes<3>>("broken", load, s),
       broken = w.nodes[1].caches().get<int, price, price_bytes<3>>("broken", load, s);
  broken.get(7);
  sender.put(7, {5});
  CHECK(eventually([&] { return !broken.contains(7); }));
  CHECK(broken.get(7)->cents == -1);
  CHECK(code_of([&] { w.nodes[0].caches().get<int, price>("none", load, s); }) == errc::bad_argument);
}

TEST_CASE("nodes that give a cache other settings say so") {
  cluster w(1);
  mailbox<std::string> lines;
  w.add({.log = [&](const std::string& line) {
    if (line.find("different settings") != std::string::npos) lines.put(line);
  }});
  const auto load = [](int k) { return k; };
  w.nodes[0].caches().get<int, int>("same", load, {.max_entries = 10});
  w.nodes[1].caches().get<int, int>("same", load, {.max_entries = 10});
  w.nodes[0].caches().get<int, int>("default", load);
  w.nodes[1].caches().get<int, int>("default", load, {.max_entries = cache_settings::unbounded});
  w.nodes[0].caches().get<int, int>("other", load, {.max_entries = 10});
  w.nodes[1].caches().get<int, int>("other", load, {.max_entries = 11});
  CHECK(lines.take().find("cache other has different settings on a") != std::string::npos);
}

TEST_CASE("entries with a mark go on all nodes, and one with its own expiry goes by itself") {
  cluster w(GENERATE(1, 3, 5));
  const auto terms = [](const int& page, const int& space) {
    entry_options t{.marks = {"space " + std::to_string(space)}};
    if (page == 0) t.expire_after = 20ms;
    return t;
  };
  std::vector<cache<int, int>> pages;
  std::atomic<std::size_t> expired = 0;
  std::vector<subscription> events;
  for (auto& n : w.nodes) {
    auto& c = pages.emplace_back(n.caches().get<int, int>(
        "wiki.pages", [](const int& page) { return page / 10; },
        {.max_entries = 100, .synchronous = true, .serve_unverified = true}, {}, terms));
    events.push_back(
        c.on_event([&](const cache_event<int>& e) { expired += e.what == cache_event<int>::kind::expired; }));
    for (int page = 0; page < 30; ++page) c.get(page);
  }
  REQUIRE(eventually([&] { return expired.load(); }, w.size));
  pages.back().remove_tagged("space 1");
  for (auto& c : pages) {
    CHECK(c.keys().size() == 19);
    CHECK_FALSE(c.contains(15));
  }
  CHECK_THROWS_WITH(pages[0].remove_tagged(""), Catch::Matchers::ContainsSubstring("the tag name is empty"));
}
