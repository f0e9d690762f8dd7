// Jobs: schedules, fires and outcomes (docs/services/jobs.md).
#include "catch.hpp"
#include "world.hpp"

using namespace coterie;
using namespace coterie::machine;

namespace {

struct job_world : world {
  explicit job_world(limits l = {}) : world(l) { duty(raise_level{base_level}); }
};

job_config every(milliseconds d, std::string runner = "r") {
  return {.runner = std::move(runner), .when = calendar::interval_schedule{d, {}}, .params = {}};
}
job_config cron_job(std::string expression, std::string zone = "UTC") {
  return {.runner = "r", .when = calendar::cron_schedule{std::move(expression), std::move(zone), {}}, .params = {}};
}
schedule_job add(std::string id, job_config c, bool replace = false) {
  return {std::move(id), std::move(c), replace, {}, {}};
}
finish_run success(const job_run_record& run) { return {run.job, run.fence, outcome::success, "ok", run.claimed, 5ms}; }

}  // namespace

TEST_CASE("schedule: identical config is a no-op, from several nodes at once, and keep is the default") {
  job_world w;
  const auto first = w.duty(add("j", every(10s)));
  CHECK(first.value == 1);
  CHECK(first.value2 == 1);
  const auto next = w.job("j").next;
  w.pass(3s);
  CHECK(w.duty(add("j", every(10s), true)).value2 == 0);
  CHECK(w.duty(add("j", every(20s))).value2 == 0);
  CHECK(w.happened.empty());
  CHECK(w.job("j").version == 1);
  CHECK(w.job("j").next == next);
  CHECK(jobs_in(w.m).all().size() == 1);
}

TEST_CASE("schedule: replace raises the version and computes the next time anew") {
  job_world w;
  w.duty(add("j", every(10s)));
  w.pass(3s);
  const auto a = w.duty(add("j", every(20s), true));
  CHECK(a.value == 2);
  CHECK(a.value2 == 1);
  CHECK(w.job("j").next == w.now + 20s);
}

TEST_CASE("schedule: interval times lie on a grid without drift, whatever the leader's delays") {
  job_world w;
  auto a = w.open_with_runner(1);
  REQUIRE(w.ask(a, set_places{20, {}}).ok());
  const auto start = w.now;
  auto config = every(10s);
  config.on_overlap = overlap_policy::allow;
  w.duty(add("j", config));
  for (int i = 0; i < 20; ++i) {
    w.now = *w.m.next_duty(w.now) + 370ms;
    w.do_duties();
  }
  for (const auto& run : w.history()) CHECK((run.scheduled - start) % 10s == 0ms);
  CHECK(w.history().size() == 20);
}

TEST_CASE("schedule: bad arguments are refused before anything changes") {
  job_world w;
  CHECK(w.duty(add("", every(1s))).code == errc::bad_name);
  CHECK(w.duty(add("j", every(1s, ""))).code == errc::bad_name);
  CHECK(w.duty(add("j", every(99ms))).code == errc::bad_argument);
  CHECK(w.duty(add("j", cron_job("0 60 * * * ?"))).code == errc::bad_cron);
  auto big = every(1s);
  big.params["p"] = job_param(std::string(65'536, 'x'));
  CHECK(w.duty(add("j", big)).code == errc::limit);
  CHECK(jobs_in(w.m).all().empty());
}

TEST_CASE("schedule: jobs are limited") {
  limits l;
  l.jobs = 1;
  job_world w(l);
  CHECK(w.duty(add("a", every(1s))).ok());
  CHECK(w.duty(add("b", every(1s))).code == errc::limit);
  CHECK(w.duty(add("a", every(2s), true)).ok());
}

TEST_CASE("schedule: once fires once, also when it says now") {
  job_world w;
  w.open_with_runner(1);
  w.duty(add("now", {.runner = "r", .when = calendar::once_schedule{}, .params = {}}));
  w.duty(add("then", {.runner = "r", .when = calendar::once_schedule{w.now + 5s}, .params = {}}));
  w.duty(add("past", {.runner = "r", .when = calendar::once_schedule{w.now - 5s}, .params = {}}));
  w.pass(1ms);
  w.do_duties();
  CHECK(w.job("now").running.size() == 1);
  CHECK_FALSE(w.job("now").next);
  CHECK(w.job("past").running.size() == 1);  // it was asked for a moment too late
  w.pass(5s);
  w.do_duties();
  CHECK(w.job("then").running.size() == 1);
  w.pass(24h);
  w.do_duties();
  CHECK(w.history().size() == 3);
}

TEST_CASE("unschedule removes the job and its history everywhere") {
  job_world w;
  auto c = w.open_with_runner(1);
  w.duty(add("j", every(10s)));
  w.duty(add("k", every(10s)));
  w.pass(10s);
  w.do_duties();
  CHECK(w.history().size() == 2);
  CHECK(w.duty(unschedule_job{"j"}).ok());
  CHECK(w.seen<job_changed>()[0].removed);
  CHECK(w.duty(unschedule_job{"j"}).code == errc::not_found);
  CHECK(w.history().size() == 1);
  CHECK(w.history()[0].job == "k");
  CHECK(w.expire(c).ok());  // This ends the removed job's run.
  CHECK(w.history().size() == 1);
  CHECK(w.disk.all<job_record>().size() == 1);
}

TEST_CASE("claim: each tuple is claimed at most once, whatever is proposed twice") {
  job_world w;
  w.open_with_runner(1);
  auto config = every(10s);
  config.on_overlap = overlap_policy::allow;
  w.duty(add("j", config));
  w.pass(10s);
  const auto due = w.duties(w.now, 10);
  REQUIRE(due.size() == 1);
  for (int i = 0; i < 3; ++i)
    for (const auto& b : due) w.duty(b);
  CHECK(w.job("j").running.size() == 1);
  CHECK(w.history().size() == 1);
  CHECK(w.job("j").next == w.now + 10s);
  auto fire = get<fire_job>(due[0]);
  fire.scheduled += 5s;  // in the future
  CHECK_FALSE(w.duty(fire).ok());
  w.pass(20s);
  fire.version = 2;
  CHECK_FALSE(w.duty(fire).ok());
  fire.version = 1;
  fire.owner = session_epoch(1);
  CHECK_FALSE(w.duty(fire).ok());
  CHECK(w.history().size() == 1);
}

TEST_CASE("claim: it carries what the runner needs, and its fence is the entry's") {
  job_world w;
  auto a = w.open_with_runner(1);
  auto config = every(10s);
  config.params["n"] = job_param(std::int64_t{7});
  config.params["list"] = std::vector<job_param>{true, 1.5, std::string("x")};
  w.duty(add("j", config));
  w.pass(10s);
  w.do_duties();
  const auto claimed = w.seen<run_claimed>();
  REQUIRE(claimed.size() == 1);
  CHECK(claimed[0].params == config.params);
  CHECK(claimed[0].runner == "r");
  CHECK(claimed[0].run.session == a.epoch);
  CHECK(claimed[0].run.node == node(1));
  CHECK(claimed[0].run.fence == fence_of(w.index));
  CHECK(claimed[0].run.attempt == 1);
  CHECK(claimed[0].run.scheduled == w.now);
  CHECK(claimed[0].run.coalesced == 0);
}

TEST_CASE("a passive node's claim is void: no run starts on a passive node") {
  job_world w;
  auto a = w.open_with_runner(1);
  w.duty(add("j", every(10s)));
  w.do_duties();
  w.pass(10s);
  const auto due = w.duties(w.now, 10);
  w.ask(a, set_activity{false, false});
  for (const auto& b : due) CHECK_FALSE(w.duty(b).ok());
  CHECK(w.job("j").running.empty());
  w.do_duties();
  CHECK(w.history().empty());
}

TEST_CASE("finish: once, by the session that was claimed, message cut at 255 bytes") {
  job_world w;
  auto a = w.open_with_runner(1), b = w.open(2);
  w.duty(add("j", every(10s)));
  w.pass(10s);
  w.do_duties();
  auto done = success(w.job("j").running.at(0));
  CHECK(w.history().at(0).what == std::nullopt);  // in the history while it runs
  done.message = std::string(254, 'x') + "€";
  CHECK(w.ask(b, done).code == errc::not_owner);
  auto lost = done;
  lost.what = outcome::lost;
  CHECK(w.ask(a, lost).code == errc::bad_argument);
  CHECK(w.ask(a, done).ok());
  CHECK(w.ask(a, done).code == errc::not_found);
  REQUIRE(w.history().size() == 1);
  CHECK(w.history()[0].what == outcome::success);
  CHECK(w.history()[0].message == std::string(254, 'x'));
  CHECK(w.history()[0].took == 5ms);
  CHECK(w.job("j").last_outcome == outcome::success);
  CHECK(w.job("j").running.empty());
}

TEST_CASE("an outage: nothing is claimed for a session before it renews") {
  job_world w;
  const auto a = w.open_with_runner(1);
  w.duty(add("j", every(10s)));
  w.do_duties();
  w.pass(15s);
  outlook o(w.now);
  std::map<session_epoch, instant> heard;
  o.heard = &heard;
  CHECK(w.duties(o, 10).empty());
  heard[a.epoch] = o.steady;  // it did, and was not heard since
  CHECK(w.duties(o, 10).empty());
  heard[a.epoch] = o.steady + 1s;
  REQUIRE(w.duties(o, 10).size() == 1);
  CHECK(get<fire_job>(w.duties(o, 10)[0]).owner == a.epoch);

  // Another node gets the run while the first is silent.
  heard.clear();
  const auto b = w.open_with_runner(2);
  heard[b.epoch] = o.steady + 1s;
  const auto due = w.duties(o, 10);
  REQUIRE(due.size() == 1);
  CHECK(get<fire_job>(due[0]).owner == b.epoch);
}

TEST_CASE("an outage: a due time waits for a host that is about to register its runners") {
  job_world w;
  w.duty(add("j", every(10s)));
  w.pass(15s);
  outlook o(w.now);
  CHECK(w.duties(o, 10).empty());
  const auto a = w.open_with_runner(1);
  const auto due = w.duties(o, 10);
  REQUIRE(due.size() == 1);
  CHECK(get<fire_job>(due[0]).owner == a.epoch);
  // Who has it is silent: that may be over, or run it.
  const std::map<session_epoch, instant> nobody;
  o.heard = &nobody;
  CHECK(w.duties(o, 10).empty());
}

TEST_CASE("a node that is avoided gets no runs") {
  job_world w;
  w.open_with_runner(1);
  w.duty(add("j", every(10s)));
  w.do_duties();
  w.pass(10s);
  outlook o(w.now);
  o.avoided = {node(1)};
  const auto turn = [&] {
    const auto due = w.duties(o, 10);
    for (const auto& d : due) w.duty(d);
    return due.size();
  };
  CHECK(turn() == 0);
  const auto b = w.open_with_runner(2);
  CHECK(turn() == 1);
  REQUIRE(w.job("j").running.size() == 1);
  CHECK(w.job("j").running[0].session == b.epoch);
}

TEST_CASE("an outage: a run of a silent node skips nothing before it is known to be over") {
  job_world w;
  const auto a = w.open_with_runner(1);
  w.duty(add("j", every(10s)));
  w.pass(10s);
  w.do_duties();
  const auto b = w.open_with_runner(2);
  w.open(1);  // again, without the runner: its run may go on
  std::map<session_epoch, instant> heard;
  heard[b.epoch] = instant::max();
  outlook o(w.now + 10s);
  o.heard = &heard;
  w.pass(10s);
  CHECK(w.duties(o, 10).empty());
  CHECK(w.history().size() == 1);
  w.expire(a);
  for (const auto& d : w.duties(o, 10)) w.duty(d);
  REQUIRE(w.history().size() == 2);
  CHECK(w.history()[1].session == b.epoch);
}

TEST_CASE("due times come oldest first, and in parts") {
  job_world w;
  for (int n = 1; n <= 3; ++n) w.open_with_runner(static_cast<std::uint64_t>(n));
  for (int i = 0; i < 30; ++i) {
    w.duty(add(fmt::format("j{}", i), every(10s)));
    w.pass(7ms);
  }
  w.do_duties();
  w.pass(10s);
  wall_time last = wall_time::min();
  std::size_t n = 0;
  for (;;) {
    const auto part = w.duties(w.now, 4);
    for (const auto& d : part) {
      const auto& f = get<fire_job>(d);
      CHECK(f.scheduled >= last);
      last = f.scheduled;
      w.duty(d);
    }
    n += part.size();
    if (part.size() < 4) break;
  }
  CHECK(n == 30);
}

TEST_CASE("overlap: skip records the fire in the entry that would have claimed it") {
  job_world w;
  auto a = w.open_with_runner(1);
  w.duty(add("j", every(10s)));
  w.pass(10s);
  w.do_duties();
  const auto run = w.job("j").running.at(0);
  w.pass(10s);
  w.do_duties();
  CHECK(w.job("j").running.size() == 1);
  CHECK(w.history().at(1).what == outcome::skipped);
  CHECK(w.history().at(1).fence == 0);
  w.ask(a, success(run));
  w.pass(10s);
  w.do_duties();
  CHECK(w.job("j").running.size() == 1);
}

TEST_CASE("overlap: allow starts the next run before the last one finished, up to a limit") {
  limits l;
  l.running_per_job = 2;
  job_world w(l);
  w.open_with_runner(1);
  auto config = every(10s);
  config.on_overlap = overlap_policy::allow;
  w.duty(add("j", config));
  for (int i = 0; i < 3; ++i) {
    w.pass(10s);
    w.do_duties();
  }
  CHECK(w.job("j").running.size() == 2);
  CHECK(w.history().at(2).what == outcome::skipped);
}

TEST_CASE("a crashed node's run is lost when its session expires, and not before") {
  job_world w;
  auto a = w.open_with_runner(1);
  w.duty(add("j", every(10s)));
  w.pass(10s);
  w.do_duties();
  const auto run = w.job("j").running.at(0);
  w.pass(9s);
  w.do_duties();
  CHECK_FALSE(w.history().at(0).what);
  w.expire(a);
  CHECK(w.seen<run_finished>().size() == 1);
  CHECK(w.history().at(0).what == outcome::lost);
  CHECK(w.job("j").running.empty());
  CHECK(w.job("j").owed.empty());
  CHECK(w.ask(a, success(run)).code == errc::indeterminate);
}

TEST_CASE("a run whose session was closed is lost like one whose session expired") {
  job_world w;
  auto a = w.open_with_runner(1);
  auto config = every(1h);
  config.rerun_if_lost = true;
  w.duty(add("j", config));
  w.pass(1h);
  w.do_duties();
  w.duty(close_session{a.epoch});
  CHECK(w.history().at(0).what == outcome::lost);
  const auto b = w.open_with_runner(2);
  w.do_duties();
  REQUIRE(w.job("j").running.size() == 1);
  CHECK(w.job("j").running[0].attempt == 2);
  CHECK(w.job("j").running[0].session == b.epoch);
}

TEST_CASE("a run that never began goes to another node, whatever the job says of lost ones") {
  const bool at_the_end = GENERATE(false, true);
  job_world w;
  auto a = w.open_with_runner(1);
  w.duty(add("begun", every(1h)));
  w.duty(add("waits", every(1h)));
  w.pass(1h);
  w.do_duties();
  const auto waits = w.job("waits").running.at(0);
  const close_session close{a.epoch, std::vector{w.job("begun").running.at(0).fence}};
  const finish_run back{"waits", waits.fence, outcome::unavailable, "the node is stopping", w.now, {}};
  const auto done = at_the_end ? w.duty(close) : w.ask(a, back);
  CHECK(done.ok());
  CHECK(w.job("waits").last_outcome == outcome::unavailable);
  w.ask(a, set_activity{false, true});
  const auto b = w.open_with_runner(2);
  w.do_duties();
  REQUIRE(w.job("waits").running.size() == 1);
  CHECK(w.job("waits").running[0].session == b.epoch);
  CHECK(w.job("waits").running[0].attempt == 2);
  CHECK(w.job("waits").running[0].scheduled == waits.scheduled);
  if (at_the_end) {
    CHECK(w.job("begun").last_outcome == outcome::lost);
    CHECK(w.job("begun").running.empty());
  }
}

TEST_CASE("a run that was handed back and comes too late goes by the misfire policy") {
  job_world w;
  auto a = w.open_with_runner(1);
  auto config = every(1h);
  config.on_misfire = misfire_policy::skip;
  w.duty(add("skips", config));
  config.on_misfire = misfire_policy::fire_once;
  config.catch_up = 10s;
  w.duty(add("late", config));
  config.catch_up = 1min;
  w.duty(add("runs", config));
  w.pass(1h);
  w.do_duties();
  w.duty(close_session{a.epoch, std::vector<std::uint64_t>()});
  w.pass(20s);
  w.open_with_runner(2);
  w.do_duties();
  CHECK(w.job("skips").last_outcome == outcome::skipped);
  CHECK(w.job("late").last_outcome == outcome::skipped);
  CHECK(w.job("late").owed.empty());
  CHECK(w.job("runs").running.size() == 1);
}

TEST_CASE("a node gets as many runs as it can have, the others wait for it") {
  job_world w;
  auto a = w.open_with_runner(1);
  REQUIRE(w.ask(a, set_places{1, {"r"}}).ok());
  auto config = every(1h);
  config.on_misfire = misfire_policy::skip;
  for (int i = 0; i < 1'010; ++i) w.duty(add(fmt::format("j{}", i), config));
  w.do_duties();
  w.pass(1h);
  w.do_duties();
  CHECK(w.history().size() == 1'000);
  outlook o(w.now + 1min);
  o.settled = w.now - 1ms;
  CHECK(w.m.duties(o, 100).commands.empty());
  const auto run = std::find_if(jobs_in(w.m).all().begin(), jobs_in(w.m).all().end(),
                                [](const auto& j) { return !j.second.running.empty(); });
  w.ask(a, success(run->second.running[0]));
  const auto next = w.m.duties(o, 100).commands;
  REQUIRE(next.size() == 1);
  CHECK_FALSE(get<fire_job>(next[0]).what);  // late, not missed
}

TEST_CASE("a list that is full says that more is due") {
  job_world w;
  auto a = w.open_with_runner(1);
  REQUIRE(w.ask(a, set_places{20, {}}).ok());
  for (int i = 0; i < 20; ++i) w.duty(add(fmt::format("j{}", i), every(1h)));
  w.do_duties();
  w.pass(1h);
  const auto part = w.m.duties(w.look(w.now), 10);
  CHECK(part.commands.size() == 10);
  CHECK_FALSE(part.all);
  const auto rest = w.m.duties(w.look(w.now), 100);
  CHECK(rest.commands.size() == 20);
  CHECK(rest.all);
}

TEST_CASE("rerun_if_lost: next attempt, same scheduled time, larger fence, only after the expiry") {
  job_world w;
  auto a = w.open_with_runner(1);
  auto config = every(1h);
  config.rerun_if_lost = true;
  w.duty(add("j", config));
  w.pass(1h);
  w.do_duties();
  const auto first = w.job("j").running.at(0);
  auto b = w.open_with_runner(2);
  const fire_job early{
      .id = "j", .version = 1, .scheduled = first.scheduled, .attempt = 2, .owner = a.epoch, .what = {}, .next = {}};
  CHECK_FALSE(w.duty(early).ok());
  w.expire(a);
  const auto next = w.job("j").next;
  const auto due = w.duties(w.now, 10);
  for (int i = 0; i < 2; ++i)
    for (const auto& d : due) w.duty(d);
  REQUIRE(w.job("j").running.size() == 1);
  const auto second = w.job("j").running[0];
  CHECK(second.attempt == 2);
  CHECK(second.scheduled == first.scheduled);
  CHECK(second.fence > first.fence);
  CHECK(second.session == b.epoch);
  CHECK(w.job("j").next == next);
  CHECK(w.job("j").owed.empty());
  CHECK(w.history().size() == 2);
}

TEST_CASE("rerun_if_lost: waits for a node that has the runner; attempts are limited") {
  limits l;
  l.attempts = 3;
  job_world w(l);
  auto config = every(1h);
  config.rerun_if_lost = true;
  auto a = w.open_with_runner(1);
  w.duty(add("j", config));
  w.pass(1h);
  for (int attempt = 1; attempt <= 3; ++attempt) {
    w.do_duties();
    REQUIRE(w.job("j").running.size() == 1);
    CHECK(w.job("j").running[0].attempt == static_cast<std::uint32_t>(attempt));
    w.expire(a);
    w.do_duties();
    CHECK(w.job("j").owed.size() == (attempt < 3 ? 1 : 0));
    a = w.open_with_runner(1);
  }
  w.do_duties();
  CHECK(w.job("j").running.empty());
}

TEST_CASE("replace: a running old version finishes, and overlap still sees it") {
  job_world w;
  auto a = w.open_with_runner(1);
  w.duty(add("j", every(10s)));
  w.pass(10s);
  w.do_duties();
  const auto run = w.job("j").running.at(0);
  w.duty(add("j", every(5s), true));
  w.pass(5s);
  w.do_duties();
  CHECK(w.history().at(1).what == outcome::skipped);
  CHECK(w.history().at(1).version == 2);
  CHECK(w.ask(a, success(run)).ok());
  CHECK(w.history().at(0).what == outcome::success);
}

TEST_CASE("replace: fires of the old version up to the stamp are claimed in the same entry, once") {
  job_world w;
  w.open_with_runner(1);
  auto config = every(100ms);
  config.on_overlap = overlap_policy::allow;
  w.duty(add("j", config));
  w.pass(350ms);
  const auto raced = w.duties(w.now, 10);
  config.when = every(1h).when;
  CHECK(w.duty(add("j", config, true)).value == 2);
  CHECK(w.job("j").owed.size() == 3);
  CHECK(w.job("j").next == w.now + 1h);
  w.do_duties();
  CHECK(w.job("j").running.size() == 3);
  std::set<std::uint64_t> fences;
  for (const auto& run : w.job("j").running) {
    CHECK(run.version == 1);
    fences.insert(run.fence);
  }
  CHECK(fences.size() == 3);
  for (const auto& d : raced) w.duty(d);  // the leader's own fires, proposed before: void now
  CHECK(w.history().size() == 3);
}

TEST_CASE("replace: what the leader did not see moving is not lost: nothing changes, the caller repeats") {
  job_world w;
  w.open_with_runner(1);
  w.duty(add("j", every(10s)));
  w.do_duties();
  command replace{{}, {}, {}, {}, add("j", every(1h), true)};
  w.m.prepare(replace, w.now);  // nothing due yet
  w.pass(10s);
  w.duty(journal_append{"x", "", {{"t", "m"}}});  // the stamp moves past the old version's next time
  const auto before = w.m.digest();
  CHECK(w.m.apply(++w.index, w.term, replace).result.code == errc::unavailable);
  CHECK(w.m.digest() == before);
  CHECK(w.duty(add("j", every(1h), true)).ok());
  w.do_duties();
  CHECK(w.job("j").running.size() == 1);
}

TEST_CASE("replace: missed fires of the old version go by its misfire policy") {
  job_world w;
  w.open_with_runner(1);
  w.duty(add("j", every(10s)));
  w.do_duties();
  w.pass(65s);
  w.duty(add("j", every(1h), true));
  w.do_duties();
  REQUIRE(w.history().size() == 1);
  CHECK(w.history()[0].coalesced == 6);
  CHECK(w.history()[0].scheduled == w.now - 5s);
}

TEST_CASE("replace: what the old version owes waits for a node that can run it") {
  const bool silent = GENERATE(false, true);
  job_world w;
  if (silent) w.open_with_runner(1);
  w.duty(add("j", every(10s)));
  w.do_duties();
  w.pass(35s);
  const std::map<session_epoch, instant> nobody;
  outlook o(w.now);
  o.heard = &nobody;
  command replace{{}, {}, {}, {}, add("j", every(1h), true)};
  w.m.prepare(replace, o);
  REQUIRE(w.m.apply(++w.index, w.term, replace).result.value == 2);
  CHECK(w.history().empty());
  const auto b = w.open_with_runner(2);
  std::map<session_epoch, instant> heard{{b.epoch, instant::max()}};
  o.heard = &heard;
  for (int i = 0; i < 2; ++i)
    for (const auto& d : w.duties(o, 10)) w.duty(d);
  REQUIRE(w.job("j").running.size() == 1);
  const auto& run = w.job("j").running[0];
  CHECK(run.attempt == 1);
  CHECK(run.version == 1);
  CHECK(run.coalesced == 3);
  CHECK(run.scheduled == w.now - 5s);
  CHECK(w.job("j").owed.empty());
  CHECK(w.job("j").next == w.now + 1h);
}

TEST_CASE("replace: of more times than can wait for a node the rest is recorded") {
  limits l;
  l.running_per_job = 2;
  job_world w(l);
  auto config = every(10s);
  config.on_misfire = misfire_policy::fire_all;
  w.duty(add("j", config));
  w.pass(55s);
  outlook o(w.now);
  command replace{{}, {}, {}, {}, add("j", every(1h), true)};
  w.m.prepare(replace, o);
  REQUIRE(w.m.apply(++w.index, w.term, replace).result.value == 2);
  w.disk.carry_out(w.m.take_writes());
  REQUIRE(w.job("j").owed.size() == 2);
  CHECK(w.job("j").owed.back().scheduled == w.now - 5s);
  REQUIRE(w.history().size() == 3);
  for (const auto& run : w.history()) CHECK(run.what == outcome::skipped);
}

TEST_CASE("replace: another runner moves the job to who has it") {
  job_world w;
  const auto a = w.open_with_runner(1, "r"), b = w.open_with_runner(2, "s");
  w.duty(add("j", every(10s, "r")));
  CHECK(runs_at(w.m, w.job("j")) == a.epoch);
  w.duty(add("j", every(10s, "s"), true));
  w.pass(10s);
  w.do_duties();
  CHECK(w.job("j").running.at(0).session == b.epoch);
}

TEST_CASE("history keeps the newest lines, also when an old run outlives its own") {
  limits l;
  l.history_per_job = 3;
  job_world w(l);
  auto a = w.open_with_runner(1);
  w.duty(add("j", every(10s)));
  w.pass(10s);
  w.do_duties();
  const auto old = w.job("j").running.at(0);
  for (int i = 0; i < 5; ++i) {
    w.pass(10s);
    w.do_duties();
  }
  CHECK(w.history().size() == 3);
  CHECK(w.ask(a, success(old)).ok());
  REQUIRE(w.history().size() == 3);
  CHECK(w.history()[0].number == 4);
  CHECK(w.history()[2].number == 6);
  CHECK(w.job("j").history_first == 4);
  CHECK(w.job("j").history_count == 3);
}

TEST_CASE("clock: a backward step never un-claims and repeats nothing") {
  job_world w;
  w.open_with_runner(1);
  auto config = every(10s);
  config.on_overlap = overlap_policy::allow;
  w.duty(add("j", config));
  w.pass(10s);
  w.do_duties();
  w.pass(-1h);
  w.do_duties();
  CHECK(w.history().size() == 1);
  w.duty(unschedule_job{"j"});
  w.duty(add("j", config));
  CHECK(*w.job("j").next > w.m.globals().last_stamp);  // a new job of that name does not take old times again
}

TEST_CASE("the soonest jobs come first") {
  job_world w;
  const auto ids = [&](std::size_t max) {
    std::string r;
    for (const auto* j : jobs_in(w.m).soonest(max)) r += j->id;
    return r;
  };
  CHECK(ids(5).empty());
  for (const auto& [id, period] : {std::pair("a", 50s), {"b", 20s}, {"c", 40s}, {"d", 10s}, {"e", 30s}})
    w.duty(add(id, every(period)));
  CHECK(ids(9) == "dbeca");
  CHECK(ids(2) == "db");
}

// ---- logs from below level 4, when jobs had owners -----------------------------------------------------------------

TEST_CASE("owner: at level 1, a session loses its jobs as soon as it may no longer run them") {
  const auto moves = [](auto how) {
    world w;
    auto a = w.open_with_runner(1);
    w.duty(add("j", every(1h)));
    REQUIRE(w.duty(assign_job{"j", 1, a.epoch}).ok());
    const auto b = w.open_with_runner(2);
    how(w, a);
    CHECK(w.job("j").owner == session_epoch{});
    CHECK(w.duty(assign_job{"j", 1, b.epoch}).ok());
  };
  moves([](world& w, client& a) { w.expire(a); });
  moves([](world& w, client& a) { w.ask(a, close_session{a.epoch}); });
  moves([](world& w, client& a) { w.ask(a, set_activity{true, true}); });
  moves([](world& w, client& a) { w.ask(a, set_activity{false, false}); });
  moves([](world& w, client& a) { w.ask(a, unregister_runner{"r"}); });
  moves([](world& w, client&) { w.duty(remove_member{node(1)}); });
  moves([](world& w, client&) { w.open(1); });
}

TEST_CASE("owner: from level 2 on, a job keeps its owner until an entry reassigns it") {
  world w;
  w.duty(raise_level{level_with::gradual_freeing});
  const auto a = w.open_with_runner(1), b = w.open_with_runner(2);
  w.duty(add("j", every(1h)));
  REQUIRE(w.duty(assign_job{"j", 1, a.epoch}).ok());
  w.expire(a);
  CHECK(w.job("j").owner == a.epoch);
  CHECK(w.duty(assign_job{"j", 1, b.epoch}).ok());
  CHECK(w.job("j").owner == b.epoch);
}

TEST_CASE("owner: an assignment to a session that may not own the job is void") {
  world w;
  auto a = w.open_with_runner(1), b = w.open_with_runner(2), c = w.open(3);
  w.duty(add("j", every(1h)));
  CHECK(w.duty(assign_job{"j", 1, c.epoch}).code == errc::not_owner);
  CHECK(w.duty(assign_job{"j", 2, a.epoch}).code == errc::not_owner);
  CHECK(w.duty(assign_job{"j", 1, a.epoch}).ok());
  CHECK(w.duty(assign_job{"j", 1, b.epoch}).code == errc::not_owner);  // it has one
  CHECK(w.job("j").owner == a.epoch);
}

TEST_CASE("owner: a replacement begins the due times of the old version on the owner") {
  const bool is_assigned = GENERATE(false, true);
  world w;
  const auto a = w.open_with_runner(1);
  auto config = every(100ms);
  config.on_overlap = overlap_policy::allow;
  w.duty(add("j", config));
  if (is_assigned) w.do_old_duties();
  w.pass(350ms);
  command replace{{}, {}, {}, {}, add("j", every(1h), true)};
  w.m.prepare(replace, w.now);
  give_to_owner(w.m, replace, w.now);
  CHECK(w.m.apply(++w.index, w.term, replace).result.value == 2);
  CHECK(w.job("j").running.size() == 3);
  CHECK(w.job("j").owner == a.epoch);
}

TEST_CASE("at level 1, a run is lost only by expiry, aborted by a clean close, and never handed back") {
  const bool clean = GENERATE(false, true);
  world w;
  auto a = w.open_with_runner(1);
  w.duty(add("j", every(10s)));
  w.pass(10s);
  w.do_old_duties();
  const auto run = w.job("j").running.at(0);
  CHECK(w.ask(a, finish_run{"j", run.fence, outcome::unavailable, "", w.now, {}}).code == errc::unavailable);
  CHECK(w.duty(close_session{a.epoch, std::vector<std::uint64_t>()}).code == errc::unavailable);
  CHECK_FALSE(w.history().at(0).what);
  clean ? w.ask(a, close_session{a.epoch}) : w.expire(a);
  CHECK(w.seen<run_finished>().size() == 1);
  CHECK(w.history().at(0).what == (clean ? outcome::aborted : outcome::lost));
  CHECK(w.job("j").running.empty());
  CHECK(w.job("j").owed.empty());
  CHECK(w.ask(a, success(run)).code == errc::indeterminate);
}
