// The time of the log set by an entry (docs/internals/consensus.md 1.11): jobs, journals, and what is not to happen
// twice.
#include <set>

#include "catch.hpp"
#include "unit/machine/world.hpp"

using namespace coterie;
using namespace coterie::machine;

namespace {

constexpr auto hour = milliseconds(1h);

schedule_job add(std::string id, calendar::schedule when) {
  schedule_job c;
  c.id = std::move(id);
  c.config.runner = "r";
  c.config.when = std::move(when);
  return c;
}
calendar::schedule every(milliseconds d) { return calendar::interval_schedule{d}; }
calendar::schedule daily(int hour_of_day) {
  return calendar::cron_schedule{fmt::format("0 0 {} * * ?", hour_of_day), "UTC", {}};
}
journal_append entry(std::string journal = "j") { return {std::move(journal), "", {{"t", "m"}}}; }

/// Its state has the level, and one node offers the runner.
struct timed : world {
  client c;
  timed() : world(limits{.history_per_job = 10'000}) {
    now = wall_time(std::chrono::sys_days(std::chrono::year(2026) / 3 / 10)) + 2h + 30min;
    duty(raise_level{base_level});
    c = open_with_runner(1);
  }
  void set(wall_time to, milliseconds leap = {}) {
    now = to;
    REQUIRE(duty(set_time{to, leap}).ok());
  }
  void run_for(duration d, milliseconds step = 500ms) {
    for (const auto end = now + std::chrono::duration_cast<milliseconds>(d); now < end; pass(step)) do_duties();
  }
  /// Scheduled times of a job's runs and records, in the order in which they were claimed.
  std::vector<wall_time> claims(const std::string& id) const {
    std::vector<wall_time> out;
    for (const auto& run : history())
      if (run.job == id) out.push_back(run.scheduled);
    return out;
  }
  void finish_runs(const std::string& id) {
    while (!job(id).running.empty())
      ask(c, finish_run{id, job(id).running.front().fence, outcome::success, "", now, {}});
  }
};

void check_once(const std::vector<wall_time>& claims) {
  CHECK(std::set<wall_time>(claims.begin(), claims.end()).size() == claims.size());
}

}  // namespace

TEST_CASE("time: a wrong stamp stops no job once it is set back", "[time]") {
  timed w;
  w.duty(add("tick", every(1s)));
  w.run_for(5s);
  const auto right = w.now;
  w.now += 72 * hour;
  w.run_for(4s);
  const auto before = w.claims("tick").size();
  w.set(right + 4s);
  w.run_for(10s);
  CHECK(w.claims("tick").size() >= before + 9);
  CHECK(w.m.globals().correct_from.empty());
  CHECK(w.m.globals().last_stamp < right + 20s);
  check_once(w.claims("tick"));
}

TEST_CASE("time: what was claimed too early is not claimed again when its time comes", "[time]") {
  timed w;
  w.duty(add("tick", every(1s)));
  w.duty(add("daily", daily(3)));
  w.duty(add("later", daily(4)));
  w.run_for(5s);
  const auto right = w.now;
  w.now += hour;
  w.run_for(4s);
  REQUIRE(w.claims("daily").size() == 1);
  w.set(right + 4s);
  CHECK(w.job("daily").next == w.claims("daily").front() + 24 * hour);
  w.run_for(2h);
  CHECK(w.claims("daily").size() == 1);
  CHECK(w.claims("later").size() == 1);
  CHECK(w.claims("tick").size() >= 7'190);
  check_once(w.claims("tick"));
}

TEST_CASE("time: what was claimed is not forgotten when a job came late many times", "[time]") {
  timed w;
  w.duty(add("tick", every(1s)));
  const auto begun = w.now;
  const auto late = milliseconds(GENERATE(2'500, 9'000, 31'000));
  for (int i = 0; i < 40; ++i) {
    w.run_for(2s);
    w.finish_runs("tick");
    w.pass(late);  // of its times only the newest is claimed
  }
  w.run_for(2s);
  w.finish_runs("tick");
  const auto before = w.claims("tick").size();
  w.set(begun + 1s);
  const auto end = w.now + 40 * (late + 2s) + 10s;
  while (w.now < end) {
    w.do_duties();
    w.finish_runs("tick");
    w.pass(500ms);
  }
  CHECK(w.claims("tick").size() > before + 9);
  check_once(w.claims("tick"));
}

TEST_CASE("time: a leap stops no job once it is set back, though it came late many times", "[time]") {
  timed w;
  w.duty(add("tick", every(1s)));
  const auto come_late = [&] {
    for (int i = 0; i < 12; ++i) {
      w.run_for(2s);
      w.finish_runs("tick");
      w.pass(5s);
    }
  };
  come_late();
  const auto right = w.now;
  w.now += hour;
  come_late();
  w.set(right + 1min);
  const auto before = w.claims("tick").size();
  for (int i = 0; i < 120; ++i, w.pass(500ms)) {
    w.do_duties();
    w.finish_runs("tick");
  }
  CHECK(w.claims("tick").size() >= before + 59);
  check_once(w.claims("tick"));
}

TEST_CASE("time: entries get no older by leaps that come with the level", "[time]") {
  world w;
  w.now = wall_time(std::chrono::sys_days(std::chrono::year(2026) / 3 / 10));
  w.duty(journal_retention{"j", 24 * hour});
  auto c = w.open(1);
  w.ask(c, entry());
  w.pass(72 * hour);  // and no time went by
  const bool told = GENERATE(true, false);
  w.duty(raise_level{2, told ? 72 * hour : milliseconds(0)});
  w.do_duties();
  CHECK(journals_in(w.m).all().at("j").count == (told ? 1 : 0));
  w.pass(25 * hour);
  w.do_duties();
  CHECK(journals_in(w.m).all().at("j").count == 0);
}

TEST_CASE("time: of what was claimed before the level was there each job's last time is known", "[time]") {
  world before;
  before.now = wall_time(std::chrono::sys_days(std::chrono::year(2026) / 3 / 10)) + 2h + 30min;
  before.open_with_runner(1);
  before.duty(add("daily", daily(3)));
  const auto right = before.now;
  before.now += hour;
  before.do_old_duties();
  REQUIRE(before.history().size() == 1);
  const auto last = *before.job("daily").last;
  before.duty(raise_level{base_level});
  before.now = right;
  before.duty(set_time{right, {}});
  for (int i = 0; i < 60; ++i, before.pass(1min)) before.do_duties();
  CHECK(before.history().size() == 1);
  CHECK(before.job("daily").next == last + 24 * hour);
}

TEST_CASE("time: jobs are corrected some at a time, and only those that waited for a wrong time", "[time]") {
  timed w;
  const auto right = w.now;
  w.now += 72 * hour;
  for (int i = 0; i < 1'200; ++i) w.duty(add(fmt::format("j{:04}", i), i % 2 == 0 ? every(1h) : daily(5)));
  w.duty(add("at", calendar::once_schedule{right + 100 * hour}));
  w.duty(add("now", calendar::once_schedule{}));
  w.do_duties();  // they get an owner
  w.set(right);
  const auto first = w.m.duties(w.now, 64);
  REQUIRE(first.commands.size() == 1);
  const auto& c = get<correct_jobs>(first.commands.front());
  CHECK(c.jobs.size() >= 499);
  CHECK_FALSE(c.next_id.empty());
  w.do_duties();
  CHECK(w.m.globals().correct_from.empty());
  CHECK(w.m.duties(w.now, 64).commands.empty());
  for (const auto& [id, job] : jobs_in(w.m).all()) {
    if (id == "now") continue;
    INFO(id);
    REQUIRE(job.next);
    CHECK(*job.next > w.now);
    CHECK(*job.next <= (id == "at" ? right + 100 * hour : id.back() % 2 == 0 ? w.now + hour : w.now + 24 * hour));
  }
  w.pass(2ms);
  w.do_duties();
  CHECK(w.claims("now").size() == 1);
}

TEST_CASE("time: a job that was made since owes nothing to a leader whose clock is a moment behind", "[time]") {
  timed w;
  w.duty(add("old", every(1s)));
  w.set(w.now - hour);
  w.duty(add("new", every(2s)));
  const auto next = w.job("new").next;
  for (const auto behind : {0ms, 1ms, 500ms})
    for (const auto& c : w.m.duties(w.now - behind, 100).commands)
      if (const auto* x = get_if<correct_jobs>(&c)) {
        REQUIRE(x->jobs.size() == 1);
        CHECK(x->jobs[0].id == "old");
      }
  w.do_duties();
  CHECK(w.job("new").next == next);
}

TEST_CASE("time: a correction is void for a job that moved meanwhile", "[time]") {
  timed w;
  w.duty(add("tick", every(1h)));
  const auto& job = w.job("tick");
  const auto next = *job.next;
  w.duty(correct_jobs{{{"tick", job.version, next + 1s, next - 1min}}, ""});
  w.duty(correct_jobs{{{"tick", job.version + 1, next, next - 1min}}, ""});
  w.duty(correct_jobs{{{"tick", job.version, next, next + 1min}}, ""});
  w.duty(correct_jobs{{{"gone", 1, next, next - 1min}}, ""});
  CHECK(w.job("tick").next == next);
  w.duty(correct_jobs{{{"tick", job.version, next, next - 1min}}, ""});
  CHECK(w.job("tick").next == next - 1min);
}

TEST_CASE("time: clocks that are set make no journal entry older", "[time]") {
  timed w;
  w.duty(entry());
  const auto leap = GENERATE(72 * hour, -72 * hour);
  w.pass(hour);
  w.set(w.now + leap, leap);
  w.duty(entry());
  w.do_duties();
  CHECK(w.entries("j").size() == 2);
  w.pass(46 * hour);
  w.do_duties();
  CHECK(w.entries("j").size() == 2);
  w.pass(hour + 1min);
  w.do_duties();
  CHECK(w.entries("j").size() == 1);
  w.pass(hour);
  w.do_duties();
  CHECK(w.entries("j").empty());
  CHECK(w.m.next_duty(w.now) == std::nullopt);
}

TEST_CASE("time: entries with a wrong, later time do not stay for ever, nor do those behind them", "[time]") {
  timed w;
  w.duty(entry());
  const auto right = w.now;
  w.now += 600'000 * hour;
  w.duty(entry());
  w.set(right + 1s);  // nobody knows how much of it was a leap
  w.duty(entry());
  const auto all = w.entries("j");
  REQUIRE(all.size() == 3);
  CHECK(all[0].created == right);
  CHECK(all[1].created == right + 600'000 * hour);
  CHECK(all[2].created >= all[1].created);  // it never falls
  w.pass(47 * hour);
  w.do_duties();
  CHECK(w.entries("j").size() == 3);
  w.pass(hour + 1min);
  w.do_duties();
  CHECK(w.entries("j").empty());
}

TEST_CASE("time: set_time and what follows it survive a restart", "[time]") {
  timed w;
  w.duty(add("tick", every(1s)));
  w.run_for(3s);
  w.now += hour;
  w.run_for(3s);
  w.set(w.now - hour, -hour);
  decltype(w.m) again;
  again.restore(w.disk.in_memory_part());
  CHECK(again.digest() == w.m.digest());
  CHECK(again.duties(w.now, 64).commands.size() == w.m.duties(w.now, 64).commands.size());
}

TEST_CASE("time: below its level nobody sets it", "[time]") {
  world w;
  const auto stamp = w.m.globals().last_stamp;
  CHECK_FALSE(w.duty(set_time{w.now - hour, {}}).ok());
  CHECK_FALSE(w.duty(correct_jobs{}).ok());
  CHECK(w.m.globals().last_stamp >= stamp);
}

TEST_CASE("time: a job that is replaced does not owe what was claimed before the time was set back", "[time]") {
  timed w;
  w.duty(add("tick", every(10s)));
  w.run_for(25s);
  const auto right = w.now;
  w.pass(60s);
  w.do_duties();
  const auto claimed = w.claims("tick").back();
  REQUIRE(claimed > right);
  w.set(right);
  w.do_duties();
  w.now = claimed + 100ms;
  REQUIRE(w.job("tick").next < claimed);
  const std::map<session_epoch, instant> nobody;
  outlook o(w.now);
  o.heard = &nobody;
  auto other = add("tick", every(1h));
  other.replace = true;
  command replace{{}, {}, {}, {}, other};
  w.m.prepare(replace, o);
  REQUIRE(w.m.apply(++w.index, w.term, replace).result.ok());
  for (const auto& run : w.job("tick").owed) CHECK(run.scheduled != claimed);
  CHECK(w.job("tick").next > w.now);
}

TEST_CASE("time: a new version runs at times that the old one had before the time was set back", "[time]") {
  timed w;
  w.duty(add("tick", every(10s)));
  w.run_for(25s);
  const auto right = w.now;
  w.pass(60s);
  w.do_duties();
  const auto claimed = w.claims("tick").back();
  w.set(right);
  auto other = add("tick", calendar::once_schedule{claimed});
  other.config.on_overlap = overlap_policy::allow;  // The old version's run is still active.
  other.replace = true;
  w.duty(other);
  REQUIRE(w.job("tick").next == claimed);
  w.now = claimed + 1ms;
  w.do_duties();
  CHECK(w.claims("tick").size() >= 2);
  CHECK(w.claims("tick").back() == claimed);
  CHECK_FALSE(w.job("tick").next);
  CHECK(w.job("tick").version == 2);
  CHECK(std::ranges::count(w.claims("tick"), claimed) == 2);
}
