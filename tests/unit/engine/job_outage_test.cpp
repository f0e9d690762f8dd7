// What becomes of jobs that fall due while nodes are away: they run when it is certain who runs them
// (docs/services/jobs.md).
#include "catch.hpp"
#include "kernel/leader/job_watch.hpp"
#include "unit/engine/job_world.hpp"

namespace {

using namespace coterie;
using namespace coterie::test;

struct outage_world : job_world {
  std::vector<engine::call_id> runners{};
  instant due{};

  explicit outage_world(engine::options o = {}) : job_world(3, std::move(o)) {
    for (std::size_t i = 0; i < 3; ++i) runners.push_back(runner(i));
  }
  /// One run, in `d` from now.
  void once(duration d) {
    due = now().steady + d;
    wire::add_job r;
    r.job.id = "j";
    r.job.config.runner = "backup";
    r.job.config.when = calendar::once_schedule{now().wall + std::chrono::duration_cast<std::chrono::milliseconds>(d)};
    REQUIRE(is<wire::job_added>(ask(0, r)));
    REQUIRE(run_until([&] { return is_offered(); }));
  }
  std::size_t owner() const {
    const auto& m = *(*this)[*leader()].look().machine;
    const auto epoch = runs_at(m, jobs_in(m).all().at("j"));
    for (std::size_t i = 0; i < 3; ++i)
      if ((*this)[i].look().session == epoch) return i;
    return 3;
  }
  std::vector<wire::run_job> all_runs() {
    std::vector<wire::run_job> r;
    for (const auto id : runners)
      for (auto& x : runs(id)) r.push_back(std::move(x));
    return r;
  }
  bool runs_once() {
    if (!run_until([&] { return !all_runs().empty(); }, 15s)) return false;
    run(10s);
    return all_runs().size() == 1 && all_runs()[0].run.attempt == 1;
  }
};

}  // namespace

TEST_CASE("a job that fell due while all nodes were down runs when they are back") {
  const bool in_order = GENERATE(false, true);
  outage_world w;
  w.once(3s);
  for (std::size_t i = 0; i < 3; ++i) {
    if (in_order)
      w.call(i, wire::stop_node{});
    else
      w.kill(i);
  }
  w.run(10s);
  for (std::size_t i = 0; i < 3; ++i) w.restart(i);
  REQUIRE(w.run_until_active());
  w.run(20s);
  REQUIRE(w.all_runs().empty());
  for (std::size_t i = 0; i < 3; ++i) w.runners.push_back(w.runner(i));
  REQUIRE(w.runs_once());
  REQUIRE(w.all_runs()[0].run.coalesced == 1);
}

TEST_CASE("a job that fell due while the majority was away runs when it is back") {
  const duration away = GENERATE(2s, 4s, 12s);
  outage_world w;
  w.once(1s);
  w.cut(0);
  w.cut(1);
  w.run(away);
  w.cut(0, false);
  w.cut(1, false);
  REQUIRE(w.runs_once());
}

TEST_CASE("a job whose node is gone at its time runs on another, whoever led") {
  const bool leader = GENERATE(false, true);
  outage_world w;
  w.once(1s);
  const auto gone = leader ? *w.leader() : w.owner();
  w.run(500ms);
  w.kill(gone);
  REQUIRE(w.runs_once());
}

TEST_CASE("what a node sent to an earlier leader does not show a later one that it lives") {
  outage_world w;
  w.once(8s);
  const auto silent = w.owner(), old = *w.leader();
  const auto session = w[silent].look().session;
  const auto before = w[old].look().raft->current_term();
  w.cut(silent);
  auto next = (silent + 1) % 3;
  if (next == old) next = (next + 1) % 3;
  if (silent != old) w.call(old, wire::transfer_leadership{w.name(next)});
  REQUIRE(w.run_until(
      [&] { return w[next].look().raft->leader_ready() || w[3 - silent - next].look().raft->leader_ready(); }));
  const auto leader = w[next].look().raft->leader_ready() ? next : 3 - silent - next;
  const auto other = 3 - silent - leader;
  REQUIRE(w[leader].look().raft->current_term() > before);
  while (w.now().steady < w.due - 100ms) w.run(50ms);
  w.say(other, leader, wire::keepalives{{{session, 1'000'000, {}, before}}});
  REQUIRE(w.runs_once());
}

TEST_CASE("a one-time job outlasts an outage and a missing runner, and every node warns of it meanwhile") {
  outage_world w;
  w.once(1s);
  for (std::size_t i = 0; i < 3; ++i) w.kill(i);
  w.pass(2h);
  for (std::size_t i = 0; i < 3; ++i) w.restart(i);
  REQUIRE(w.run_until_active());
  w.run(65s);
  const auto warning = [&](std::size_t i) {
    for (const auto& c : expect<wire::status_info>(w.ask(i, wire::get_status{})).conditions)
      if (c.is("job_late")) return c.summary;
    return std::string();
  };
  for (std::size_t i = 0; i < 3; ++i)
    CHECK(warning(i) == "a run has waited for over a minute: j (for the runner 'backup')");
  w.runners.push_back(w.runner(1));
  REQUIRE(w.runs_once());
  CHECK(warning(0).empty());
}

TEST_CASE("a local one-time job waits while its node is passive") {
  job_world w;
  const auto runner = w.runner();
  wire::add_job add{.job = {}, .local = true};
  add.job.id = "j";
  add.job.config = {.runner = "backup", .when = calendar::once_schedule{w.now().wall + 5s}, .params = {}};
  const bool is_added_first = GENERATE(true, false);
  if (is_added_first) expect<wire::job_added>(w.ask(0, add));
  expect<wire::done>(w.ask(0, wire::passivate_node{}));
  if (!is_added_first) expect<wire::job_added>(w.ask(0, add));
  w.run(10s);
  CHECK(w.runs(runner).empty());
  expect<wire::done>(w.ask(0, wire::activate_node{}));
  CHECK(w.first_run(runner).local);
}

TEST_CASE("catch_up is stored as it was given, also if it is unset or one hour") {
  job_world w;
  REQUIRE(w.run_until([&] { return w[0].look().machine->globals().level == newest_level; }));
  wire::add_job add;
  add.job.id = "j";
  add.job.config = {.runner = "backup", .when = calendar::once_schedule{w.now().wall + 1h}, .params = {}};
  if (const auto given = GENERATE(-1min, 0min, 60min); given >= 0min) add.job.config.catch_up = given;
  expect<wire::job_added>(w.ask(0, add));
  w.run(2s);
  w.kill(0);
  w.restart(0);
  REQUIRE(w.run_until_active());
  CHECK((w.job().config == add.job.config));
}

TEST_CASE("a job that falls due while its only host restarts in order waits for it") {
  outage_world w;
  w.run(65s);
  const auto leader = *w.leader(), host = (leader + 1) % 3;
  const auto offer = [&] { w.runners.push_back(w.runner(host, "only")); };
  offer();
  wire::add_job r;
  r.job.id = "j";
  r.job.config.runner = "only";
  r.job.config.when = calendar::once_schedule{w.now().wall + std::chrono::seconds(2)};
  REQUIRE(is<wire::job_added>(w.ask(leader, r)));
  w.call(host, wire::stop_node{});
  w.run(10s);
  w.restart(host);
  REQUIRE(w.run_until_active());
  offer();
  REQUIRE(w.runs_once());
}

TEST_CASE("jobs that are due together run together, and none counts as missed") {
  engine::options o;
  o.job_places = 1'000;
  outage_world w(o);
  const auto due = w.now().wall + std::chrono::seconds(10);
  // Nobody ends them: each node may have 1 000.
  std::vector<wire::request> all;
  for (int i = 0; i < 2'400; ++i) {
    wire::add_job r;
    r.job.id = "j" + std::to_string(i);
    r.job.config.runner = "backup";
    r.job.config.when = calendar::once_schedule{due};
    r.job.config.on_misfire = machine::misfire_policy::skip;
    all.emplace_back(r);
  }
  w.calls(0, std::move(all));
  REQUIRE(w.run_until([&] { return w.now().wall >= due; }));
  w.run(20ms);
  REQUIRE(w.all_runs().size() == 2'400);
}

TEST_CASE("what fell due is late by the leader's work alone while it looks at the time again and again") {
  engine::options o;
  engine::context c;
  c.opt = &o;
  engine::job_watch watch(c);
  watch.on_lead();
  const wall_time start(std::chrono::hours(1));
  const auto settled = [&](std::chrono::milliseconds later) { return watch.look(start + later).settled; };
  REQUIRE(settled(0ms) == start);
  REQUIRE(settled(100ms) == start);
  REQUIRE(settled(99ms) == start);
  REQUIRE(settled(1'099ms) == start);
  REQUIRE(settled(2'100ms) == start + 2'100ms);  // nobody looked for more than a second
  REQUIRE(settled(0ms) == start);                // it was set back
}

TEST_CASE("a job that is made anew while the disks are slow does not get the next time of the old one") {
  outage_world w;
  w.once(3s);
  const auto at = *w.job().next;
  w.run(w.due - w.now().steady - 300ms);
  wire::add_job again;
  again.job.id = "j";
  again.job.config.runner = "backup";
  again.job.config.when = calendar::interval_schedule{1h, at};
  const auto leader = *w.leader();
  for (std::size_t i = 0; i < 3; ++i) w.hold_disk(i);
  w.calls(leader, {wire::remove_job{"j"}, again});
  w.run(400ms);
  for (std::size_t i = 0; i < 3; ++i) w.release_disk(i);
  REQUIRE(w.runs_once());
  CHECK(w.job().next == at + 1h);
}
