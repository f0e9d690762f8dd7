// The guarantees of cache_manager::remove() (docs/services/caches.md).
#include <future>
#include <memory>
#include <string>
#include <system_error>
#include <tuple>
#include <utility>

#include "contract/hosts.hpp"

using namespace coterie;
using namespace coterie::test;

namespace {

const cache_settings small_cache{.max_entries = 10, .serve_unverified = true};

cache<int, int> constant_cache(node& n, int value) {
  return n.caches().get<int, int>(
      "prices", [value](const int&) { return value; }, small_cache);
}

}  // namespace

TEST_CASE("a cache keeps its contents and first loader until it is removed, and its handles then fail") {
  one_node w;
  constant_cache(w.n, 1).put(7, 70);
  auto old = constant_cache(w.n, 2);
  const auto held = old.get(7);
  CHECK(*old.get(1) == 1);
  CHECK(w.n.caches().remove("prices"));
  CHECK_FALSE(w.n.caches().remove("prices"));
  CHECK(*held == 70);

  auto fresh = constant_cache(w.n, 3);
  CHECK(*fresh.get(7) == 3);
  CHECK(code_of([&] { old.get(7); }) == errc::closed);
  CHECK(code_of([&] { old.visit(7, [](int) {}); }) == errc::closed);
  CHECK(code_of([&] { old.peek(7); }) == errc::closed);
  CHECK(code_of([&] { old.keys(); }) == errc::closed);
  CHECK(code_of([&] { old.put(7, 0); }) == errc::closed);
  CHECK(code_of([&] { old.remove_all(); }) == errc::closed);
  CHECK(code_of([&] { old.invalidate_and_wait(7); }) == errc::closed);
  CHECK(code_of([&] { std::ignore = old.on_event([](const cache_event<int>&) {}); }) == errc::closed);
  CHECK(fresh.contains(7));
  w.n.stop();
  CHECK(w.n.caches().remove("prices"));
}

TEST_CASE("every removal of a cache waits for a running load or refresh, while the name is already free") {
  const bool is_refresh = GENERATE(false, true);
  one_node w;
  mailbox<bool> started, may_return;
  auto captured = std::make_shared<int>(1);
  const std::weak_ptr<int> loader = captured;
  auto old = w.n.caches().get<int, int>("prices",
                                        [&, value = std::move(captured)](const int&) {
                                          started.put(true);
                                          may_return.take();
                                          return *value;
                                        },
                                        {.max_entries = 10, .serve_unverified = true, .refresh_after_write = 0ms});
  if (is_refresh) old.put(1, 1);
  auto load = std::async(std::launch::async, [&] { return *old.get(1); });
  started.take();

  const auto remove = [&] {
    w.n.caches().remove("prices");
    return loader.expired();
  };
  auto first = std::async(std::launch::async, remove);
  REQUIRE(eventually([&] { return code_of([&] { old.peek(1); }); }, errc::closed));
  CHECK(*constant_cache(w.n, 2).get(1) == 2);
  auto second = std::async(std::launch::async, remove);
  REQUIRE(eventually([&] { return w.n.caches().names().empty(); }));
  CHECK_FALSE(loader.expired());
  may_return.put(true);
  CHECK(first.get());
  CHECK(second.get());
  CHECK(load.get() == 1);
}

TEST_CASE("a cache cannot be removed by its own loader or listener, but by the destructor of its loader") {
  mailbox<std::error_code> codes;
  one_node w;
  const auto remove = [&] {
    std::error_code ec;
    w.n.caches().remove("prices", ec);
    codes.put(ec);
  };
  auto prices = w.n.caches().get<int, int>(
      "prices",
      [remove, component = std::shared_ptr<void>(nullptr, [remove](void*) { remove(); })](const int&) {
        remove();
        return 1;
      },
      small_cache);
  CHECK(*prices.get(1) == 1);
  CHECK(codes.take() == errc::in_callback);
  const auto listener = prices.on_event([remove](const cache_event<int>& e) {
    if (e.key == 2) remove();
  });
  prices.put(2, 2);
  CHECK(codes.take() == errc::in_callback);
  CHECK(w.n.caches().remove("prices"));
  CHECK(codes.take() == std::error_code());
}

TEST_CASE("a cache that is opened again sends and receives invalidations, and a removal affects no other node") {
  hosts w(2);
  auto remote = constant_cache(w[1], 1);
  remote.get(1);
  constant_cache(w[0], 1).get(1);
  REQUIRE(w[0].caches().remove("prices"));
  remote.invalidate_and_wait(2, patience);
  CHECK(remote.contains(1));

  auto reopened = constant_cache(w[0], 2);
  reopened.invalidate_and_wait(1, patience);
  CHECK_FALSE(remote.contains(1));
  reopened.get(3);
  remote.invalidate_and_wait(3, patience);
  CHECK_FALSE(reopened.contains(3));
}

TEST_CASE("removed caches do not count towards the limit of open caches") {
  one_node w;
  for (int i = 0; i < 1'030; ++i) {
    const auto name = "cache " + std::to_string(i);
    w.n.caches().get<int, int>(
        name, [](const int& key) { return key; }, small_cache);
    w.n.caches().remove(name);
  }
  CHECK(w.n.caches().names().empty());
}
