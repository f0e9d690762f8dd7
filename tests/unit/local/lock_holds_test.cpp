// Holds of threads: each thread sees its own, and what it leaves behind is told.
#include "local/lock_holds.hpp"

#include <cstdlib>
#include <thread>
#include <vector>

#include <sys/wait.h>
#include <unistd.h>

#include "catch.hpp"

namespace {

using coterie::local::lock_grant;
using coterie::local::lock_holds;

std::shared_ptr<lock_grant> grant(std::string name, std::uint64_t fence) {
  auto g = std::make_shared<lock_grant>();
  g->name = std::move(name);
  g->fence = fence;
  return g;
}

TEST_CASE("a forked child that exits does not release its parent's holds") {
  const auto table = std::make_shared<lock_holds>([](lock_grant&) { std::_Exit(1); },
                                                  [parent = ::getpid()] { return ::getpid() != parent; });
  table->add(grant("a", 7));
  const pid_t child = ::fork();
  if (child == 0) {
    // Thread-local objects are destroyed first. The test runner's own exit handlers must not run.
    std::atexit([] { std::_Exit(0); });
    std::exit(2);
  }
  table->remove(*table->find("a"));
  int status = -1;
  REQUIRE(::waitpid(child, &status, 0) == child);
  CHECK(status == 0);
}

TEST_CASE("a thread finds only its own hold, by name") {
  const auto table = std::make_shared<lock_holds>([](lock_grant&) {});
  CHECK(table->find("a") == nullptr);
  table->add(grant("a", 7));
  table->add(grant("b", 8));
  REQUIRE(table->find("a") != nullptr);
  CHECK(table->find("a")->grant->fence == 7);
  CHECK(table->find("b")->grant->fence == 8);
  bool other_sees = true;
  std::thread([&] { other_sees = table->find("a") != nullptr; }).join();
  CHECK_FALSE(other_sees);
  table->remove(*table->find("a"));
  CHECK(table->find("a") == nullptr);
  CHECK(table->find("b") != nullptr);
  table->remove(*table->find("b"));
}

TEST_CASE("a thread may hold very many, of two nodes") {
  const auto one = std::make_shared<lock_holds>([](lock_grant&) {});
  const auto two = std::make_shared<lock_holds>([](lock_grant&) {});
  const auto name = [](std::uint64_t i) { return "lock-" + std::to_string(i); };
  for (std::uint64_t i = 0; i < 20'000; ++i) {
    one->add(grant(name(i), i));
    if (i % 2 == 0) two->add(grant(name(i), i + 1));
  }
  for (std::uint64_t i = 0; i < 20'000; i += 3) one->remove(*one->find(name(i)));
  for (std::uint64_t i = 0; i < 20'000; ++i) {
    const auto *a = one->find(name(i)), *b = two->find(name(i));
    REQUIRE((a == nullptr) == (i % 3 == 0));
    REQUIRE((b == nullptr) == (i % 2 != 0));
    if (a != nullptr) REQUIRE(a->grant->fence == i);
    if (b != nullptr) REQUIRE(b->grant->fence == i + 1);
  }
  for (std::uint64_t i = 0; i < 20'000; ++i)
    for (const auto& table : {one, two})
      if (auto* h = table->find(name(i))) table->remove(*h);
}

TEST_CASE("two nodes in one process do not share holds") {
  const auto one = std::make_shared<lock_holds>([](lock_grant&) {});
  const auto two = std::make_shared<lock_holds>([](lock_grant&) {});
  one->add(grant("a", 1));
  CHECK(two->find("a") == nullptr);
  one->remove(*one->find("a"));
}

TEST_CASE("a thread that ends while holding tells each hold once") {
  std::vector<std::uint64_t> told;
  const auto table = std::make_shared<lock_holds>([&](lock_grant& g) { told.push_back(g.fence); });
  std::thread([&] {
    table->add(grant("a", 1));
    table->add(grant("b", 2));
    table->add(grant("c", 3));
    table->remove(*table->find("b"));
  }).join();
  CHECK(told == std::vector<std::uint64_t>{1, 3});
}

TEST_CASE("a closed table is told nothing, and may be gone before its threads") {
  int told = 0;
  auto table = std::make_shared<lock_holds>([&](lock_grant&) { ++told; });
  std::thread([&] {
    table->add(grant("a", 1));
    table->close();
    table.reset();
  }).join();
  CHECK(told == 0);
}

}  // namespace
