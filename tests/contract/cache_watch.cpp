// Invalidations for an application that stores its values itself (docs/services/caches.md).
#include <array>
#include <chrono>
#include <functional>
#include <mutex>
#include <stdexcept>
#include <string>
#include <system_error>
#include <tuple>
#include <utility>

#include "contract/hosts.hpp"

using namespace coterie;
using namespace coterie::test;

namespace {

/// Watches the cache "prices".
struct watcher {
  mailbox<std::string> events;
  cache_watch watch;

  explicit watcher(node& n, ms max_staleness = patience, executor on = {}) {
    const auto describe = [this](const cache_invalidation& i) {
      constexpr std::array kinds{"all", "key ", "tag "};
      events.put(kinds.at(static_cast<std::size_t>(i.entries.what)) + i.entries.name +
                 (i.verified ? "" : ", unverified"));
    };
    watch = n.caches().watch("prices", describe, max_staleness, std::move(on));
  }
};

}  // namespace

TEST_CASE("a cache watch receives the keys and tags that any node invalidates") {
  hosts w(2);
  watcher here(w[0]), there(w[1]);
  const auto both_receive = [&](const std::string& event) {
    CHECK(here.events.take() == event);
    CHECK(there.events.take() == event);
  };
  both_receive("all");
  const std::string any("a\0\xff", 3);
  w[0].caches().invalidate("other", cache_selection::all());
  w[0].caches().invalidate("prices", cache_selection::key(any));
  both_receive("key " + any);
  w[0].caches().invalidate_and_wait("prices", cache_selection::key(""), patience);
  both_receive("key ");
  w[1].caches().invalidate("prices", cache_selection::tag("tenant 42"));
  both_receive("tag tenant 42");
  w[1].caches().invalidate("prices", cache_selection::all());
  both_receive("all");

  auto loading = w[1].caches().get<int, int>("prices", std::identity(), patient_cache);
  loading.remove(7);
  both_receive("key 7");
  for (auto& n : w.list) {
    loading.get(8);
    n.caches().invalidate_and_wait("prices", cache_selection::key("8"), patience);
    CHECK_FALSE(loading.contains(8));
  }
}

TEST_CASE("a cache watch that falls behind receives one invalidation of all entries") {
  const auto [count, key_size] = GENERATE(std::pair(1'025, 1), std::pair(5, 60'000));
  one_node w;
  mailbox<std::function<void()>> tasks;
  watcher slow(w.n, patience, [&](std::function<void()> f) { tasks.put(std::move(f)); });
  const auto events_after = [&, size = static_cast<std::size_t>(key_size)](int invalidations) {
    for (int i = 0; i < invalidations; ++i)
      w.n.caches().invalidate_and_wait("prices", cache_selection::key(std::string(size, 'k')), patience);
    while (tasks.size() > 0) tasks.take()();
    std::string kinds;
    while (slow.events.size() > 0) kinds += slow.events.take().front();
    return kinds;
  };
  CHECK(events_after(1) == "a");
  CHECK(events_after(count - 1) == std::string(static_cast<std::size_t>(count - 1), 'k'));
  CHECK(events_after(count) == "a");
  CHECK(events_after(1) == "k");
}

TEST_CASE("a cache watch is fresh after its first event, and tolerates a backlog within max_staleness") {
  one_node w;
  mailbox<std::function<void()>> tasks;
  watcher slow(w.n, patience, [&](std::function<void()> f) { tasks.put(std::move(f)); });
  CHECK_FALSE(slow.watch.is_fresh());
  tasks.take()();
  CHECK(eventually([&] { return slow.watch.is_fresh(); }));
  w.n.caches().invalidate_and_wait("prices", cache_selection::key("k"), patience);
  CHECK(slow.watch.is_fresh());
  slow.watch = {};
  CHECK_FALSE(slow.watch.is_fresh());
}

TEST_CASE("a cache watch is not fresh while its callback has been blocked for max_staleness") {
  one_node w;
  std::mutex blocker;
  const auto block = [&](const cache_invalidation&) { const std::scoped_lock blocked(blocker); };
  const auto watch = w.n.caches().watch("prices", block, 500ms);
  const auto behind = w.n.caches().watch("others", block, 500ms);  // It shares the blocked thread.
  const auto are_fresh = [&] { return watch.is_fresh() && behind.is_fresh(); };
  REQUIRE(eventually(are_fresh));
  {
    const std::scoped_lock blocking(blocker);
    for (const auto* cache : {"prices", "others"})
      w.n.caches().invalidate_and_wait(cache, cache_selection::key("k"), patience);
    const auto received = std::chrono::steady_clock::now();
    CHECK(eventually([&] {
      w.n.caches().invalidate("others", cache_selection::all());   // This replaces the waiting event.
      return std::chrono::steady_clock::now() - received > 550ms;  // The check's clock is coarse.
    }));
    CHECK_FALSE(watch.is_fresh());
    CHECK_FALSE(behind.is_fresh());
  }
  CHECK(eventually(are_fresh));
}

TEST_CASE("a cache watch whose callback has thrown is stale until it has discarded all entries") {
  one_node w;
  const auto refuse_keys = [](const cache_invalidation& i) {
    if (i.entries.what == cache_selection::kind::key) throw std::runtime_error("the key was not discarded");
  };
  const auto watch = w.n.caches().watch("prices", refuse_keys, 500ms);
  REQUIRE(eventually([&] { return watch.is_fresh(); }));
  w.n.caches().invalidate("prices", cache_selection::key("k"));
  CHECK(eventually([&] { return !watch.is_fresh(); }));
  w.n.caches().invalidate("prices", cache_selection::key("k"));
  CHECK(eventually([&] { return watch.is_fresh(); }));
}

TEST_CASE("a cache watch is unverified while its node has no quorum, and after the node has ended") {
  three_nodes w;
  const auto address = w[1].address();
  watcher watching(w[0], 500ms);
  // A pause of the machine can cause further events, so this checks only the latest one.
  auto wait_for = [&, last = std::string()](const std::string& event) mutable {
    return eventually([&] {
      while (watching.events.size() > 0) last = watching.events.take();
      return last == event;
    });
  };
  CHECK(wait_for("all"));
  for (const std::size_t i : {1U, 2U}) w[i].stop(0ms);
  CHECK(wait_for("all, unverified"));
  w[0].caches().invalidate("prices", cache_selection::key("k"));
  CHECK(wait_for("key k, unverified"));
  CHECK_FALSE(watching.watch.is_fresh());
  w[1] = start_node("b", w.home, {w[0].address()}, {.bind = address});
  CHECK(wait_for("all"));
  CHECK(eventually([&] { return watching.watch.is_fresh(); }));
  w[0].stop(0ms);
  CHECK_FALSE(watching.watch.is_fresh());
  CHECK(wait_for("all, unverified"));
}

TEST_CASE("invalid invalidations and cache watches are refused") {
  one_node w;
  auto& caches = w.n.caches();
  const auto code_of_both = [&](const std::string& name, const cache_selection& entries) {
    std::error_code at_once, waiting;
    caches.invalidate(name, entries, at_once);
    caches.invalidate_and_wait(name, entries, patience, waiting);
    CHECK(at_once == waiting);
    return at_once;
  };
  CHECK(code_of_both("", cache_selection::all()) == errc::bad_name);
  CHECK(code_of_both("prices", cache_selection::tag("")) == errc::bad_name);
  CHECK(code_of_both("prices", cache_selection::key(std::string(70'000, 'k'))) == errc::limit);
  CHECK(code_of([&] { std::ignore = caches.watch("", [](const auto&) {}); }) == errc::bad_name);
  CHECK(code_of([&] { watcher(w.n, 499ms); }) == errc::bad_argument);
  w.n.stop();
  CHECK(code_of_both("prices", cache_selection::all()) == errc::closed);
  CHECK(code_of([&] { watcher(w.n, 2s); }) == errc::closed);
}
