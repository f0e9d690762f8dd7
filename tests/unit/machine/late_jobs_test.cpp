// Runs that wait for a runner or for an earlier run (docs/services/jobs.md, "Missed times").
#include <algorithm>
#include <cstddef>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "catch.hpp"
#include "unit/machine/world.hpp"

using namespace coterie;
using namespace coterie::machine;

namespace {

constexpr feature_level level_9 = level_with::late_jobs - 1;

struct late_world : world {
  job_config config{.runner = "r", .when = calendar::once_schedule{now + 10s}, .params = {}};

  explicit late_world(feature_level level = newest_level) { duty(raise_level{level}); }
  answer add(std::string id = "j") { return duty(schedule_job{std::move(id), config, true, {}, {}}); }
  void wait(milliseconds d) {
    pass(d);
    do_duties();
  }
  void finish(client& c, outcome what = outcome::success, const std::string& id = "j") {
    REQUIRE(ask(c, finish_run{id, job(id).running.at(0).fence, what, "", now, 5ms}).ok());
    do_duties();
  }
  std::size_t late_count() const { return jobs_in(m).waiting_since(now - 1min).size(); }
};

}  // namespace

TEST_CASE("late: a one-time job waits for its runner without a limit, and the leader proposes nothing") {
  late_world w(GENERATE(level_9, newest_level));
  for (int i = 0; i < 100; ++i) w.add(fmt::to_string(i));
  w.wait(69s);
  CHECK(w.late_count() == 0);
  w.pass(400 * 24h);
  CHECK(w.duties(w.now, 10).empty());
  CHECK_FALSE(w.m.next_duty(w.now));
  CHECK(jobs_in(w.m).deadlines().heads().empty());
  CHECK(w.late_count() == 100);
  auto a = w.open_with_runner(1);
  REQUIRE(w.ask(a, set_places{100, {}}).ok());
  w.do_duties();
  CHECK(jobs_in(w.m).runs_of(a.epoch).all == 100);
  CHECK(w.late_count() == 0);
}

TEST_CASE("late: catch_up and the policy skip end the wait, but not within a minute") {
  late_world w;
  const auto limit = GENERATE(as<milliseconds>(), 0s, 5s, 1h);
  if (limit == 0s)
    w.config.on_misfire = misfire_policy::skip;
  else
    w.config.catch_up = limit;
  w.add();
  w.wait(10s + std::max<milliseconds>(limit, 1min));
  CHECK(w.history().empty());
  const bool is_cluster_down = GENERATE(false, true);
  w.wait(is_cluster_down ? 1min : 100ms);
  CHECK(w.job("j").last_outcome == (is_cluster_down ? outcome::skipped : outcome::unavailable));
  CHECK_FALSE(w.job("j").next);
}

TEST_CASE("late: a recurring job without a runner keeps the times of the last hour") {
  late_world w;
  w.config.when = calendar::interval_schedule{10min, {}};
  w.config.on_failure = "alarm";
  w.add();
  for (int second = 0; second < 95 * 60; ++second) w.wait(1s);
  REQUIRE(w.history().size() == 3);
  for (const auto& run : w.history()) CHECK(run.what == outcome::skipped);
  CHECK(jobs_in(w.m).all().size() == 1);  // A later time can still run, so nothing has failed.
  CHECK(w.late_count() == 1);
  w.open_with_runner(1);
  w.do_duties();
  REQUIRE(w.job("j").running.size() == 1);
  CHECK(w.job("j").running[0].scheduled == w.now - 5min);
  CHECK(w.job("j").running[0].coalesced == 6);
}

TEST_CASE("late: a one-time job waits for an earlier run") {
  late_world w;
  auto a = w.open_with_runner(1);
  const bool has_limit = GENERATE(false, true);
  if (has_limit) w.config.catch_up = 1min;
  w.add();
  w.pass(10s);
  const auto proposed = w.duties(w.now, 10);
  REQUIRE(w.duty(order_job{"j", job_order::run}).ok());
  REQUIRE(w.duty(w.duties(w.now, 10).at(0)).ok());
  REQUIRE(w.job("j").running.at(0).by_hand);
  CHECK(w.duty(proposed.at(0)).code == errc::held);
  w.pass(2h);
  CHECK(w.duties(w.now, 10).empty());
  CHECK(w.late_count() == 1);
  w.finish(a);
  CHECK(w.job("j").running.size() == (has_limit ? 0 : 1));
  CHECK_FALSE(w.job("j").next);
}

TEST_CASE("late: a one-time job that is replaced while it waits still runs once") {
  late_world w;
  w.add();
  w.wait(2h);
  w.config.retries = 1;
  REQUIRE(w.add().value == 2);
  w.wait(2h);
  CHECK(w.late_count() == 1);
  auto a = w.open_with_runner(1);
  w.do_duties();
  w.finish(a);
  CHECK(w.history().size() == 1);
  CHECK(w.job("j").last_outcome == outcome::success);
}

TEST_CASE("late: a one-time job that no node can start is tried until one can") {
  late_world w;
  auto a = w.open_with_runner(1);
  w.add();
  for (int attempt = 0; attempt < 110; ++attempt) {
    if (w.job("j").running.empty()) w.wait(1min);
    w.finish(a, outcome::unavailable);
  }
  w.wait(1min);
  CHECK(w.job("j").running.size() == 1);
}

TEST_CASE("late: a dependent run waits without a limit if its chain begins with a one-time job") {
  late_world w;
  auto a = w.open_with_runner(1);
  const bool is_recurring = GENERATE(false, true);
  if (is_recurring) w.config.when = calendar::interval_schedule{24h, w.now + 10s};
  w.add("first");
  w.config = {.runner = "r", .when = {}, .params = {}, .after = "first"};
  w.add("second");
  w.config = {.runner = "absent", .when = {}, .params = {}, .after = "second"};
  w.add("third");
  w.wait(10s);
  w.finish(a, outcome::success, "first");
  w.finish(a, outcome::success, "second");
  CHECK(w.late_count() == 0);
  w.wait(2h);
  w.open_with_runner(2, "absent");
  w.do_duties();
  CHECK(w.job("third").running.size() == (is_recurring ? 0 : 1));
}

TEST_CASE("late: a job cannot be created over an hour in the past, unless its catch_up allows that") {
  late_world w;
  w.config.when = calendar::once_schedule{w.now - 61min};
  CHECK(w.add().code == errc::bad_argument);
  w.config.catch_up = 2h;
  CHECK(w.add().ok());
}

TEST_CASE("late: the run of a removed job still counts, except in a log of level 9") {
  const auto level = GENERATE(level_9, level_with::lingering_runs);
  late_world w(level);
  w.open_with_runner(1);
  w.add();
  w.wait(11s);
  const auto fence = w.job("j").running.at(0).fence;
  REQUIRE(w.duty(unschedule_job{"j"}).ok());
  CHECK((jobs_in(w.m).find_run("j", fence) == nullptr) == (level == level_9));
}

TEST_CASE("late: declaring a job again after the upgrade changes nothing") {
  late_world w(level_9);
  auto a = w.open_with_runner(1);
  w.config.when = calendar::once_schedule{};
  if (GENERATE(false, true)) w.config.catch_up = 1h;
  w.add();
  CHECK_FALSE(w.job("j").config.catch_up);
  w.wait(1s);
  w.finish(a);
  w.duty(raise_level{newest_level});
  CHECK(w.add().value2 == 0);
  CHECK((w.job("j").config == w.config));
  w.wait(1s);
  CHECK(w.history().size() == 1);
}
