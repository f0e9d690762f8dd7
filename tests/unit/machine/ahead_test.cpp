// Runs claimed ahead of their time, so that they begin on it (docs/services/jobs.md, "On time"; tests/model/ahead.cpp).
#include "catch.hpp"
#include "world.hpp"

using namespace coterie;
using namespace coterie::machine;

namespace {

struct early_world : world {
  client a;
  wall_time next;

  explicit early_world(milliseconds every = 10s, overlap_policy overlap = overlap_policy::skip) {
    REQUIRE(duty(raise_level{newest_level}).ok());
    a = open_with_runner(1);
    job_config c{.runner = "r", .when = calendar::interval_schedule{every, {}}, .params = {}};
    c.on_overlap = overlap;
    REQUIRE(duty(schedule_job{"j", c, false, {}, {}}).ok());
    do_duties();
    next = *job("j").next;
  }
  std::vector<command_body> due() {
    auto o = look(now);
    o.ahead = 100ms;
    return duties(o, 10);
  }
  /// To so long before the next time, where it is claimed.
  void claim(milliseconds before = 50ms) {
    now = next - before;
    const auto found = due();
    REQUIRE(found.size() == 1);
    REQUIRE(duty(found[0]).ok());
  }
};

}  // namespace

TEST_CASE("a run is claimed 100 ms before its time, and begins on it") {
  early_world w;
  w.now = w.next - 101ms;
  CHECK(w.due().empty());
  w.claim(100ms);
  const auto claimed = w.seen<run_claimed>();
  REQUIRE(claimed.size() == 1);
  CHECK(claimed[0].begins == w.next);
  CHECK(claimed[0].run.scheduled == w.next);
  CHECK(w.job("j").next == w.next + 10s);
  CHECK(w.due().empty());
}

TEST_CASE("what takes the job back waits until the run has begun") {
  early_world w;
  w.claim();
  auto config = w.job("j").config;
  config.params["x"] = job_param(true);
  const auto take_back = [&](int how) {
    return how == 0   ? w.duty(unschedule_job{"j"})
           : how == 1 ? w.duty(order_job{"j", job_order::pause})
                      : w.duty(schedule_job{"j", config, true, {}, {}});
  };
  const auto how = GENERATE(0, 1, 2);
  const auto early = take_back(how);
  CHECK(early.code == errc::unavailable);
  CHECK(early.value == 50);  // ms to wait
  CHECK(w.job("j").version == 1);
  SECTION("then it is done") { w.pass(50ms); }
  SECTION("a time that was set back makes nobody wait for long") {
    w.now -= 3h;
    REQUIRE(w.duty(set_time{w.now, -3h}).ok());
  }
  CHECK(take_back(how).ok());
}

TEST_CASE("a claim ahead that is handed back begins on another node, on time, and nothing takes the job back before") {
  early_world w;
  auto b = w.open_with_runner(2);
  w.claim();
  const auto run = w.job("j").running.front();
  const bool first = run.session == w.a.epoch;
  auto& from = first ? w.a : b;
  const auto to = first ? b.epoch : w.a.epoch;
  REQUIRE(w.ask(from, unregister_runner{"r"}).ok());
  REQUIRE(w.ask(from, finish_run{"j", run.fence, outcome::unavailable, "gone", w.now, {}}).ok());
  CHECK(w.duty(unschedule_job{"j"}).code == errc::unavailable);
  w.pass(49ms);
  w.do_duties();
  CHECK(w.job("j").running.empty());
  w.pass(1ms);
  w.do_duties();
  REQUIRE(w.job("j").running.size() == 1);
  CHECK(w.job("j").running[0].session == to);
  CHECK(w.job("j").running[0].attempt == 2);
}

TEST_CASE("a job that is busy, or due again at once, is claimed at its time") {
  SECTION("busy") {
    early_world w(10s, GENERATE(overlap_policy::skip, overlap_policy::queue_one));
    w.claim();
    w.next += 10s;
    w.now = w.next - 50ms;
    CHECK(w.due().empty());
    // Nor is a claim taken that was proposed before that was known.
    fire_job f{.id = "j", .version = 1, .scheduled = w.next, .owner = w.a.epoch, .what = {}, .next = w.next + 10s};
    CHECK_FALSE(w.duty(f).ok());
    w.now = w.next;
    CHECK(w.due().size() == 1);
  }
  SECTION("often") {
    early_world w(900ms);
    w.now = w.next - 50ms;
    CHECK(w.due().empty());
  }
}

TEST_CASE("nothing is claimed long before its time, and nothing at all before the second level") {
  early_world w;
  fire_job f{.id = "j", .version = 1, .scheduled = w.next, .owner = w.a.epoch, .what = {}, .next = w.next + 10s};
  w.now = w.next - 1001ms;
  CHECK_FALSE(w.duty(f).ok());
  world old;
  const auto c = old.open_with_runner(1);
  old.duty(
      schedule_job{"j", {.runner = "r", .when = calendar::interval_schedule{10s, {}}, .params = {}}, false, {}, {}});
  old.do_old_duties();
  f.scheduled = *old.job("j").next;
  f.next = f.scheduled + 10s;
  f.owner = c.epoch;
  old.now = f.scheduled - 1ms;
  CHECK_FALSE(old.duty(f).ok());
  old.pass(1ms);
  CHECK(old.duty(f).ok());
}
