// What the schedule does not say: runs that wait, that are cancelled, repeated or asked for, and jobs that pause
// (docs/services/jobs.md).
#include <algorithm>
#include <set>

#include "base/random.hpp"
#include "catch.hpp"
#include "world.hpp"

using namespace coterie;
using namespace coterie::machine;

namespace {

struct job_world : world {
  client a;

  explicit job_world(overlap_policy overlap = overlap_policy::skip, job_config c = {}) {
    REQUIRE(duty(raise_level{newest_level}).ok());
    a = open_with_runner(1);
    c.runner = "r";
    c.when = calendar::interval_schedule{10s, {}};
    c.on_overlap = overlap;
    REQUIRE(duty(schedule_job{"j", c, false, {}, {}}).ok());
  }
  const job_record& j() const { return job("j"); }
  /// To the next time, or some of them.
  void fire(int times = 1) {
    for (; times > 0; --times) {
      now = *j().next;
      do_duties();
    }
  }
  answer order(job_order what) { return duty(order_job{"j", what}); }
  answer finish(outcome what = outcome::success, std::string message = {}) {
    const auto run = j().running.front();
    const auto done = ask(a, finish_run{"j", run.fence, what, std::move(message), now, 5ms});
    ended = happened;
    do_duties();
    return done;
  }
  std::vector<happening> ended;  ///< what came of the last finish

  /// "success", or "skipped: why", by their numbers.
  std::vector<std::string> lines() const {
    std::vector<std::string> all;
    for (const auto& r : history())
      all.push_back((r.what ? to_string(*r.what) : "running") + (r.message.empty() ? "" : ": " + r.message));
    return all;
  }
};

using lines = std::vector<std::string>;

}  // namespace

TEST_CASE("queue_one: the newest of the times that came meanwhile runs when the run before has ended") {
  job_world w(overlap_policy::queue_one);
  w.fire(4);
  REQUIRE(w.j().running.size() == 1);
  REQUIRE(w.j().owed.size() == 1);
  const auto newest = w.now;
  CHECK(w.lines() == lines{"running", "skipped: a newer time took its place", "skipped: a newer time took its place"});
  CHECK(w.duties(w.now, 10).empty());
  w.pass(3s);
  w.finish();
  REQUIRE(w.j().running.size() == 1);
  CHECK(w.j().running[0].scheduled == newest);
  CHECK(w.j().running[0].attempt == 1);
  CHECK(w.j().owed.empty());
  w.finish();
  CHECK(w.j().running.empty());
  CHECK(w.j().next == newest + 10s);
}

TEST_CASE("queue_one: it also waits for a run that is lost with its node") {
  job_world w(overlap_policy::queue_one);
  w.fire(2);
  auto b = w.open_with_runner(2);
  REQUIRE(w.expire(w.a).ok());
  w.do_duties();
  REQUIRE(w.j().running.size() == 1);
  CHECK(w.j().running[0].session == b.epoch);
}

TEST_CASE("cancel_running: the run before is asked to stop, and the new one waits for its end") {
  job_world w(overlap_policy::cancel_running);
  w.fire();
  const auto first = w.j().running[0].fence;
  w.now = *w.j().next;
  const auto due = w.duties(w.look(w.now), 10);
  REQUIRE(due.size() == 1);
  w.duty(due[0]);
  const auto told = w.seen<run_cancelled>();
  REQUIRE(told.size() == 1);
  CHECK(told[0].run.fence == first);
  CHECK(w.j().running.size() == 1);
  w.fire();  // it takes its time: it is asked once, and the newest time waits
  CHECK(w.seen<run_cancelled>().empty());
  CHECK(w.j().owed.size() == 1);
  w.finish(outcome::failed, "interrupted");
  CHECK(w.lines().front() == "aborted: the next run is due: interrupted");
  REQUIRE(w.j().running.size() == 1);
  CHECK(w.j().running[0].fence > first);
}

TEST_CASE("cancel: runs are asked to stop, those that wait are dropped, and nothing is repeated") {
  job_config c;
  c.retries = 3;
  c.rerun_if_lost = true;
  job_world w(overlap_policy::queue_one, c);
  CHECK(w.order(job_order::cancel).value == 0);
  w.fire(2);
  CHECK(w.order(job_order::cancel).value == 2);
  CHECK(w.lines() == lines{"running", "skipped: cancelled"});
  CHECK(w.order(job_order::cancel).value == 0);
  SECTION("it stops") {
    w.finish(outcome::failed);
    CHECK(w.lines().front() == "aborted: cancelled");
  }
  SECTION("it never began") {
    w.finish(outcome::unavailable);
    CHECK(w.lines().front() == "aborted: cancelled");
  }
  SECTION("it came to its end all the same") {
    w.finish(outcome::success, "done");
    CHECK(w.lines().front() == "success: cancelled: done");
  }
  SECTION("its node is gone") {
    w.open_with_runner(2);
    w.expire(w.a);
    w.do_duties();
    CHECK(w.lines().front() == "lost: cancelled");
  }
  CHECK(w.j().running.empty());
  CHECK(w.j().owed.empty());
}

TEST_CASE("run: once, now, beside the schedule, by the overlap policy") {
  const auto policy =
      GENERATE(overlap_policy::skip, overlap_policy::allow, overlap_policy::queue_one, overlap_policy::cancel_running);
  job_world w(policy);
  w.pass(3s);
  const auto next = w.j().next;
  CHECK(w.order(job_order::run).value == 1);
  w.do_duties();
  REQUIRE(w.j().running.size() == 1);
  CHECK(w.j().running[0].by_hand);
  CHECK(w.j().running[0].scheduled == w.now);
  CHECK(w.j().next == next);
  const auto again = w.order(job_order::run);  // in the same millisecond
  CHECK(again.value == (policy == overlap_policy::skip ? 0 : 1));
  w.do_duties();
  CHECK(w.j().running.size() == (policy == overlap_policy::allow ? 2 : 1));
  w.finish();
  CHECK(w.j().running.size() == (policy == overlap_policy::skip ? 0 : 1));
  if (policy == overlap_policy::skip) CHECK(w.lines().back() == "skipped: the run before is not finished");
  if (!w.j().running.empty()) {
    CHECK(w.j().running[0].scheduled == w.now + 1ms);
    w.finish();
  }
  // The scheduled time runs as if nothing had been.
  w.fire();
  CHECK(w.j().running[0].scheduled == *next);
  CHECK_FALSE(w.j().running[0].by_hand);
}

TEST_CASE("run: at the very time of the schedule both run") {
  job_world w(overlap_policy::allow);
  w.now = *w.j().next;
  CHECK(w.order(job_order::run).ok());
  w.do_duties();
  REQUIRE(w.j().running.size() == 2);
  CHECK(w.j().running[0].scheduled == w.j().running[1].scheduled);
  CHECK(w.j().running[0].by_hand != w.j().running[1].by_hand);
}

TEST_CASE("run: refused when nobody can run it") {
  job_world w;
  w.ask(w.a, unregister_runner{"r"});
  const auto refused = w.order(job_order::run);
  CHECK(refused.code == errc::no_runner);
  CHECK(refused.text == "no active node has runner 'r': start a node that registers this job runner");
  CHECK(w.duty(order_job{"none", job_order::run}).code == errc::not_found);
}

TEST_CASE("pause: times pass, are recorded as one, and the grid goes on") {
  job_world w;
  w.fire();
  w.finish();
  const auto start = w.now;
  CHECK(w.order(job_order::pause).value == 1);
  CHECK(w.order(job_order::pause).value == 0);
  w.pass(35s);
  CHECK(w.duties(w.now, 10).empty());
  // By hand it runs all the same.
  CHECK(w.order(job_order::run).value == 1);
  w.do_duties();
  REQUIRE(w.j().running.size() == 1);
  w.finish();
  CHECK(w.order(job_order::resume).value == 1);
  CHECK(w.order(job_order::resume).value == 0);
  CHECK(w.j().next == start + 40s);
  CHECK(w.lines() == lines{"success", "success", "skipped: paused"});
  const auto skipped = w.history().back();
  CHECK(skipped.coalesced == 3);
  CHECK(skipped.scheduled == start + 30s);
  CHECK(w.duties(w.now, 10).empty());
  w.fire();
  CHECK(w.j().running.size() == 1);
  CHECK(jobs_in(w.m).troubled().empty());
}

TEST_CASE("pause: a claim that comes after it is void, and a short pause leaves no trace") {
  job_world w;
  w.do_duties();  // it has an owner
  w.now = *w.j().next;
  const auto due = w.duties(w.look(w.now), 10);
  REQUIRE(due.size() == 1);
  w.order(job_order::pause);
  CHECK(w.duty(due[0]).code == errc::held);
  CHECK(w.j().running.empty());
  w.order(job_order::resume);
  CHECK(w.lines() == lines{"skipped: paused"});
  w.order(job_order::pause);
  w.pass(2s);
  w.order(job_order::resume);
  CHECK(w.lines().size() == 1);
}

TEST_CASE("pause: one that ends and begins again while a resume is under way counts no time twice") {
  job_world w;
  w.fire();
  w.finish();
  w.order(job_order::pause);
  w.pass(35s);
  command late{{}, {}, {}, {}, order_job{"j", job_order::resume}};
  w.m.prepare(late, w.look(w.now));  // it sees three times
  REQUIRE(get<order_job>(late.body).paused.size() == 1);
  w.order(job_order::resume);
  w.order(job_order::pause);
  w.pass(10s);
  late.stamp = w.now;
  CHECK(w.m.apply(++w.index, w.term, late).result.code == errc::unavailable);
  w.order(job_order::resume);
  CHECK(w.history().back().coalesced == 1);
}

TEST_CASE("a replacement that is under way counts no time again that was paused or missed") {
  job_world w;
  const bool paused = GENERATE(true, false);
  if (paused) w.order(job_order::pause);
  w.pass(25s);
  command first{{}, {}, {}, {}, order_job{"j", job_order::resume}};
  if (!paused) first.body = w.duties(w.now, 1).at(0);
  w.m.prepare(first, w.look(w.now));  // it sees two times
  w.pass(18s);
  auto config = w.j().config;
  config.params["x"] = job_param(std::string("y"));
  const schedule_job replace{"j", config, true, {}, {}};
  command late{{}, {}, {}, {}, replace};
  w.m.prepare(late, w.look(w.now));  // and this one four
  if (paused) first.stamp = w.now;   // too late to end the pause
  w.m.apply(++w.index, w.term, first);
  CHECK(w.m.apply(++w.index, w.term, late).result.code == errc::unavailable);
  REQUIRE(w.duty(replace).ok());
  CHECK(w.history().back().coalesced == 2);
}

TEST_CASE("pause: what a paused job owes waits, also while it is replaced") {
  job_world w;
  w.fire();
  w.order(job_order::pause);
  w.finish(outcome::unavailable);
  CHECK(w.j().owed.size() == 1);
  CHECK(w.duties(w.now, 10).empty());
  w.pass(25s);
  auto config = w.j().config;
  config.params["x"] = job_param(std::string("y"));
  CHECK(w.duty(schedule_job{"j", config, true, {}, {}}).value2 == 1);
  CHECK(w.j().paused);
  CHECK(w.lines().back() == "skipped: paused");
  w.order(job_order::resume);
  w.do_duties();
  CHECK(w.j().running.size() == 1);
}

TEST_CASE("retries: with growing pauses, as often as wanted, until the next time takes their place") {
  job_config c;
  c.retries = 2;
  c.retry_pause = 2s;
  job_world w(overlap_policy::skip, c);
  w.fire();
  const auto time = w.now;
  w.finish(outcome::failed, "no route");
  CHECK(w.j().running.empty());
  CHECK(w.m.next_duty(w.now) == w.now + 2s);
  w.pass(1999ms);
  CHECK(w.duties(w.now, 10).empty());
  w.pass(1ms);
  w.do_duties();
  REQUIRE(w.j().running.size() == 1);
  CHECK(w.j().running[0].scheduled == time);
  CHECK(w.j().running[0].attempt == 2);
  w.finish(outcome::failed);
  SECTION("the second pause is twice as long") {
    w.pass(3999ms);
    CHECK(w.duties(w.now, 10).empty());
    w.pass(1ms);
    w.do_duties();
    REQUIRE(w.j().running.size() == 1);
    w.finish(outcome::failed);
    CHECK(w.j().owed.empty());
    CHECK(w.history().size() == 3);
    CHECK(jobs_in(w.m).troubled() == job_table::id_set{"j"});
  }
  SECTION("the next time comes first") {
    w.now = time + 10s;
    REQUIRE(w.j().owed.size() == 1);
    w.do_duties();
    REQUIRE(w.j().running.size() == 1);
    CHECK(w.j().running[0].scheduled == w.now);
    w.finish();
    CHECK(w.j().owed.empty());
    CHECK(jobs_in(w.m).troubled().empty());
  }
}

TEST_CASE("retries: a time that waits for the run before takes their place, and so does a pause") {
  job_config c;
  c.retries = 2;
  c.retry_pause = 1s;
  SECTION("it waits") {
    job_world w(overlap_policy::queue_one, c);
    w.fire(2);
    const auto newest = w.now;
    w.finish(outcome::failed);
    REQUIRE(w.j().running.size() == 1);
    CHECK(w.j().running[0].scheduled == newest);
    w.finish();
    CHECK(w.j().owed.empty());
  }
  SECTION("it pauses") {
    job_world w(overlap_policy::skip, c);
    w.fire();
    w.finish(outcome::failed);
    REQUIRE(w.order(job_order::pause).value == 1);
    w.pass(25s);
    REQUIRE(w.order(job_order::resume).value == 1);
    w.do_duties();
    CHECK(w.j().running.empty());
    CHECK(w.j().owed.empty());
  }
}

TEST_CASE("retries: a clock that was set back delays none") {
  job_config c;
  c.retries = 1;
  c.retry_pause = 2s;
  job_world w(overlap_policy::skip, c);
  w.fire();
  w.finish(outcome::failed);
  w.now -= 3h;
  REQUIRE(w.duty(set_time{w.now, -3h}).ok());
  w.do_duties();
  w.pass(2s);
  w.do_duties();
  CHECK(w.j().running.size() == 1);
}

TEST_CASE("jitter: each job has its own share, keeps its distances, and is not late by it") {
  job_config c;
  c.jitter = 60s;
  c.on_misfire = misfire_policy::skip;
  job_world w(overlap_policy::allow, c);
  const auto late = delay_of(w.j());
  REQUIRE(late > 2s);
  REQUIRE(late <= 60s);
  auto other = w.j();
  other.id = "k";
  CHECK(delay_of(other) != late);
  const auto first = *w.j().next;
  w.do_duties();
  for (int i = 0; i < 5; ++i) {
    const auto at = first + i * 10s;
    CHECK(w.m.next_duty(w.now) == at + late);
    w.now = at + late - 1ms;
    CHECK(w.duties(w.look(w.now), 10).empty());
    w.pass(1ms);
    w.do_duties();
    REQUIRE(w.j().running.size() == static_cast<std::size_t>(i) + 1);
    CHECK(w.j().running.back().scheduled == at);
  }
}

TEST_CASE("jitter: a job that is replaced while its time waits runs for it all the same") {
  job_config c;
  c.jitter = 60s;
  job_world w(overlap_policy::allow, c);
  w.do_duties();
  const auto time = *w.j().next, begins = time + delay_of(w.j());
  w.now = time + 1s;
  auto config = w.j().config;
  config.jitter = 0ms;
  REQUIRE(w.duty(schedule_job{"j", config, true, {}, {}}).value2 == 1);
  CHECK(w.j().next > w.now);
  w.do_duties();
  CHECK(w.j().running.empty());
  const auto by_old = [&] {
    return std::ranges::count_if(w.history(), [&](const auto& r) { return r.version == 1 && r.scheduled == time; });
  };
  w.now = begins - 1ms;
  w.do_duties();
  CHECK(by_old() == 0);
  w.pass(1ms);
  w.do_duties();
  CHECK(by_old() == 1);
}

TEST_CASE("what runs print is kept of the newest ones") {
  job_world w;
  limits l;
  for (std::size_t i = 0; i < l.outputs_per_job + 3; ++i) {
    w.fire();
    const auto run = w.j().running.front();
    finish_run f{"j", run.fence, outcome::success, "", w.now, 1ms, fmt::format("run {}", run.number)};
    REQUIRE(w.ask(w.a, f).ok());
  }
  const auto kept = w.disk.all<job_output_record>();
  REQUIRE(kept.size() == l.outputs_per_job);
  CHECK(kept.front().number == 4);
  CHECK(kept.back().text == fmt::format("run {}", l.outputs_per_job + 3));
  CHECK(w.history().back().output == 6);
  w.fire();
  finish_run f{"j", w.j().running.front().fence,         outcome::success, "", w.now,
               1ms, std::string(l.output_bytes + 1, 'x')};
  CHECK(w.ask(w.a, f).code == errc::limit);
  CHECK(w.duty(unschedule_job{"j"}).ok());
  CHECK(w.disk.all<job_output_record>().empty());
}

TEST_CASE("a job that always prints deletes its outdated output by keys") {
  job_world w;
  for (int i = 0; i < 200; ++i) {
    w.fire();
    REQUIRE(w.ask(w.a, finish_run{"j", w.j().running.front().fence, outcome::success, "", w.now, 1ms, "text"}).ok());
  }
  CHECK(w.disk.all<job_output_record>().size() == limits().outputs_per_job);
  CHECK(w.disk.ranges == 0);
}

TEST_CASE("a run with output deletes exactly that of runs which are 20 older, also after late and silent runs") {
  const auto seed = GENERATE(1u, 2u, 3u);
  CAPTURE(seed);
  rng random(seed);
  job_world w(overlap_policy::allow);
  std::set<std::uint64_t> expected;
  for (int step = 0; step < 600; ++step) {
    w.fire();
    if (random.chance(0.05)) continue;
    const auto run = random.chance(0.05) ? w.j().running.front() : w.j().running.back();
    const bool prints = random.chance(step / 100 % 2 == 0 ? 0.8 : 0.03);
    REQUIRE(w.ask(w.a, finish_run{"j", run.fence, outcome::success, "", w.now, 1ms, prints ? "text" : ""}).ok());
    if (prints) {
      expected.insert(run.number);
      std::erase_if(expected, [&](auto number) { return number + limits().outputs_per_job <= run.number; });
    }
    std::set<std::uint64_t> stored;
    for (const auto& output : w.disk.all<job_output_record>()) stored.insert(output.number);
    REQUIRE(stored == expected);
  }
  w.pass(1s);
  REQUIRE(w.duty(unschedule_job{"j"}).ok());
  CHECK(w.disk.all<job_output_record>().empty());
  CHECK(w.disk.all<job_run_record>().empty());
}

TEST_CASE("before the second level none of it is in the log") {
  CHECK(level_of(order_job{"j", job_order::run}) == 2);
  const auto level = [](auto change) {
    job_config c;
    c.when = calendar::interval_schedule{1s, {}};
    change(c);
    return level_of(schedule_job{"j", c, false, {}, {}});
  };
  CHECK(level([](auto&) {}) == 1);
  CHECK(level([](auto& c) { c.on_overlap = overlap_policy::queue_one; }) == 2);
  CHECK(level([](auto& c) { c.jitter = 1s; }) == 2);
  CHECK(level([](auto& c) { c.retries = 1; }) == 2);
  CHECK(level([](auto& c) { c.when = calendar::interval_schedule{1s, {}, {{}, wall_time(1s), {}}}; }) == 2);
  world w;
  w.duty(schedule_job{"j", {.runner = "r", .when = calendar::interval_schedule{1s, {}}, .params = {}}, false, {}, {}});
  CHECK(w.duty(order_job{"j", job_order::pause}).code == errc::unavailable);
}
