// Values that are borrowed from a cache, while their entries go in each way there is.
#include "local/loans.hpp"

#include <functional>
#include <vector>

#include "catch.hpp"
#include "local/cache_contents.hpp"

namespace {

using namespace std::chrono_literals;
using coterie::local::cache_contents;
using coterie::local::loans;

std::function<void()> at_barrier;

struct lender {
  explicit lender(cache_contents::options o = {}) : cache(with_barrier(std::move(o)), nullptr) { at_barrier = {}; }
  static cache_contents::options with_barrier(cache_contents::options o) {
    o.barrier = [] {
      if (at_barrier) at_barrier();
    };
    return o;
  }
  std::weak_ptr<const int> put(const std::string& key, int n) {
    auto v = std::make_shared<const int>(n);
    cache.put(key, v, now);
    return v;
  }
  cache_contents::borrowed borrow(const std::string& key) { return cache.borrow(key, now); }
  bool hits(const std::string& key) {
    const auto b = borrow(key);
    if (b.by != nullptr) b.by->end();
    return b.what != nullptr;
  }

  cache_contents::time now{};
  cache_contents cache;
};

TEST_CASE("a borrowed value stays whatever becomes of its entry, and goes with its last loan") {
  lender w({.max_entries = 1, .terms_of = [](const auto&, auto) { return cache_contents::terms{1min, {"m"}}; }});
  const std::vector<std::function<void()>> ways{
      [&] { w.cache.remove("a", w.now); },
      [&] { w.put("a", 2), w.put("a", 3); },
      [&] { w.cache.remove_marked("m"); },
      [&] { w.cache.clear(); },
      [&] { w.cache.forget("a", true), w.cache.tidy(); },
      [&] { w.cache.keep(false), w.cache.tidy(); },
      [&] { w.cache.drop_expired(w.now + 1min); },
      [&] { w.put("b", 2); },
  };
  const auto way = GENERATE(range<std::size_t>(0, 8));
  INFO(way);
  const auto value = w.put("a", 1);
  const auto one = w.borrow("a"), two = w.borrow("a");
  REQUIRE((one.what == value.lock().get() && two.what == one.what));
  CHECK(value.use_count() == 1);
  ways.at(way)();
  CHECK(w.cache.peek("a", w.now).get() != one.what);
  one.by->end();
  CHECK_FALSE(value.expired());
  two.by->end();
  CHECK(value.expired());
}

TEST_CASE("a loan keeps no other value, and none once it has ended") {
  lender w;
  int barriers = 0;
  at_barrier = [&] { ++barriers; };
  const auto a = w.put("a", 1), b = w.put("b", 2);
  const auto loan = w.borrow("a");
  CHECK(w.hits("b"));
  w.cache.remove("b", w.now);
  CHECK(b.expired());
  loan.by->end();
  w.cache.clear();
  CHECK(a.expired());
  CHECK(barriers == 0);
}

TEST_CASE("a loan may end while its value is secured") {
  lender w;
  const auto a = w.put("a", 1);
  at_barrier = [loan = w.borrow("a")] { loan.by->end(); };
  w.cache.remove("a", w.now);
  CHECK(a.expired());
}

TEST_CASE("only so many values are borrowed at a time, and who is refused has no hit") {
  lender w;
  for (int round = 1; round <= 2; ++round) {
    w.put("a", round);
    std::vector<cache_contents::borrowed> all;
    while (all.size() < loans::in_a_lane) all.push_back(w.borrow("a"));
    CHECK_FALSE(w.hits("a"));
    CHECK(w.cache.stats().hits == round * loans::in_a_lane);
    w.cache.clear();
    for (const auto& b : all) {
      REQUIRE(b.by != nullptr);
      b.by->end();
    }
  }
}

TEST_CASE("nothing is borrowed without a barrier") {
  cache_contents cache({}, nullptr);
  cache.put("a", std::make_shared<const int>(1), {});
  CHECK(cache.borrow("a", {}).what == nullptr);
}

TEST_CASE("nothing is borrowed that is expired, due or to be forgotten, and to borrow is an access") {
  lender w({.expire_after_access = 30min, .refresh_after_write = 2h});
  w.put("a", 1);
  w.put("b", 2);
  for (int i = 0; i < 4; ++i) CHECK((w.now += 29min, w.hits("a")));
  CHECK_FALSE(w.hits("b"));
  w.now += 4min;
  CHECK_FALSE(w.hits("a"));
  w.put("a", 1);
  CHECK(w.hits("a"));
  w.cache.forget("a", true);
  CHECK_FALSE(w.hits("a"));
}

TEST_CASE("what is borrowed often stays in a full cache") {
  lender w({.max_entries = 100});
  for (int i = 0; i < 100; ++i) w.put(std::to_string(i), i);
  for (int i = 100; i < 2'000; ++i) {
    REQUIRE(w.hits("7"));
    for (int again = 0; again < 2; ++again) w.put(std::to_string(i), i);
  }
}

}  // namespace
