// Runners as the processes of one node see them: what they are given to run, when they have to stop, and what becomes
// of runs that nobody ends.
#include "catch.hpp"
#include "services/journals/protocol.hpp"
#include "services/locks/protocol.hpp"
#include "unit/engine/job_world.hpp"

namespace {

using namespace coterie;
using namespace coterie::test;

}  // namespace

TEST_CASE("a runner has a name, and one process of a node offers it") {
  job_world w;
  REQUIRE(refusal(w.ask(0, wire::add_runner{""})) == errc::bad_name);
  const auto id = w.runner();
  REQUIRE(is<wire::done>(w.answers(id).list.front()));
  REQUIRE(refusal(w.ask(0, wire::add_runner{"backup"})) == errc::exists);
  w.cancel(0, id);
  REQUIRE(is<wire::done>(w.ask(0, wire::add_runner{"backup"})));
}

TEST_CASE("what a node is asked to stop is repeated elsewhere, and tells when it began") {
  job_world w(3);
  std::vector<engine::call_id> runners;
  for (std::size_t i = 0; i < 3; ++i) runners.push_back(w.runner(i));
  REQUIRE(w.run_until([&] { return w[0].look().machine->globals().level == newest_level; }));
  wire::add_job r;
  r.job.id = "j";
  r.job.config.runner = "backup";
  r.job.config.when = calendar::once_schedule{};
  r.job.config.rerun_if_lost = true;
  REQUIRE(is<wire::job_added>(w.ask(0, r)));
  const auto has_run = [&](std::size_t i) { return !w.runs(runners[i]).empty(); };
  REQUIRE(w.run_until([&] { return has_run(0) || has_run(1) || has_run(2); }));
  const std::size_t at = has_run(0) ? 0 : has_run(1) ? 1 : 2;
  const auto began = w.now().wall;
  const auto run = w.runs(runners[at]).front();
  w.run(3s);
  const bool stops = GENERATE(true, false);
  if (stops)
    w.call(at, wire::stop_node{});
  else
    w.call(at, wire::passivate_node{});
  if (!stops || GENERATE(true, false)) {  // else it ignores that, and ends with its process
    REQUIRE(w.run_until([&] { return w.stops(runners[at]) == 1; }, 5s));
    machine::finish_run f;
    f.id = "j";
    f.fence = run.run.fence;
    f.what = machine::outcome::aborted;
    f.started = began;
    w.call(at, wire::finish_job{f});
  }
  const auto others = [&] { return has_run((at + 1) % 3) || has_run((at + 2) % 3); };
  REQUIRE(w.run_until(others, 10s));
  const auto runs = expect<wire::run_list>(w.ask((at + 1) % 3, wire::job_history{"j", 10})).runs;
  REQUIRE(runs.size() == 2);
  CHECK(runs[0].run.attempt == 2);
  CHECK(runs[1].run.what == machine::outcome::lost);
  if (runs[1].run.started) CHECK(*runs[1].run.started <= began + 100ms);
}

TEST_CASE("a run that fails at a shutdown or passivation is failed if it has retries left, and otherwise lost") {
  job_world w(3);
  const auto runner = w.runner();
  REQUIRE(w.run_until([&] { return w[0].look().machine->globals().level == newest_level; }));
  wire::add_job r;
  r.job.id = "j";
  r.job.config.runner = "backup";
  r.job.config.when = calendar::once_schedule{};
  r.job.config.retries = 1;
  r.job.config.retry_pause = 1s;
  REQUIRE(is<wire::job_added>(w.ask(0, r)));
  const auto first = w.first_run(runner);
  const bool has_retry = GENERATE(true, false);
  if (!has_retry) {
    w.finish(first, machine::outcome::failed);
    REQUIRE(w.run_until([&] { return w.runs(runner).size() == 2; }));
  }
  if (GENERATE(true, false))
    w.call(0, wire::stop_node{});
  else
    w.call(0, wire::passivate_node{});
  REQUIRE(w.run_until([&] { return w.stops(runner) == 1; }));
  w.finish(w.runs(runner).back(), machine::outcome::failed);
  const auto runs = expect<wire::run_list>(w.ask(1, wire::job_history{"j", 10})).runs;
  REQUIRE(runs.size() == (has_retry ? 1 : 2));
  CHECK(runs.front().run.what == (has_retry ? machine::outcome::failed : machine::outcome::lost));
}

TEST_CASE("a run is given to its runner once, and ends when that says so") {
  job_world w;
  const auto other = w.runner(0, "mail"), id = w.runner();
  w.schedule();
  const auto run = w.first_run(id);
  REQUIRE(run.run.job == "j");
  REQUIRE(run.deadline_raw_ns > w.now().steady.time_since_epoch().count());
  w.run(3s);  // its next times are skipped while it runs
  REQUIRE(w.runs(id).size() == 1);
  REQUIRE(w.runs(other).empty());
  REQUIRE(is<wire::done>(w.finish(run, machine::outcome::failed)));
  REQUIRE(w.job().last_outcome == machine::outcome::failed);
  REQUIRE(refusal(w.finish(run)) == errc::lock_lost);
  REQUIRE(w.run_until([&] { return w.runs(id).size() == 2; }));
}

TEST_CASE("an end that makes no sense is refused by the log, and told") {
  job_world w;
  const auto id = w.runner();
  w.schedule();
  REQUIRE(refusal(w.finish(w.first_run(id), machine::outcome::lost)) == errc::bad_argument);
}

TEST_CASE("what a process was running is lost with it") {
  job_world w;
  const auto other = w.runner(0, "mail"), id = w.runner();
  w.schedule();
  w.first_run(id);
  w.cancel(0, other);
  w.run(100ms);
  REQUIRE(w.job().running.size() == 1);
  w.cancel(0, id);
  REQUIRE(w.run_until([&] { return w.job().running.empty(); }, 1s));
  REQUIRE(w.recorded().what == machine::outcome::lost);
  REQUIRE(w.recorded().message == "the runner went away");
}

TEST_CASE("a run goes on until its process says so, though its runner is unregistered") {
  job_world w(3);
  const auto first = w.runner(0), second = w.runner(1);
  w.schedule();
  REQUIRE(w.run_until([&] { return w.runs(first).size() + w.runs(second).size() == 1; }));
  const std::size_t at = w.runs(first).empty() ? 1 : 0;
  const auto id = at == 0 ? first : second, other = at == 0 ? second : first;
  const auto run = w.runs(id).front();
  w.tell(at, engine::cancel_call{id, true});
  w.settle();
  REQUIRE(w.answers(id).over);
  w.run(3s);
  REQUIRE(w.runs(other).empty());
  REQUIRE(w.job().running.size() == 1);
  machine::finish_run f;
  f.id = "j";
  f.fence = run.run.fence;
  REQUIRE(is<wire::done>(w.ask(at, wire::finish_job{f})));
  REQUIRE(w.run_until([&] { return w.runs(other).size() == 1; }, 2s));
}

TEST_CASE("a job is replaced also when it moves meanwhile") {
  job_world w;
  w.runner();
  w.schedule("j", 100ms);
  w.run(1s);
  const auto replace = [&](duration every) {
    wire::add_job r;
    r.job.id = "j";
    r.job.replace = true;
    r.job.config.runner = "backup";
    r.job.config.when = calendar::interval_schedule{std::chrono::duration_cast<std::chrono::milliseconds>(every), {}};
    return w.call(0, r);
  };
  w.hold_disk(0);
  const auto first = replace(200ms);
  w.run(500ms);
  const auto second = replace(300ms);  // its leader looks at the job as it was before the first
  w.release_disk(0);
  w.run(100ms);
  REQUIRE(expect<wire::job_added>(w.answers(first).list.front()).version == 2);
  REQUIRE(expect<wire::job_added>(w.answers(second).list.front()).version == 3);
}

TEST_CASE("a run that is claimed for a runner that has gone is handed back") {
  job_world w;
  const auto id = w.runner();
  w.schedule();
  REQUIRE(w.run_until([&] { return w.is_offered(); }));
  // The next fire is in the log before the word that the runner has gone.
  w.hold_disk(0);
  REQUIRE(w.runs(id).empty());
  w.run(1500ms);
  w.cancel(0, id);
  w.release_disk(0);
  REQUIRE(w.run_until([&] { return w.job().last_outcome == machine::outcome::unavailable; }));
  REQUIRE(w.runs(id).empty());
}

TEST_CASE("a node without its lease stops what it runs, and what it ran is lost") {
  job_world w(3);
  const auto owner = (*w.leader() + 1) % 3;
  const auto id = w.runner(owner);
  w.schedule("j", 1s);
  const auto run = w.first_run(id);
  w.cut(owner);
  REQUIRE(w.run_until([&] { return w.stops(id) == 1; }));
  machine::finish_run f;
  f.id = "j";
  f.fence = run.run.fence;
  REQUIRE(refusal(w.ask(owner, wire::finish_job{f})) == errc::lock_lost);
  const auto leader = *w.leader();
  const auto what = [&] { return jobs_in(*w[leader].look().machine).all().at("j").last_outcome; };
  REQUIRE(w.run_until([&] { return what() == machine::outcome::lost; }));
  // Its runners are known again under the next session.
  w.cut(owner, false);
  REQUIRE(w.run_until([&] { return w.runs(id).size() == 2; }));
}

TEST_CASE("a stopping node lets its runs end, and takes no other") {
  job_world w;
  const auto id = w.runner();
  w.schedule();
  const auto run = w.first_run(id);
  const auto stop = w.call(0, wire::stop_node{});
  REQUIRE(w.stops(id) == 1);
  REQUIRE(refusal(w.ask(0, wire::add_runner{"mail"})) == errc::closed);
  REQUIRE(w.answers(stop).list.empty());
  machine::finish_run f;
  f.id = "j";
  f.fence = run.run.fence;
  const auto end = w.call(0, wire::finish_job{f});
  w.run(1s);
  REQUIRE(is<wire::done>(w.answers(end).list.front()));
  REQUIRE(w.runs(id).size() == 1);
  REQUIRE(w.end_of(0)->how != engine::node_end::failed);
}

TEST_CASE("a run that is claimed while its node stops is handed back") {
  job_world w;
  const auto id = w.runner();
  w.schedule();
  REQUIRE(w.run_until([&] { return w.is_offered(); }));
  expect<wire::lock_granted>(w.ask(0, wire::acquire_lock{"l", "", {}}));  // the end waits for it
  w.hold_disk(0);
  w.run(1200ms);
  w.call(0, wire::stop_node{});
  w.release_disk(0);
  REQUIRE(w.run_until([&] { return w.job().last_outcome.has_value(); }, 3s));
  REQUIRE(w.job().last_outcome == machine::outcome::unavailable);
  REQUIRE(w.runs(id).empty());
}

TEST_CASE("a node that learns of its session from a received state offers its runners") {
  engine::options o;
  o.compact_after_entries = 20;
  o.keep_entries = 4;
  job_world w(3, o);
  const auto leader = *w.leader(), i = (leader + 1) % 3;
  w.runner(i);
  const auto session = w[i].look().session;
  w.cut(i);
  REQUIRE(w.run_until([&] { return !w.active(i); }));
  const auto installed = w.counted(i, "snapshot.installed");
  w.lose = [&](std::size_t, std::size_t to, const wire::peer_message& m) {
    const auto* r = get_if<raft::message>(&m);
    const auto* a = r ? std::get_if<raft::append_request>(&r->body) : nullptr;
    return to == i && a && !a->entries.empty() && w.counted(i, "snapshot.installed") == installed;
  };
  w.cut(i, false);
  const auto& state = *w[leader].look().machine;
  const auto opened = [&] {
    return std::ranges::any_of(state.sessions(),
                               [&](const auto& s) { return s.second.node == w.id(i) && s.first > session; });
  };
  REQUIRE(w.run_until(opened));
  for (int n = 0; n < 60; ++n) w.ask(leader, wire::append_journal{"orders", "", {{"t", "m"}}});
  REQUIRE(w.run_until([&] { return w.counted(i, "snapshot.installed") > installed && w.active(i); }));
  const auto offered = [&] {
    const auto* s = state.session(w[i].look().session);
    return s != nullptr && s->runners == std::vector<std::string>{"backup"};
  };
  REQUIRE(w.run_until(offered, 5s));
}

TEST_CASE("replacing a job keeps its next time unless its schedule changes") {
  job_world w;
  wire::add_job add;
  add.local = GENERATE(false, true);
  add.job.id = "j";
  add.job.replace = true;
  add.job.config.runner = "backup";
  add.job.config.when = calendar::interval_schedule{1h, {}};
  const auto first = expect<wire::job_added>(w.ask(0, add)).next.value();
  w.run(10s);
  add.job.config.retries = 1;
  CHECK(expect<wire::job_added>(w.ask(0, add)).next == first);
  add.job.config.when = calendar::interval_schedule{2h, {}};
  CHECK(expect<wire::job_added>(w.ask(0, add)).next >= first + 1h + 10s);
}

TEST_CASE("a run with rerun_if_lost that fails during a drain is rerun, and other failures keep their outcomes") {
  const bool drains = GENERATE(true, false), rerun_if_lost = GENERATE(true, false);
  const auto reported = GENERATE(machine::outcome::failed, machine::outcome::aborted);
  CAPTURE(drains, rerun_if_lost, reported);
  job_world w(3);
  const auto backup = w.runner();
  wire::add_job add;
  add.job.id = "j";
  add.job.config = {
      .runner = "backup", .when = calendar::once_schedule{}, .params = {}, .rerun_if_lost = rerun_if_lost};
  expect<wire::job_added>(w.ask(0, add));
  const auto run = w.first_run(backup);
  if (drains) w.call(0, wire::passivate_node{30s});
  w.run(5s);
  REQUIRE(w.stops(backup) == 0);
  w.finish(run, reported);
  const bool is_interrupted = drains && rerun_if_lost && reported == machine::outcome::failed;
  CHECK(w.recorded().what == (is_interrupted ? machine::outcome::lost : reported));
  const auto other = w.runner(1);
  w.run(2s);
  CHECK(w.runs(other).size() == (is_interrupted ? 1 : 0));
}

TEST_CASE("a stopping node keeps a command's run active throughout the default grace period, and still stops in time") {
  job_world w(3);
  const auto stopping = *w.leader(), staying = (stopping + 1) % 3;
  const auto command = w.call(stopping, wire::add_runner{.runner = "backup", .bounded = true});
  w.schedule("j", 200ms);
  const auto run = w.first_run(command).run;
  const auto other = w.runner(staying);
  const auto has_successor = [&] { return !w.runs(other).empty(); };
  w.call(stopping, wire::stop_node{}, 5s);
  w.run(3500ms);
  CHECK(w.leader().value_or(stopping) != stopping);
  SECTION("the session expires if the command outlasts the stop") {
    CHECK(w.run_until([&] { return w.end_of(stopping).has_value(); }, 1s));
    CHECK(!w.run_until(has_successor, 2s));
    CHECK(w.run_until(has_successor, 5s));
    CHECK(w[staying].look().machine->member(run.node)->stopped);
  }
  SECTION("the session is closed if the command ends in time") {
    CHECK(!has_successor());
    w.call(stopping, wire::finish_job{{run.job, run.fence, machine::outcome::aborted, "", run.claimed}});
    CHECK(w.run_until([&] { return w.end_of(stopping) && has_successor(); }, 400ms));
    w.run(200ms);
    CHECK(w[staying].look().machine->session(run.session) == nullptr);
  }
}
