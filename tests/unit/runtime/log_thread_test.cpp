// The host's log, whose function may take its time.
#include "runtime/log_thread.hpp"

#include <array>
#include <atomic>
#include <cerrno>
#include <csignal>
#include <latch>
#include <mutex>
#include <string>
#include <vector>

#include <unistd.h>

#include "catch.hpp"
#include "support/eventually.hpp"

namespace {

using coterie::log_line;
using coterie::runtime::log_thread;
using coterie::runtime::signal_mask;
using lines = std::vector<std::string>;

TEST_CASE("who says something does not wait for the log, and what it can't take is counted") {
  lines seen;
  std::latch begun(1), goes_on(1);
  log_thread log(
      signal_mask::all(),
      [&](const log_line& line) {
        seen.push_back(line.text);
        if (seen.size() > 1) return;
        begun.count_down();
        goes_on.wait();
      },
      nullptr, 100);
  log.say({.text = "first"});
  begun.wait();
  for (int i = 0; i < 30; ++i) log.say({.text = "ten bytes " + std::to_string(i % 10)});
  goes_on.count_down();
  log.stop();
  REQUIRE(seen.size() == 10);
  CHECK(seen[8] == "ten bytes 7");
  CHECK(seen[9] == "the log output was not read fast enough: 22 lines dropped here");
}

TEST_CASE("a log function that writes to a closed pipe gets EPIPE, and the process survives") {
  std::array<int, 2> ends{};
  REQUIRE(::pipe(ends.data()) == 0);
  ::close(ends[0]);
  const auto handler = std::signal(SIGPIPE, SIG_DFL);
  std::atomic<int> failures = 0;
  const auto write = [&](const log_line& line) {
    if (::write(ends[1], line.text.data(), line.text.size()) < 0 && errno == EPIPE) ++failures;
  };
  log_thread log(signal_mask::of_this_thread(), write, nullptr);
  // The signal of the first line is still pending when the thread sets its mask for the second.
  for (int lines_so_far = 1; lines_so_far <= 2; ++lines_so_far) {
    log.say({.text = "line"});
    CHECK(coterie::test::eventually([&] { return failures.load(); }, lines_so_far));
  }
  log.stop();
  CHECK(std::signal(SIGPIPE, handler) == SIG_DFL);
  ::close(ends[1]);
}

TEST_CASE("all that was said is in the log before it ends, and what is said later, too") {
  lines seen;
  log_thread log(
      signal_mask::all(), [&](const log_line& line) { seen.push_back(line.text); }, nullptr);
  for (int i = 0; i < 100; ++i) log.say({.text = std::to_string(i)});
  log.stop();
  CHECK(seen.size() == 100);
  log.say({.text = "later"});
  CHECK(seen.back() == "later");
}

}  // namespace
