// What a job does beside its schedule, the same on clusters of 1, 3 and 5 nodes (docs/services/jobs.md): runs that are
// asked for, cancelled, repeated or made to wait, pauses, outputs, and jobs of one node alone.
#include <algorithm>
#include <set>

#include "catch.hpp"
#include "unit/engine/job_world.hpp"

using namespace coterie;
using namespace coterie::test;
using machine::job_order;
using machine::outcome;
using machine::overlap_policy;

namespace {

struct policy_nodes : job_world {
  std::vector<engine::call_id> runners{};
  std::set<std::uint64_t> ended{};

  explicit policy_nodes(std::size_t n) : job_world(n) {
    for (std::size_t i = 0; i < n; ++i) runners.push_back(runner(i));
    REQUIRE(run_until([&] { return (*this)[0].look().machine->globals().level == newest_level; }));
  }
  std::size_t last() const { return runners.size() - 1; }

  wire::add_job every(duration d, overlap_policy overlap = overlap_policy::skip) const {
    wire::add_job r;
    r.job.id = "j";
    r.job.config.runner = "backup";
    r.job.config.when = calendar::interval_schedule{std::chrono::duration_cast<std::chrono::milliseconds>(d), {}};
    r.job.config.on_overlap = overlap;
    return r;
  }
  void add(const wire::add_job& r, std::size_t at = 0) { REQUIRE(is<wire::job_added>(ask(at, r))); }

  struct one {
    std::size_t node;
    wire::run_job run;
  };
  /// Runs that have begun and not ended, on whatever node.
  std::vector<one> running() {
    std::vector<one> all;
    for (std::size_t i = 0; i < runners.size(); ++i)
      for (const auto& r : runs(runners[i]))
        if (!ended.contains(r.run.fence)) all.push_back({i, r});
    return all;
  }
  one begins() {
    REQUIRE(run_until([&] { return !running().empty(); }));
    return running().back();
  }
  void end(const one& x, outcome what = outcome::success, std::string output = {}) {
    machine::finish_run f;
    f.id = x.run.run.job;
    f.fence = x.run.run.fence;
    f.what = what;
    f.output = std::move(output);
    REQUIRE(is<wire::done>(ask(x.node, wire::finish_job{f})));
    ended.insert(f.fence);
  }
  std::uint64_t order(job_order what, std::size_t at) {
    return expect<wire::job_ordered>(ask(at, wire::order_job{"j", what})).count;
  }
  std::size_t all_stops() {
    std::size_t n = 0;
    for (const auto id : runners) n += stops(id);
    return n;
  }
  /// "success", "skipped: why": the newest first, as any node has them.
  std::vector<std::string> history(std::size_t at) {
    std::vector<std::string> all;
    for (const auto& r : expect<wire::run_list>(ask(at, wire::job_history{"j", 100})).runs)
      all.push_back((r.run.what ? machine::to_string(*r.run.what) : "running") +
                    (r.run.message.empty() ? "" : ": " + r.run.message));
    return all;
  }
};

using lines = std::vector<std::string>;

}  // namespace

TEST_CASE("a run is asked for, and cancelled, from any node") {
  policy_nodes w(GENERATE(1, 3, 5));
  w.add(w.every(1h));
  CHECK(w.order(job_order::run, w.last()) == 1);
  const auto run = w.begins();
  CHECK(run.run.run.by_hand);
  CHECK(w.order(job_order::run, 0) == 0);  // the overlap policy skips it
  CHECK(w.order(job_order::cancel, 0) == 1);
  REQUIRE(w.run_until([&] { return w.all_stops() == 1; }, 1s));
  w.end(run, outcome::aborted);
  CHECK(w.history(w.last()) == lines{"skipped: the run before is not finished", "aborted: cancelled"});
  CHECK(w.order(job_order::cancel, w.last()) == 0);
}

TEST_CASE("a paused job lets its times pass on every node, also under the next leader") {
  policy_nodes w(GENERATE(1, 3, 5));
  w.add(w.every(1s));
  w.end(w.begins());
  CHECK(w.order(job_order::pause, w.last()) == 1);
  if (w.size() > 1) {
    const auto before = *w.leader();
    w.kill(before);
    REQUIRE(w.run_until([&] { return w.leader() && *w.leader() != before; }));
  }
  w.run(5s);
  CHECK(w.running().empty());
  const auto at = *w.leader();
  CHECK(w.order(job_order::resume, at) == 1);
  w.end(w.begins());
  const auto all = w.history(at);
  CHECK(all[0] == "success");
  CHECK(all[1] == "skipped: paused");
}

TEST_CASE("the newest time waits for the run before, or stops it") {
  policy_nodes w(GENERATE(1, 3, 5));
  const auto policy = GENERATE(overlap_policy::queue_one, overlap_policy::cancel_running);
  w.add(w.every(1s, policy));
  const auto first = w.begins();
  w.run(3500ms);
  CHECK(w.running().size() == 1);
  CHECK(w.all_stops() == (policy == overlap_policy::cancel_running ? 1 : 0));
  w.end(first, policy == overlap_policy::cancel_running ? outcome::aborted : outcome::success);
  const auto second = w.begins();
  CHECK(second.run.run.scheduled - first.run.run.scheduled == 3s);
}

TEST_CASE("a run that fails is repeated, each time after a longer pause") {
  policy_nodes w(GENERATE(1, 3, 5));
  auto job = w.every(1h);
  job.job.config.retries = 2;
  job.job.config.retry_pause = 500ms;
  w.add(job);
  w.order(job_order::run, 0);
  std::vector<instant> began;
  for (std::uint32_t attempt = 1; attempt <= 3; ++attempt) {
    const auto run = w.begins();
    began.push_back(w.now().steady);
    CHECK(run.run.run.attempt == attempt);
    w.end(run, outcome::failed);
  }
  CHECK(began[1] - began[0] >= 500ms);
  CHECK(began[2] - began[1] >= 1s);
  w.run(5s);
  CHECK(w.running().empty());
  CHECK(w.history(w.last()) == lines{"failed", "failed", "failed"});
  const auto status = expect<wire::status_info>(w.ask(w.last(), wire::get_status{}));
  CHECK(std::ranges::count(status.warnings,
                           "the last run of a job did not succeed: j (failed); see coterie job history") == 1);
  CHECK(status.counters.at("job_runs.failed") == 3);
}

TEST_CASE("what a run printed is read on every node") {
  policy_nodes w(GENERATE(1, 3, 5));
  w.add(w.every(1h));
  w.order(job_order::run, 0);
  w.end(w.begins(), outcome::success, std::string(20'000, 'x') + "the end");
  for (std::size_t i = 0; i < w.size(); ++i) {
    const auto run = expect<wire::run_list>(w.ask(i, wire::job_history{"j", 1})).runs.front().run;
    const auto text = expect<wire::job_output_text>(w.ask(i, wire::job_output{"j", run.number})).text;
    CHECK(text.size() == run.output);
    CHECK(text.size() == 16'384);
    CHECK(text.ends_with("the end"));
  }
}

TEST_CASE("a job of one node alone") {
  policy_nodes w(GENERATE(1, 3, 5));
  auto job = w.every(1s);
  job.local = true;
  job.job.config.retries = 1;
  const auto at = w.last();
  w.add(job, at);
  CHECK(jobs_in(*w[at].look().machine).all().empty());
  const auto runs_here = [&] {
    REQUIRE(w.run_until([&] { return !w.running().empty(); }, 3s));
    const auto run = w.running().back();
    CHECK(run.node == at);
    CHECK(run.run.local);
    return run;
  };
  SECTION("it needs no majority, and has a history of its own") {
    for (std::size_t i = 0; i < at; ++i) w.kill(i);
    w.run(8s);
    for (int i = 0; i < 3; ++i) {
      const auto run = runs_here();
      w.end(run);
    }
    const auto runs = expect<wire::run_list>(w.ask(at, wire::job_history{"j", 2})).runs;
    REQUIRE(runs.size() == 2);
    CHECK(runs[0].run.what == outcome::success);
    CHECK(expect<wire::job_list>(w.ask(at, wire::list_jobs{"j", ""})).jobs.front().local);
  }
  SECTION("a passive node runs none") {
    w.end(runs_here());
    const auto passive = w.call(at, wire::passivate_node{});
    REQUIRE(w.run_until([&] { return w.answers(passive).over; }, 20s));
    const auto before = w.runs(w.runners[at]).size();
    w.run(5s);
    CHECK(w.runs(w.runners[at]).size() == before);
    const auto active = w.call(at, wire::activate_node{});
    REQUIRE(w.run_until([&] { return w.answers(active).over; }, 20s));
    w.end(runs_here());
    const auto lines = w.history(at);
    CHECK(std::ranges::count(lines, "skipped: paused") == 1);
  }
  SECTION("it goes with its runner") {
    w.end(runs_here());
    w.cancel(at, w.runners[at]);
    CHECK(refusal(w.ask(at, wire::job_history{"j", 2})) == errc::not_found);
    CHECK(refusal(w.ask(at, wire::order_job{"j", job_order::run})) == errc::not_found);
  }
}
