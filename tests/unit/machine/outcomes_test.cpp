// What follows from the end of a run: jobs that come after it, and the report of a failure (docs/services/jobs.md).
#include "catch.hpp"
#include "unit/machine/world.hpp"

using namespace coterie;
using namespace coterie::machine;

namespace {

struct outcome_world : world {
  client a;

  explicit outcome_world(feature_level level = newest_level) {
    duty(raise_level{level});
    a = open_with_runner(1);
    ask(a, register_runner{"alarm"});
  }
  static job_config every_minute() {
    return {.runner = "r", .when = calendar::interval_schedule{60s, {}}, .params = {}};
  }
  static job_config after(std::string id) { return {.runner = "r", .when = {}, .params = {}, .after = std::move(id)}; }
  answer add(std::string id, job_config c) { return duty(schedule_job{std::move(id), std::move(c), true, {}, {}}); }
  void go_to(wall_time t) {
    now = t;
    do_duties();
  }
  void finish(const std::string& id, outcome what, const std::string& message = {}) {
    REQUIRE(ask(a, finish_run{id, job(id).running.at(0).fence, what, message, now, 5ms}).ok());
    do_duties();
  }
  void run(const std::string& id, outcome what) {
    go_to(job(id).next.value());
    finish(id, what, "the disk is full");
  }
  /// "job outcome attempt" of each report there is.
  std::vector<std::string> reports() const {
    std::vector<std::string> all;
    for (const auto& [id, j] : jobs_in(m).all()) {
      if (j.config.runner != "alarm") continue;
      const auto param = [&p = j.config.params](const char* name) { return std::get<job_param>(p.at(name)); };
      all.push_back(fmt::format("{} {} {}", std::get<std::string>(param("job")),
                                std::get<std::string>(param("outcome")), std::get<std::int64_t>(param("attempt"))));
    }
    return all;
  }
};

}  // namespace

TEST_CASE("a job runs after each success of another, and after nothing else") {
  outcome_world w;
  REQUIRE(w.add("upload", w.after("dump")).ok());
  w.add("tell", w.after("upload"));
  w.add("dump", w.every_minute());
  w.run("dump", outcome::failed);
  CHECK(w.job("upload").history_count == 0);
  CHECK_FALSE(last_success(w.job("dump")));
  w.run("dump", outcome::success);
  const auto success = w.now;
  REQUIRE(w.job("upload").running.size() == 1);
  CHECK(w.job("upload").running[0].follows);
  CHECK(w.job("tell").running.empty());
  w.finish("upload", outcome::success);
  w.finish("tell", outcome::success);
  w.run("dump", outcome::failed);
  CHECK(last_success(w.job("dump")) == success);

  decltype(w.m) again;
  again.restore(w.disk.in_memory_part());
  CHECK(again.digest() == w.m.digest());
  w.m = std::move(again);
  w.duty(order_job{"upload", job_order::pause});
  w.run("dump", outcome::success);
  CHECK(w.job("upload").running.empty());
  CHECK(w.job("upload").history_count == 2);
  w.duty(unschedule_job{"dump"});
  w.go_to(w.now + 30 * 24h);
  CHECK(jobs_in(w.m).all().size() == 2);  // they are not done
}

TEST_CASE("a follower without a node waits with one run, for as long as its catch_up") {
  outcome_world w;
  auto c = w.after("dump");
  c.runner = "elsewhere";
  c.on_failure = "alarm";
  w.add("upload", c);
  w.add("dump", w.every_minute());
  for (int i = 0; i < 3; ++i) w.run("dump", outcome::success);
  REQUIRE(w.job("upload").owed.size() == 1);
  const bool comes = GENERATE(true, false);
  if (comes) w.open_with_runner(2, "elsewhere");
  w.go_to(w.now + (comes ? 57min : 59min));
  CHECK(w.job("upload").owed.empty());
  CHECK(w.job("upload").running.size() == (comes ? 1 : 0));
  CHECK(w.reports() == (comes ? std::vector<std::string>() : std::vector<std::string>{"upload skipped 1"}));
}

TEST_CASE("reports wait for their runner, and one job has only so many") {
  outcome_world w;
  auto c = w.every_minute();
  c.on_failure = "alarm";
  w.add("j", c);
  w.ask(w.a, unregister_runner{"alarm"});
  for (int i = 0; i < 105; ++i) w.run("j", outcome::failed);
  CHECK(w.reports().size() == 100);
  w.ask(w.a, register_runner{"alarm"});
  w.ask(w.a, set_places{200, {}});
  w.do_duties();
  w.finish("j.failure.1", outcome::success);
  w.run("j", outcome::failed);
  CHECK(w.reports().size() == 100);
  CHECK(jobs_in(w.m).all().contains("j.failure.106"));
}

TEST_CASE("a success of an earlier level is not forgotten by the next failure") {
  outcome_world w(3);
  w.add("j", w.every_minute());
  w.pass(1min);
  w.do_old_duties();
  REQUIRE(w.ask(w.a, finish_run{"j", w.job("j").running.at(0).fence, outcome::success, "", w.now, {}}).ok());
  const auto success = w.now;
  w.duty(raise_level{newest_level});
  w.run("j", outcome::failed);
  CHECK(last_success(w.job("j")) == success);
}

TEST_CASE("jobs can't follow each other in a circle, nor one without a bound") {
  outcome_world w;
  CHECK(w.add("a", w.after("a")).code == errc::bad_argument);
  w.add("a", w.after("c"));
  w.add("b", w.after("a"));
  CHECK(w.add("c", w.after("b")).code == errc::bad_argument);
  for (int i = 0; i < 99; ++i) REQUIRE(w.add(fmt::to_string(i), w.after("a")).ok());
  CHECK(w.add("more", w.after("a")).code == errc::limit);
  auto other = w.after("a");
  other.retries = 1;
  CHECK(w.add("b", other).ok());
  CHECK(w.add("none", w.after("")).code == errc::bad_cron);
}

TEST_CASE("a failure is reported once, when it is not tried again") {
  outcome_world w;
  auto c = w.every_minute();
  c.on_failure = "alarm";
  c.retries = 1;
  using reports = std::vector<std::string>;
  SECTION("after its last retry") {
    w.add("j", c);
    w.run("j", outcome::failed);
    CHECK(w.reports().empty());
    w.go_to(w.now + 30s);
    w.finish("j", outcome::failed, "still full");
    CHECK(w.reports() == reports{"j failed 2"});
    const auto claimed = w.seen<run_claimed>().at(0);
    CHECK(claimed.runner == "alarm");
    CHECK(std::get<job_param>(claimed.params.at("message")) == job_param("still full"));
    w.finish(claimed.run.job, outcome::success);
    w.duty(unschedule_job{"j"});
    w.go_to(w.now + 1h);
    CHECK(jobs_in(w.m).all().empty());
  }
  SECTION("when the next time takes the place of its retry") {
    c.retry_pause = 1h;
    w.add("j", c);
    w.run("j", outcome::failed);
    w.run("j", outcome::success);
    CHECK(w.reports() == reports{"j failed 1"});
  }
  SECTION("when it is lost") {
    w.add("j", c);
    w.go_to(w.job("j").next.value());
    w.expire(w.a);
    CHECK(w.reports() == reports{"j lost 1"});
  }
  SECTION("when no node has its runner") {
    c.runner = "nowhere";
    c.when = calendar::interval_schedule{24h, {}};
    w.add("j", c);
    w.go_to(w.job("j").next.value() + 1h);
    CHECK(w.reports().empty());
    w.go_to(w.now + 100ms);
    CHECK(w.reports() == reports{"j unavailable 1"});
  }
  SECTION("but not when somebody cancels it, or a retry ends well") {
    w.add("j", c);
    w.go_to(w.job("j").next.value());
    w.duty(order_job{"j", job_order::cancel});
    w.finish("j", outcome::failed);
    w.run("j", outcome::failed);
    w.go_to(w.now + 30s);
    w.finish("j", outcome::success);
    CHECK(w.reports().empty());
  }
}
