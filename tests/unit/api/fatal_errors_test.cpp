// What an embedding application sees of errors that end its node. They affect the whole process, so each has a child.
#include <csignal>
#include <cstdlib>

#include <sys/resource.h>

#include "base/assert.hpp"
#include "catch.hpp"
#include "contract/store_process.hpp"
#include "nodes.hpp"

using namespace coterie;
using namespace coterie::test;

constexpr int aborted_by_assertion = 86;  // This is an exit status.

TEST_CASE("child: fail an assertion", "[.failed_assertion]") {
  std::signal(SIGABRT, [](int) { std::_Exit(aborted_by_assertion); });
  COTERIE_ASSERT(false);
}

TEST_CASE("a failed assertion aborts the process", "[native]") {
  const int status = child_process("[failed_assertion]", "", -1).wait();
  REQUIRE(WIFEXITED(status));
  CHECK(WEXITSTATUS(status) == aborted_by_assertion);
}

TEST_CASE("child: fail a write to the disk", "[.failed_write]") {
  one_node w;
  w.n.kv().put("k", "before");
  std::signal(SIGXFSZ, SIG_IGN);
  rlimit original{};
  REQUIRE(::getrlimit(RLIMIT_FSIZE, &original) == 0);
  const rlimit no_bytes{0, original.rlim_max};
  REQUIRE(::setrlimit(RLIMIT_FSIZE, &no_bytes) == 0);
  const auto pending = code_of([&] { w.n.kv().put("k", "during"); });
  REQUIRE(::setrlimit(RLIMIT_FSIZE, &original) == 0);
  CHECK(pending);
  CHECK(eventually([&] { return w.n.state() == node_state::failed; }));
  CHECK(code_of([&] { w.n.kv().put("k", "after"); }) == errc::closed);
}

TEST_CASE("after a failed write to the disk, the application survives and its calls fail with closed", "[native]") {
  CHECK(child_process("[failed_write]", "", -1).wait() == 0);
}
