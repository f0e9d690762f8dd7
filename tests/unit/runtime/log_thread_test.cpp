// The host's log, whose function may take its time.
#include "runtime/log_thread.hpp"

#include <latch>
#include <mutex>
#include <string>
#include <vector>

#include "catch.hpp"

namespace {

using coterie::runtime::log_thread;
using coterie::runtime::signal_mask;
using lines = std::vector<std::string>;

TEST_CASE("who says something does not wait for the log, and what it can't take is counted") {
  lines seen;
  std::latch begun(1), goes_on(1);
  log_thread log(
      signal_mask::all(),
      [&](const std::string& line) {
        seen.push_back(line);
        if (seen.size() > 1) return;
        begun.count_down();
        goes_on.wait();
      },
      nullptr, 100);
  log.say("first");
  begun.wait();
  for (int i = 0; i < 30; ++i) log.say("ten bytes " + std::to_string(i % 10));
  goes_on.count_down();
  log.stop();
  REQUIRE(seen.size() == 10);
  CHECK(seen[8] == "ten bytes 7");
  CHECK(seen[9] == "warn  the log output was not read fast enough: 22 lines dropped here");
}

TEST_CASE("all that was said is in the log before it ends, and what is said later, too") {
  lines seen;
  log_thread log(
      signal_mask::all(), [&](const std::string& line) { seen.push_back(line); }, nullptr);
  for (int i = 0; i < 100; ++i) log.say(std::to_string(i));
  log.stop();
  CHECK(seen.size() == 100);
  log.say("later");
  CHECK(seen.back() == "later");
}

}  // namespace
