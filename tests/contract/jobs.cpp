// Jobs and runners, the same on clusters of 1, 3 and 5 nodes (docs/services/jobs.md, "Guarantees").
#include <algorithm>
#include <map>
#include <set>

#include "catch.hpp"
#include "unit/engine/job_world.hpp"

using namespace coterie;
using namespace coterie::test;

namespace {

struct host_nodes : job_world {
  std::map<std::size_t, engine::call_id> runners{};
  std::set<std::uint64_t> ended{};

  explicit host_nodes(std::size_t n) : job_world(n) {}
  void offer(std::size_t i) { runners[i] = runner(i); }
  void offer_everywhere() {
    for (std::size_t i = 0; i < size(); ++i) offer(i);
  }
  static wire::add_job every(duration d, const std::string& id = "j") {
    wire::add_job r;
    r.job.id = id;
    r.job.config.runner = "backup";
    r.job.config.when = calendar::interval_schedule{std::chrono::duration_cast<std::chrono::milliseconds>(d), {}};
    return r;
  }
  /// All runs so far, and ends those that go on.
  std::vector<machine::job_run_record> all_runs() {
    std::vector<machine::job_run_record> all;
    for (const auto& [i, id] : runners)
      for (const auto& r : runs(id)) {
        all.push_back(r.run);
        if (!ended.insert(r.run.fence).second) continue;
        machine::finish_run f;
        f.id = r.run.job;
        f.fence = r.run.fence;
        ask(i, wire::finish_job{f});
      }
    return all;
  }
  const machine::job_record& record(std::size_t i) const { return jobs_in(*(*this)[i].look().machine).all().at("j"); }
};

}  // namespace

TEST_CASE("each scheduled time runs on one node, whichever leads") {
  host_nodes w(GENERATE(1, 3, 5));
  w.offer_everywhere();
  REQUIRE(is<wire::job_added>(w.ask(w.size() - 1, host_nodes::every(1s))));
  std::vector<machine::job_run_record> all;
  for (int i = 0; i < 100; ++i) {
    w.run(1s);
    all = w.all_runs();
    if (w.size() > 1 && i % 20 == 10) {
      const auto leader = *w.leader();
      w.ask(leader, wire::transfer_leadership{nodes::name((leader + 1) % w.size())});
    }
  }
  std::set<wall_time> times;
  for (const auto& r : all) {
    INFO(r.scheduled.time_since_epoch().count());
    CHECK(times.insert(r.scheduled).second);
  }
  REQUIRE(times.size() >= 98);
  CHECK(*times.rbegin() - *times.begin() == 1s * (times.size() - 1));  // and none is left out
}

TEST_CASE("all nodes schedule the same job at their start: there is one") {
  host_nodes w(GENERATE(1, 3, 5));
  std::vector<engine::call_id> calls;
  for (std::size_t i = 0; i < w.size(); ++i) calls.push_back(w.call(i, host_nodes::every(1h)));
  std::size_t changed = 0;
  for (const auto id : calls) {
    REQUIRE(w.run_until([&] { return w.answers(id).over; }));
    const auto added = expect<wire::job_added>(w.answers(id).list.front());
    CHECK(added.version == 1);
    changed += added.changed;
  }
  CHECK(changed == 1);
  // Another configuration is kept out, unless it is to replace the first.
  auto other = host_nodes::every(2h);
  CHECK_FALSE(expect<wire::job_added>(w.ask(0, other)).changed);
  other.job.replace = true;
  CHECK(expect<wire::job_added>(w.ask(0, other)).version == 2);
  const auto a = expect<wire::job_added>(w.ask(0, host_nodes::every(1h, ""))).id;
  CHECK(a != expect<wire::job_added>(w.ask(w.size() - 1, host_nodes::every(1h, ""))).id);
}

TEST_CASE("a job outlives its runner, and a stop of all nodes") {
  host_nodes w(GENERATE(1, 3, 5));
  w.offer(0);
  auto job = host_nodes::every(1s);
  job.job.config.params["target"] = machine::job_param(std::string("/srv"));
  REQUIRE(is<wire::job_added>(w.ask(0, job)));
  REQUIRE(w.run_until([&] { return !w.runs(w.runners[0]).empty(); }));
  CHECK(w.runs(w.runners[0]).front().params == job.job.config.params);
  w.all_runs();
  w.cancel(0, w.runners[0]);
  w.run(5s);
  const auto last = w.record(0).last;
  for (std::size_t i = 0; i < w.size(); ++i) w.kill(i);
  for (std::size_t i = 0; i < w.size(); ++i) w.restart(i);
  REQUIRE(w.run_until_active());
  CHECK(w.record(w.size() - 1).last >= last);
  w.runners.clear();
  w.offer(w.size() - 1);
  REQUIRE(w.run_until([&] { return !w.runs(w.runners.begin()->second).empty(); }, 5s));
}

TEST_CASE("a due run waits for its runner as long as its catch_up allows") {
  host_nodes w(GENERATE(1, 3));
  const auto host = (*w.leader() + 1) % w.size();
  const auto due = w.now().wall + 20s;
  auto job = host_nodes::every(24h);
  job.job.config.when = calendar::interval_schedule{24h, due};
  job.job.config.catch_up = 2min;
  REQUIRE(is<wire::job_added>(w.ask(0, job)));
  w.run(90s);
  REQUIRE_FALSE(w.record(0).last_outcome);

  SECTION("the runner returns") {}
  SECTION("the leader restarts first") {
    const auto leader = *w.leader();
    w.kill(leader);
    w.restart(leader);
    REQUIRE(w.run_until_active());
  }
  SECTION("the new application replaces the job first") {
    job.job.replace = true;
    job.job.config.retries = 1;
    REQUIRE(is<wire::job_added>(w.ask(0, job)));
  }
  SECTION("the runner stays away") {
    w.run(55s);
    CHECK(w.record(0).last_outcome == machine::outcome::unavailable);
    CHECK(w.record(0).history_count == 1);
    return;
  }
  w.offer(host);
  CHECK(w.first_run(w.runners[host]).run.scheduled == due);
  w.run(2s);
  CHECK(w.all_runs().size() == 1);
}

TEST_CASE("a run that its application interrupts is lost, and starts again only with rerun_if_lost") {
  host_nodes w(1);
  w.offer(0);
  auto job = host_nodes::every(10s);
  job.job.config.rerun_if_lost = GENERATE(false, true);
  REQUIRE(is<wire::job_added>(w.ask(0, job)));
  machine::finish_run f;
  f.id = "j";
  f.fence = w.first_run(w.runners[0]).run.fence;
  f.what = machine::outcome::aborted;
  f.cut_off = true;
  REQUIRE(is<wire::done>(w.ask(0, wire::finish_job{f})));
  CHECK(w.record(0).last_outcome == machine::outcome::lost);
  w.run(3s);
  CHECK(w.runs(w.runners[0]).size() == (job.job.config.rerun_if_lost ? 2U : 1U));
}

TEST_CASE("a runner is offered once on a node, and by as many nodes as like") {
  host_nodes w(GENERATE(1, 3, 5));
  w.offer_everywhere();
  for (std::size_t i = 0; i < w.size(); ++i) CHECK(refusal(w.ask(i, wire::add_runner{"backup"})) == errc::exists);
  REQUIRE(is<wire::job_added>(w.ask(0, host_nodes::every(1s))));
  // Whoever takes it back gets no more runs; the others go on.
  while (w.runners.size() > 1) {
    w.run(3s);
    w.all_runs();
    const auto gone = *w.runners.begin();
    w.cancel(gone.first, gone.second);
    w.run(100ms);
    const auto before = w.runs(gone.second).size();
    w.run(3s);
    CHECK(w.runs(gone.second).size() == before);
    w.runners.erase(gone.first);
    const auto had = w.all_runs().size();
    REQUIRE(w.run_until([&] { return w.all_runs().size() > had; }, 5s));
  }
}
