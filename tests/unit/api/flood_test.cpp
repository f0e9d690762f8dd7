// A host that asks more of its node than that can do. It costs the host time, and never the node's place in the
// cluster.
#include <atomic>
#include <thread>

#include "catch.hpp"
#include "nodes.hpp"

namespace {

using namespace coterie;
using namespace coterie::test;

std::string leader_of(const node& n) {
  for (const auto& m : n.members())
    if (m.leader) return m.name;
  return "";
}

TEST_CASE("a million calls in a loop cost a node neither its lock nor its leader", "[timing]") {
  three_nodes w({.session_ttl = 10s});
  auto& n = w[0];
  auto work = n.locks().get("work");
  work.lock();
  const auto fence = work.fence();
  const auto leader = leader_of(n);
  REQUIRE_FALSE(leader.empty());

  auto prices = n.caches().get<int, int>("prices", [](const int& k) { return k; });
  auto rate = n.caches().reference<int>("rate", [] { return 1; });
  auto names = n.caches().get<int, int>("names", [](const int& k) { return k; });
  auto far = w[1].caches().get<int, int>("names", [](const int& k) { return k; });
  constexpr int removed = 300'000;
  CHECK(*far.get(removed - 1) == removed - 1);
  std::atomic<int> refused = 0, failed = 0;
  std::vector<std::thread> threads;
  const auto repeat = [&](int times, auto f) {
    threads.emplace_back([times, f] {
      for (int i = 0; i < times; ++i) f(i);
    });
  };
  repeat(removed, [&](int i) { names.remove(i); });
  repeat(300'000, [&](int i) { i % 10 == 0 ? prices.remove_all() : prices.put(i, i); });
  repeat(100'000, [&](int) { rate.reset(); });
  repeat(290'000, [&](int i) {
    std::error_code ec;
    n.messages().publish("news", std::string(i % 100 == 0 ? 60'000 : 20, 'x'), ec);
    if (ec) ++(ec == errc::limit ? refused : failed);
  });
  repeat(5'000, [&](int i) {
    std::error_code ec;
    prices.invalidate_and_wait(i, 0ms, ec);
  });
  repeat(5'000, [&](int) { n.locks().get("work").async_try_lock(0ms).start([](const auto&) {}); });
  for (auto& t : threads) t.join();

  CHECK(n.open_journal("after").append({"t", "m"}) > 0);
  CHECK(work.held());
  CHECK(work.fence() == fence);
  CHECK(leader_of(n) == leader);
  work.unlock();
  CHECK(eventually([&] { return !far.contains(removed - 1); }));  // whatever was joined on the way
  CHECK(failed == 0);
}

}  // namespace
