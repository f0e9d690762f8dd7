// Contents of a cache under a clock that the test moves: expiry, limits, single flight, and the race between a load and
// an invalidation (docs/services/caches.md, "No stale load").
#include "local/cache_contents.hpp"

#include <atomic>
#include <latch>
#include <stdexcept>
#include <thread>

#include "catch.hpp"

namespace {

using namespace std::chrono_literals;
using coterie::errc;
using coterie::local::cache_contents;
using change = cache_contents::change;

struct world {
  explicit world(cache_contents::options o = {})
      : cache(o, [this](cache_contents::happening h) { happened.push_back(std::move(h)); }) {}

  static cache_contents::value make(int v) { return std::make_shared<const int>(v); }
  static int number(const cache_contents::value& v) { return v ? *static_cast<const int*>(v.get()) : -1; }

  int get(const std::string& key, const std::function<int()>& load) {
    const auto r = cache.get(
        key, now, [&] { return make(load()); }, [this] { return now; });
    return r ? number(*r) : -2;
  }
  int peek(const std::string& key) { return number(cache.peek(key, now)); }
  std::vector<change> changes() const {
    std::vector<change> r;
    for (const auto& h : happened) r.push_back(h.what);
    return r;
  }

  cache_contents::time now{};
  std::vector<cache_contents::happening> happened;
  cache_contents cache;
};

TEST_CASE("a value is loaded once and then kept") {
  world w;
  int loads = 0;
  for (int i = 0; i < 3; ++i) CHECK(w.get("a", [&] { return ++loads; }) == 1);
  CHECK(w.cache.stats().hits == 2);
  CHECK(w.cache.stats().misses == 1);
  CHECK(w.cache.stats().loads == 1);
  CHECK(w.cache.remove("a", w.now));
  CHECK_FALSE(w.cache.remove("a", w.now));
  CHECK(w.get("a", [&] { return ++loads; }) == 2);
  CHECK(w.changes() == std::vector{change::added, change::removed, change::added});
}

TEST_CASE("nothing is found from the time on that the caller names") {
  world w;
  w.cache.put("a", world::make(1), w.now);
  const auto clock = [] { return cache_contents::time(2s); };
  CHECK(world::number(w.cache.find("a", clock, clock() + 1ns)) == 1);
  CHECK(w.cache.find("a", clock, clock()) == nullptr);
  CHECK(w.cache.stats().hits == 1);
}

TEST_CASE("access keeps an entry alive, peeking does not") {
  world w({.expire_after_access = 30min});
  w.cache.put("a", world::make(1), w.now);
  w.now += 29min;
  CHECK(w.get("a", [] { return 2; }) == 1);
  w.now += 29min;
  CHECK(w.peek("a") == 1);
  w.now += 1min;
  CHECK(w.peek("a") == -1);
  CHECK(w.cache.keys(w.now).empty());
  CHECK(w.get("a", [] { return 2; }) == 2);
  CHECK(w.changes() == std::vector{change::added, change::expired, change::added});
}

TEST_CASE("a written entry expires however often it is read") {
  world w({.expire_after_write = 10s});
  CHECK(w.get("a", [] { return 1; }) == 1);
  w.now += 9s;
  CHECK(w.get("a", [] { return 2; }) == 1);
  w.now += 1s;
  CHECK(w.get("a", [] { return 2; }) == 2);
}

TEST_CASE("expired entries go when others come") {
  world w({.expire_after_write = 1s});
  for (int i = 0; i < 8; ++i) w.cache.put(std::to_string(i), world::make(i), w.now);
  w.now += 1s;
  w.happened.clear();
  w.cache.put("new", world::make(1), w.now);
  CHECK(w.happened.size() == 9);  // added once, expired eight times
}

TEST_CASE("above the limit the least recently used entry goes") {
  world w({.max_entries = 2});
  w.cache.put("a", world::make(1), w.now);
  w.cache.put("b", world::make(2), w.now);
  CHECK(w.get("a", [] { return 9; }) == 1);
  w.cache.put("c", world::make(3), w.now);
  CHECK(w.peek("a") == 1);
  CHECK(w.peek("b") == -1);
  CHECK(w.peek("c") == 3);
  CHECK(w.cache.stats().evictions == 1);
}

TEST_CASE("compare and set looks at the very value") {
  world w;
  const auto one = world::make(1);
  w.cache.put("a", one, w.now);
  CHECK_FALSE(w.cache.put_if_absent("a", world::make(2), w.now));
  CHECK_FALSE(w.cache.replace_if("a", world::make(1), world::make(2), w.now));
  CHECK(w.cache.replace_if("a", one, world::make(2), w.now));
  CHECK_FALSE(w.cache.remove_if("a", one, w.now));
  CHECK(w.peek("a") == 2);
  CHECK(w.cache.put_if_absent("b", world::make(3), w.now));
}

TEST_CASE("a hundred callers, one load") {
  world w;
  std::atomic<int> loads = 0, right = 0;
  std::latch begun(100);
  std::vector<std::thread> threads;
  for (int i = 0; i < 100; ++i)
    threads.emplace_back([&] {
      begun.arrive_and_wait();
      right += w.get("a", [&] { return ++loads; }) == 1;
    });
  for (auto& t : threads) t.join();
  CHECK(loads == 1);
  CHECK(right == 100);
}

TEST_CASE("an exception goes to the caller and nothing is kept") {
  world w;
  CHECK_THROWS_AS(w.get("a", []() -> int { throw std::runtime_error("no"); }), std::runtime_error);
  CHECK(w.peek("a") == -1);
  CHECK(w.cache.stats().load_failures == 1);
  CHECK(w.get("a", [] { return 1; }) == 1);
}

TEST_CASE("concurrent callers share the exception of one load") {
  constexpr unsigned callers = 4;
  world w;
  std::atomic<unsigned> loads = 0, caught = 0;
  const auto load = [&] {
    if (++loads > 1) return 1;
    while (w.cache.stats().misses < callers) std::this_thread::yield();  // A caller joins the load with its miss.
    throw std::range_error("the first load fails");
  };
  std::vector<std::thread> threads;
  for (unsigned i = 0; i < callers; ++i)
    threads.emplace_back([&] {
      try {
        w.get("a", load);
      } catch (const std::range_error&) {
        ++caught;
      }
    });
  for (auto& t : threads) t.join();
  CHECK(loads == 1);
  CHECK(caught == callers);
}

TEST_CASE("a loader that asks for its own key is refused, for another key it is not") {
  world w;
  int inner = 0;
  CHECK(w.get("a", [&] { return inner = w.get("a", [] { return 1; }); }) == -2);
  CHECK(inner == -2);
  CHECK(w.get("b", [&] { return w.get("c", [] { return 5; }); }) == 5);
}

TEST_CASE("what an invalidation overtakes is not kept") {
  world w;
  const auto invalidate = GENERATE(0, 1, 2, 3, 4);
  const auto value = w.get("a", [&] {
    if (invalidate == 0) w.cache.remove("a", w.now);
    if (invalidate == 1) w.cache.clear();
    if (invalidate == 3) w.cache.forget("a", true);
    if (invalidate == 4) w.cache.forget(std::nullopt, true);
    if (invalidate == 2) w.cache.put("a", world::make(7), w.now);
    return 1;
  });
  CHECK(value == 1);  // the caller began before it
  CHECK(w.peek("a") == (invalidate == 2 ? 7 : -1));
  CHECK(w.cache.stats().stale_loads_dropped == 1);
  CHECK(w.get("a", [] { return 2; }) == (invalidate == 2 ? 7 : 2));
}

TEST_CASE("whoever asks after an invalidation does not wait for the old load") {
  world w;
  std::latch loading(1), removed(1);
  int old_value = 0, joined_value = 0;
  std::thread old([&] {
    old_value = w.get("a", [&] {
      loading.count_down();
      removed.wait();
      return 1;
    });
  });
  loading.wait();
  CHECK_FALSE(w.cache.remove("a", w.now));
  // The old load is still under way and can't end before this one has: a get that joined it would never return.
  CHECK(w.get("a", [] { return 2; }) == 2);
  joined_value = w.get("a", [] { return 3; });
  removed.count_down();
  old.join();
  CHECK(old_value == 1);
  CHECK(joined_value == 2);
  CHECK(w.peek("a") == 2);
  CHECK(w.cache.stats().stale_loads_dropped == 1);
}

TEST_CASE("invalidating one key leaves the loads of others alone") {
  world w;
  CHECK(w.get("a", [&] { return w.cache.remove("b", w.now), 1; }) == 1);
  CHECK(w.peek("a") == 1);
}

TEST_CASE("a value is destroyed with no lock held") {
  world w;
  struct nosy {
    world& w;
    ~nosy() { w.cache.peek("a", w.now); }  // would wait for itself for ever
  };
  w.cache.put("a", std::shared_ptr<const void>(std::make_shared<nosy>(w)), w.now);
  w.cache.put("a", world::make(1), w.now);
  w.cache.put("b", std::shared_ptr<const void>(std::make_shared<nosy>(w)), w.now);
  w.cache.remove("b", w.now);
  w.cache.put("c", std::shared_ptr<const void>(std::make_shared<nosy>(w)), w.now);
  w.cache.clear();
  CHECK(w.cache.keys(w.now).empty());
}

TEST_CASE("changes say whether another node asked for them") {
  world w;
  w.cache.put("a", world::make(1), w.now);
  w.cache.forget("a", true);
  w.cache.clear();
  REQUIRE(w.happened.size() == 3);
  CHECK(w.happened[1].remote);
  CHECK(w.happened[1].key == "a");
  CHECK(w.happened[2].what == change::cleared);
  CHECK_FALSE(w.happened[2].key);
  CHECK_FALSE(w.happened[2].remote);
}

TEST_CASE("what is to be forgotten is forgotten when that was said, and destroyed by who has time") {
  world w;
  const bool all = GENERATE(true, false);
  std::weak_ptr<const void> value;
  {
    const auto v = world::make(1);
    value = v;
    w.cache.put("a", v, w.now);
  }
  CHECK(w.cache.forget(all ? std::nullopt : std::optional<std::string>("a"), true));
  CHECK_FALSE(w.cache.forget("b", true));  // the first has had tidy() called
  CHECK_FALSE(value.expired());
  if (all) CHECK(w.peek("a") == -1);
  CHECK(value.expired() == false);
  w.cache.tidy();
  CHECK(value.expired());
  CHECK(w.peek("a") == -1);
  CHECK(w.changes() == std::vector{change::added, all ? change::cleared : change::removed});
  CHECK(w.happened.back().remote);
  CHECK(w.cache.forget("a", true));
}

TEST_CASE("who says what to forget waits for nobody who uses the cache") {
  cache_contents* cache = nullptr;
  cache_contents busy({}, [&](const cache_contents::happening& h) {  // inside, the cache is locked
    if (h.what != change::added) return;
    std::thread([&] {
      cache->forget("a", true);
      cache->forget(std::nullopt, true);
    }).join();
  });
  cache = &busy;
  busy.put("a", world::make(1), {});
  CHECK(busy.keys({}).empty());
}

TEST_CASE("very many entries are destroyed in parts, after each of which others may do something") {
  int parts = 0;
  world w({.freed_many = [&] { ++parts; }});
  const bool here = GENERATE(true, false);
  for (int i = 0; i < 50'000; ++i) w.cache.put(std::to_string(i), world::make(i), w.now);
  if (!here) w.cache.forget(std::nullopt, true);
  here ? w.cache.clear() : w.cache.tidy();
  CHECK(parts == 2);
  CHECK(w.cache.keys(w.now).empty());
}

TEST_CASE("what has expired goes in parts, also when nobody writes or reads") {
  world w({.expire_after_access = 10s, .expire_after_write = 1min});
  const auto begun = w.now;
  for (int i = 0; i < 1'000; ++i) w.cache.put(std::to_string(i), world::make(i), w.now);
  w.happened.clear();
  CHECK(w.cache.drop_expired(w.now) == begun + 10s);
  w.now += 9s;
  CHECK(w.get("7", [] { return -1; }) == 7);
  w.now += 1s;
  int parts = 0;
  for (auto next = w.now; next <= w.now; ++parts) next = w.cache.drop_expired(w.now);
  CHECK(parts > 1);
  CHECK(w.happened.size() == 999);
  CHECK(w.cache.keys(w.now) == std::vector<std::string>{"7"});
  w.now += 9s;
  CHECK(w.cache.drop_expired(w.now) == w.now + 10s);
  CHECK(w.cache.keys(w.now).empty());
}

TEST_CASE("a cache whose entries expire at once has nothing to drop while it is empty") {
  cache_contents::options o;
  (GENERATE(true, false) ? o.expire_after_write : o.expire_after_access) = 0ms;
  world w(o);
  CHECK(w.cache.drop_expired(w.now) > w.now);
  w.cache.put("a", world::make(1), w.now);
  CHECK(w.cache.drop_expired(w.now) > w.now);
  CHECK(w.cache.keys(w.now).empty());
}

TEST_CASE("while nothing is kept each get loads, and what was there or under way before does not come back") {
  world w;
  w.cache.put("a", world::make(1), w.now);
  CHECK(w.get("b", [&] { return w.cache.keep(false), 2; }) == 2);
  CHECK(w.peek("a") == -1);
  CHECK(w.peek("b") == -1);
  CHECK(w.get("a", [] { return 3; }) == 3);
  CHECK(w.get("a", [] { return 4; }) == 4);
  w.cache.put("a", world::make(5), w.now);
  CHECK(w.cache.put_if_absent("a", world::make(5), w.now));
  CHECK(w.peek("a") == -1);
  CHECK(w.get("a", [&] { return w.cache.keep(true), 6; }) == 6);  // it may be older than that
  CHECK(w.peek("a") == -1);
  CHECK(w.get("a", [] { return 7; }) == 7);
  CHECK(w.peek("a") == 7);
}

TEST_CASE("too many keys to forget are all keys") {
  world w;
  w.cache.put("kept", world::make(1), w.now);
  for (int i = 0; i < 1'000; ++i) w.cache.forget(std::to_string(i), true);
  CHECK(w.peek("kept") == 1);
  for (int i = 0; i < 1'025; ++i) w.cache.forget(std::to_string(i), true);
  CHECK(w.peek("kept") == -1);
  CHECK(w.changes() == std::vector{change::added, change::cleared});
}

// ---- weights -------------------------------------------------------------------------------------------------------

/// Values are their own weights.
cache_contents::options heavy(std::size_t most) {
  return {.max_weight = most, .weigh = [](const std::string&, const void* v) {
            return static_cast<std::uint64_t>(*static_cast<const int*>(v));
          }};
}

TEST_CASE("all values together are never heavier than the limit") {
  world w(heavy(100));
  const auto weight = [&] {
    int n = 0;
    for (const auto& k : w.cache.keys(w.now)) n += std::max(1, w.peek(k));
    return n;
  };
  for (int i = 0; i < 2'000; ++i) {
    w.get(std::to_string(i * i % 131), [&] { return i % 40; });
    REQUIRE(weight() <= 100);
  }
  CHECK(weight() > 60);
  w.cache.put("a", world::make(100), w.now);
  CHECK(weight() <= 100);
  w.cache.clear();
  w.cache.put("a", world::make(30), w.now);
  w.cache.put("b", world::make(30), w.now);
  w.cache.put("a", world::make(71), w.now);  // it has become heavier
  CHECK(weight() <= 71);
}

TEST_CASE("what is too heavy for the whole cache displaces nothing, and is given") {
  world w(heavy(10));
  w.cache.put("a", world::make(5), w.now);
  CHECK(w.get("b", [] { return 11; }) == 11);
  CHECK(w.peek("b") == -1);
  CHECK(w.peek("a") == 5);
  w.cache.put("a", world::make(11), w.now);
  CHECK(w.peek("a") == -1);
}

// ---- refreshing ----------------------------------------------------------------------------------------------------

struct refreshed : world {
  explicit refreshed(cache_contents::options o = {}) : world(with(std::move(o), asked)) {}
  static cache_contents::options with(cache_contents::options o, std::vector<std::string>& to) {
    o.refresh_after_write = 10s;
    o.refresh = [&](const std::string& key) { to.push_back(key); };
    return o;
  }
  void refresh(const std::function<int(int)>& load) {
    cache.refresh(
        asked.back(), [&](const auto& old) { return make(load(number(old))); }, [this] { return now; });
  }
  std::vector<std::string> asked;
};

TEST_CASE("an entry that is due is given as it is, and loaded again once") {
  refreshed w;
  CHECK(w.get("a", [] { return 1; }) == 1);
  w.now += 9s;
  CHECK(w.get("a", [] { return 2; }) == 1);
  CHECK(w.asked.empty());
  w.now += 1s;
  for (int i = 0; i < 3; ++i) CHECK(w.get("a", [] { return 2; }) == 1);
  CHECK(w.asked == std::vector<std::string>{"a"});
  w.refresh([&](int old) {
    CHECK(w.get("a", [] { return 3; }) == 1);  // meanwhile
    return old + 4;
  });
  CHECK(w.get("a", [] { return 2; }) == 5);
  CHECK(w.cache.stats().loads == 2);
  w.now += 10s;
  CHECK(w.get("a", [] { return 2; }) == 5);
  CHECK(w.asked.size() == 2);
}

TEST_CASE("a refresh that fails leaves the old value, and is tried again after the same time") {
  refreshed w;
  w.get("a", [] { return 1; });
  w.now += 10s;
  w.get("a", [] { return 2; });
  CHECK_THROWS_AS(w.refresh([](int) -> int { throw std::runtime_error("no"); }), std::runtime_error);
  CHECK(w.cache.stats().load_failures == 1);
  w.now += 9s;
  CHECK(w.get("a", [] { return 2; }) == 1);
  CHECK(w.asked.size() == 1);
  w.now += 1s;
  CHECK(w.get("a", [] { return 2; }) == 1);
  CHECK(w.asked.size() == 2);
}

TEST_CASE("an invalidation overtakes a refresh, too") {
  refreshed w;
  w.get("a", [] { return 1; });
  w.now += 10s;
  w.get("a", [] { return 2; });
  w.refresh([&](int) { return w.cache.remove("a", w.now), 3; });
  CHECK(w.peek("a") == -1);
  CHECK(w.cache.stats().stale_loads_dropped == 1);
  w.refresh([](int) { return 4; });  // there is nothing to refresh any more
  CHECK(w.peek("a") == -1);
}

// ---- several at once -----------------------------------------------------------------------------------------------

struct several : world {
  using world::world;
  using texts = std::vector<std::string>;
  std::vector<int> get_all(const texts& keys, const std::function<std::vector<int>(texts)>& load) {
    const auto r = cache.get_all(
        keys, now,
        [&](const std::vector<std::size_t>& places) {
          texts absent;
          for (const auto i : places) absent.push_back(keys[i]);
          std::vector<cache_contents::value> values;
          for (const int v : load(absent)) values.push_back(make(v));
          return values;
        },
        [this] { return now; });
    std::vector<int> n;
    if (r)
      for (const auto& v : *r) n.push_back(number(v));
    return n;
  }
};

TEST_CASE("all that is missing is loaded at once, each key once") {
  several w;
  w.cache.put("b", world::make(2), w.now);
  int loads = 0;
  const auto load = [&](const several::texts& absent) {
    ++loads;
    CHECK(absent == several::texts{"a", "c"});
    return std::vector{1, 3};
  };
  const std::vector expected{1, 2, 3, 1};
  CHECK(w.get_all({"a", "b", "c", "a"}, load) == expected);
  CHECK(w.get_all({"a", "b", "c", "a"}, load) == expected);
  CHECK(loads == 1);
  CHECK(w.cache.stats().loads == 1);
  CHECK(w.get_all({}, load).empty());
}

TEST_CASE("when the load of several fails nothing is kept, and each may be loaded again") {
  several w;
  CHECK_THROWS_AS(w.get_all({"a", "b"}, [](const auto&) -> std::vector<int> { throw std::runtime_error("no"); }),
                  std::runtime_error);
  CHECK(w.cache.stats().load_failures == 1);
  CHECK(w.get_all({"a", "b"}, [](const auto&) { return std::vector{1, 2}; }) == std::vector{1, 2});
}

TEST_CASE("of several keys only those that were invalidated meanwhile are not kept") {
  several w;
  CHECK(w.get_all({"a", "b"}, [&](const auto&) {
    return w.cache.remove("a", w.now), std::vector{1, 2};
  }) == std::vector{1, 2});
  CHECK(w.peek("a") == -1);
  CHECK(w.peek("b") == 2);
}

TEST_CASE("who asks for one of several that are loaded waits for them, and the other way round") {
  several w;
  std::latch loading(2), both(1);
  int one = 0;
  std::vector<int> all;
  std::thread first([&] {
    one = w.get("a", [&] {
      loading.count_down();
      both.wait();
      return 1;
    });
  });
  std::thread second([&] {
    while (w.cache.stats().loads < 1) std::this_thread::yield();
    all = w.get_all({"a", "b"}, [&](const several::texts& absent) {
      CHECK(absent == several::texts{"b"});
      loading.count_down();
      both.wait();
      return std::vector{2};
    });
  });
  loading.wait();
  int joined = 0;
  std::thread third([&] { joined = w.get("b", [] { return 9; }); });
  while (w.cache.stats().misses < 4) std::this_thread::yield();
  both.count_down();
  for (auto* t : {&first, &second, &third}) t->join();
  CHECK(one == 1);
  CHECK(all == std::vector{1, 2});
  CHECK(joined == 2);
}

TEST_CASE("a loader that asks for several with its own key among them is refused, and loads none of them") {
  several w;
  CHECK(w.get("a", [&] {
    return w.get_all({"b", "a"}, [](const auto&) { return std::vector{1}; }).empty() ? 7 : 8;
  }) == 7);
  CHECK(w.get("b", [] { return 2; }) == 2);
}

}  // namespace

namespace {

/// A value lasts so many seconds, and has a mark for being even or odd, and one for its tens.
cache_contents::options with_terms() {
  cache_contents::options o;
  o.terms_of = [](const std::string&, const void* v) {
    const auto n = *static_cast<const int*>(v);
    return cache_contents::terms{std::chrono::seconds(n),
                                 {n % 2 == 0 ? "even" : "odd", std::to_string(n / 10), "all", "all"}};
  };
  return o;
}

TEST_CASE("an entry has an end of its own, beside that of its cache") {
  auto o = with_terms();
  o.expire_after_write = 30s;
  world w(o);
  for (const int n : {5, 10, 60}) w.get(std::to_string(n), [n] { return n; });
  w.cache.put("10", world::make(20), w.now);
  w.now += 4'999ms;
  CHECK(w.cache.size(w.now) == 3);
  w.now += 1ms;
  CHECK(w.get("5", [] { return 6; }) == 6);
  w.now += 14s;
  w.happened.clear();
  w.cache.drop_expired(w.now);
  CHECK(w.changes() == std::vector{change::expired});
  CHECK(w.peek("10") == 20);
  w.now += 11s;
  CHECK(w.cache.size(w.now) == 0);
}

TEST_CASE("entries with a mark go together, as their last value has it") {
  auto o = with_terms();
  o.max_entries = 100;
  world w(o);
  for (int n = 10; n < 30; ++n) w.cache.put(std::to_string(n), world::make(n), w.now);
  w.cache.put("10", world::make(11), w.now);
  w.cache.remove_marked("even");
  CHECK(w.cache.size(w.now) == 11);
  w.cache.forget_marked("1", true);
  CHECK(w.peek("10") == -1);
  CHECK(w.cache.size(w.now) == 5);
  CHECK(w.happened.back().remote);
  for (int n = 30; n < 1'000; ++n) w.cache.put(std::to_string(n), world::make(n), w.now);
  w.cache.remove_marked("all");
  CHECK(w.cache.size(w.now) == 0);

  world unmarked;
  unmarked.cache.put("k", world::make(1), w.now);
  unmarked.cache.forget_marked("any", true);
  CHECK(unmarked.peek("k") == -1);
}

TEST_CASE("a load that a removal by mark overtakes is kept only without that mark") {
  world w(with_terms());
  const auto overtaken = [&](int n) {
    return w.get(std::to_string(n), [&] {
      w.cache.remove_marked("even");
      return n;
    });
  };
  CHECK(overtaken(2) == 2);
  CHECK(w.peek("2") == -1);
  CHECK(overtaken(3) == 3);
  CHECK(w.peek("3") == 3);
}

TEST_CASE("who comes after a removal by mark takes the load under way only if its value lacks the mark") {
  world w(with_terms());
  const int loaded = GENERATE(4, 5);
  const bool of_many = GENERATE(false, true);
  int late = 0;
  std::thread caller;
  w.get("k", [&] {
    w.cache.forget_marked("odd", true);
    caller = std::thread([&] {
      const auto load = [](const auto&) { return std::vector{world::make(7)}; };
      late = of_many ? world::number(w.cache.get_all({"k"}, w.now, load, [&] { return w.now; })->at(0))
                     : w.get("k", [] { return 7; });
    });
    while (w.cache.stats().misses < 2) std::this_thread::yield();
    return loaded;
  });
  caller.join();
  CHECK(late == (loaded == 4 ? 4 : 7));
  CHECK(w.peek("k") == late);
}

TEST_CASE("an entry whose refresh a removal by mark overtakes is refreshed again") {
  auto o = with_terms();
  int asked = 0;
  o.refresh_after_write = 1s;
  o.refresh = [&](const std::string&) { ++asked; };
  world w(o);
  w.cache.put("k", world::make(20), w.now);
  w.now += 1s;
  w.get("k", [] { return 0; });
  const auto overtaken = [&](const cache_contents::value&) {
    w.cache.remove_marked("odd");
    return world::make(21);
  };
  w.cache.refresh("k", overtaken, [&] { return w.now; });
  CHECK(w.get("k", [] { return 0; }) == 20);
  CHECK(asked == 2);
}

}  // namespace
