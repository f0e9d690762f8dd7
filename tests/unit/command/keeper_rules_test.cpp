// These cases cover the races that tests/integration/commands.py cannot arrange with real processes.
#include <csignal>

#include <sys/wait.h>

#include "catch.hpp"
#include "keeper/rules.hpp"

namespace coterie::command {
namespace {

using enum process_info::activity;
using deliveries = std::vector<keeper_rules::delivery>;
constexpr pid_t session = 5, caller = 6, keeper = 10, leader = 11;
constexpr int succeeded = W_EXITCODE(0, 0), terminated = W_EXITCODE(0, SIGTERM);
const keeper_rules::setup usual{keeper, leader, session, caller};
const process_info shell{leader, keeper, leader, session, "sh"}, orphan{12, keeper, 12, session, "timeout"};
const deliveries kills_own_group{{-leader, SIGKILL}}, kills_orphan_too{{-leader, SIGKILL}, {-12, SIGKILL}};

TEST_CASE("a keeper does not wait without leftovers") {
  keeper_rules rules(usual);
  CHECK_FALSE(rules.decide({.descendants = {shell}}).is_finished);
  CHECK(rules.decide({.status = GENERATE(succeeded, terminated), .descendants = {shell}}).is_finished);
}

TEST_CASE("a runnable leftover gets one second to become a daemon") {
  keeper_rules rules(usual);
  auto leftover = orphan;
  leftover.state = runnable;
  const auto look = [&] { return rules.decide({.status = succeeded, .descendants = {leftover}}); };
  for (std::chrono::milliseconds waited{}; waited.count() < 1'000;) {
    const auto d = look();
    REQUIRE(d.signals.empty());
    waited += d.look_again_in;
  }
  const bool detaches = GENERATE(true, false);
  if (detaches) leftover.session = leftover.pid;
  const auto d = look();
  CHECK(d.is_finished == detaches);
  CHECK(d.signals == (detaches ? kills_own_group : kills_orphan_too));
}

TEST_CASE("a keeper names only the leftovers that it kills, and only once") {
  auto dying = orphan, privileged = orphan, daemon = orphan;
  dying.is_dying = true;
  privileged.can_signal = false;
  daemon.session = daemon.pid;
  const std::vector<process_info> tree{shell, dying, privileged, daemon, {13, keeper, leader, session, "tee"}};
  keeper_rules rules(usual);
  SECTION("the command exits") {
    const auto named = rules.decide({.status = succeeded, .descendants = tree}).leftovers;
    REQUIRE(named.size() == 1);
    CHECK(named[0].name == "tee");
  }
  SECTION("the whole command is killed") {
    CHECK(rules.decide({.request = SIGKILL, .descendants = tree}).leftovers.empty());
  }
  CHECK(rules.decide({.status = succeeded, .descendants = tree}).leftovers.empty());
}

TEST_CASE("a wrapper's program can finish even if SIGTERM reaches the wrapper before the keeper") {
  keeper_rules rules(usual);
  const auto look = [&](std::optional<int> request) { return rules.decide({request, terminated, false, {orphan}}); };
  CHECK(look({}).signals.empty());
  CHECK(look(SIGTERM).signals == deliveries{{-leader, SIGTERM}, {-leader, SIGCONT}, {-12, SIGTERM}, {-12, SIGCONT}});
  for (int i = 0; i < 1'000; ++i) REQUIRE(look({}).signals.empty());
  CHECK(look(SIGKILL).signals == kills_orphan_too);
}

TEST_CASE("a keeper kills parents before their children, whatever their IDs") {
  const std::vector<process_info> tree{
      shell, {30, leader, 30, session, "timeout"}, {31, 30, 30, session, "sh"}, {8, 31, 8, session, "timeout"}};
  CHECK(keeper_rules(usual).decide({.request = SIGKILL, .descendants = tree}).signals ==
        deliveries{{-leader, SIGKILL}, {-30, SIGKILL}, {-8, SIGKILL}});
}

TEST_CASE("a keeper waits for a command of another user until that is abandoned") {
  keeper_rules rules(usual);
  auto privileged = shell;
  privileged.can_signal = false;
  CHECK_FALSE(rules.decide({.request = GENERATE(SIGTERM, SIGKILL), .descendants = {privileged}}).is_finished);
  CHECK_FALSE(rules.decide({.request = abandon_unreachable, .descendants = {privileged, orphan}}).is_finished);
  CHECK(rules.decide({.descendants = {privileged}}).is_finished);
}

TEST_CASE("a reload does not make a daemon under su part of the command") {
  keeper_rules rules(usual);
  const std::vector<process_info> tree{shell, {20, leader, leader, session, "su"}, {12, 20, 12, 12}};
  rules.decide({.request = SIGHUP, .descendants = tree});
  const int status = GENERATE(as<int>{}, succeeded, W_EXITCODE(0, SIGHUP), W_EXITCODE(128 + SIGHUP, 0));
  CHECK(rules.decide({.status = status, .descendants = tree}).signals ==
        (status == succeeded ? kills_own_group : kills_orphan_too));
}

TEST_CASE("what an interrupted su leaves is killed, and what an earlier su has left is a daemon") {
  keeper_rules rules(usual);
  const process_info su{20, leader, leader, session, "su"}, left{12, keeper, 12, 21};
  rules.decide({.descendants = {shell, su, {21, 20, 21, 21}}});
  for (int i = 0; i < 5; ++i) rules.decide({.descendants = {shell, su, left}});
  const int looks_without_su = GENERATE(0, 1, 2);
  for (int i = 0; i < looks_without_su; ++i) rules.decide({.descendants = {shell, left}});
  CHECK(rules.decide({.status = W_EXITCODE(124, 0), .descendants = {left}}).signals ==
        (looks_without_su < 2 ? kills_orphan_too : kills_own_group));
}

TEST_CASE("a keeper kills neither the caller's group nor what a daemon runs under su") {
  const std::vector<process_info> tree{
      shell, {12, leader, caller, session}, {20, leader, 20, 20, "su"}, {21, 20, 21, 21}};
  CHECK(keeper_rules(usual).decide({.request = SIGKILL, .descendants = tree}).signals ==
        deliveries{{-leader, SIGKILL}, {12, SIGKILL}});
}

TEST_CASE("a keeper never takes the terminal from another job") {
  keeper_rules rules({keeper, leader, session, caller, true});
  auto prompt = shell;
  prompt.state = stopped;
  for (const int request : {SIGWINCH, SIGWINCH, SIGCONT, SIGTTIN})
    CHECK_FALSE(rules.decide({request, {}, true, {prompt}, 99}).give_terminal_to);
  CHECK_FALSE(rules.decide({.status = succeeded, .foreground = 99}).give_terminal_to);
}

}  // namespace
}  // namespace coterie::command
