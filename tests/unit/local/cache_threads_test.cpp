// Threads that read and invalidate the same few keys at once.
#include <array>
#include <atomic>
#include <thread>
#include <vector>

#include <sched.h>

#include "catch.hpp"
#include "local/cache_contents.hpp"
#include "unit/local/process_barrier.hpp"

namespace {

using coterie::local::cache_contents;

/// Each time another one, as if threads moved all the time.
int next_processor() {
  thread_local int last = 0;
  return ++last;
}

TEST_CASE("who knows of an invalidation gets no value whose load began before it") {
  constexpr std::size_t keys = 8;
  constexpr int versions = 3'000;
  const auto limit = GENERATE(std::optional<std::size_t>(), std::optional<std::size_t>(4));
  cache_contents cache(
      {.max_entries = limit, .expire_after_access = std::chrono::hours(1), .processor = next_processor}, nullptr);
  std::array<std::atomic<int>, keys> stored{}, known{};  // what loads find, and what was invalidated
  std::atomic<int> old = 0, hits = 0;
  std::atomic<bool> over = false;

  const auto read = [&](std::size_t step) {
    for (std::size_t i = 0; !over; i += step) {
      const auto k = i % keys;
      const int least = known[k];
      bool loaded = false;
      const auto v = cache.get(
          std::to_string(k), {}, [&] { return loaded = true, std::make_shared<const int>(stored[k]); },
          [] { return cache_contents::time{}; });
      old += *static_cast<const int*>(v->get()) < least;
      hits += !loaded;
    }
  };
  const auto write = [&](std::size_t first, auto invalidate) {
    for (int version = 1; version <= versions; ++version)
      for (auto k = first; k < keys; k += 2) {
        stored[k] = version;
        invalidate(std::to_string(k));
        known[k] = version;
      }
  };
  {
    std::vector<std::jthread> readers;
    for (const std::size_t step : {1, 3, 5}) readers.emplace_back(read, step);
    {
      const std::jthread here(write, 0, [&](const std::string& k) { cache.remove(k, {}); });
      const std::jthread elsewhere(write, 1, [&](const std::string& k) {
        if (cache.forget(k, true)) cache.tidy();
      });
    }
    while (hits == 0) std::this_thread::yield();  // readers may not have had a processor yet
    over = true;
  }
  CHECK(old == 0);
  CHECK(hits > 0);
  CHECK(cache.size({}) <= limit.value_or(keys));
}

/// Says when it is destroyed.
struct mortal {
  mortal(int v, std::atomic<int>& all) : version(v), living(all) { ++living; }
  ~mortal() { version = -1, --living; }
  volatile int version;
  std::atomic<int>& living;
};

TEST_CASE("values that are borrowed or counted in lanes are whole and not old, and none is left over") {
  constexpr std::size_t keys = 3;
  constexpr int versions = 3'000;
  const auto barrier = coterie::test::process_barrier();
  if (barrier == nullptr) return;
  std::atomic<int> living = 0, wrong = 0, borrowed = 0;
  cache_contents cache({.processor = GENERATE(&next_processor, &::sched_getcpu), .barrier = barrier}, nullptr);
  std::array<std::atomic<int>, keys> known{};
  std::atomic<bool> over = false;

  const auto read = [&](std::size_t step) {
    for (std::size_t i = 0; !over; i += step) {
      const auto key = std::to_string(i % keys);
      const int least = known[i % keys];
      const auto judge = [&](const void* v) { wrong += static_cast<const mortal*>(v)->version < least; };
      if (const auto v = cache.find(
              key, [] { return cache_contents::time{}; }, cache_contents::time::max()))
        judge(v.get());
      const auto b = cache.borrow(key, {});
      if (b.what == nullptr) continue;
      if (i % 1'024 == 0) std::this_thread::yield();
      if (i % 4'096 == 1) cache.remove(key, {});
      judge(b.what);
      b.by->end();
      ++borrowed;
    }
  };
  {
    std::vector<std::jthread> readers;
    for (const std::size_t step : {1, 5, 7}) readers.emplace_back(read, step);
    for (int version = 1; version <= versions || borrowed < 100'000; ++version)
      for (std::size_t k = 0; k < keys; ++k) {
        if (version % 7 == 0) cache.clear();
        if (version % 5 == 0) cache.forget(std::to_string(k), true);
        cache.put(std::to_string(k), std::make_shared<const mortal>(version, living), {});
        known[k] = version;
        for (int wait = 0, before = borrowed; wait < 20'000 && borrowed < before + 20;) ++wait;
      }
    over = true;
  }
  CHECK(wrong == 0);
  cache.clear();
  CHECK(living == 0);
}

thread_local int pretended_processor = 0;

TEST_CASE("lanes that read the same entries soon count their references apart, and one alone never does") {
  if (std::thread::hardware_concurrency() < 2) return;
  constexpr int keys = 1'000;
  cache_contents cache({.processor = [] { return pretended_processor; }}, nullptr);
  pretended_processor = 0;
  for (int k = 0; k < keys; ++k) cache.put(std::to_string(k), std::make_shared<const int>(k), {});
  const auto counted_apart = [&](std::initializer_list<int> processors) {
    int apart = 0;
    for (int k = 0; k < keys; ++k)
      for (const int p : processors) {
        pretended_processor = p;
        const auto v = cache.find(
            std::to_string(k), [] { return cache_contents::time{}; }, cache_contents::time::max());
        apart += v.owner_before(cache.peek(std::to_string(k), {})) || cache.peek(std::to_string(k), {}).owner_before(v);
      }
    return apart;
  };
  CHECK(counted_apart({1}) == 0);
  counted_apart({0, 1});
  CHECK(counted_apart({0, 1}) > 2 * keys * 8 / 10);
}

}  // namespace
