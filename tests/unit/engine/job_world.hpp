// Nodes with jobs and runners, as the processes of the runners see them.
#pragma once

#include <algorithm>

#include "services/jobs/jobs.hpp"
#include "services/jobs/protocol.hpp"
#include "unit/engine/expect.hpp"
#include "unit/engine/nodes.hpp"

namespace coterie::test {

struct job_world : active_nodes {
  explicit job_world(std::size_t n = 1, engine::options o = {}) : active_nodes(n, std::move(o)) {}
  engine::call_id runner(std::size_t i = 0, const std::string& name = "backup") {
    return call(i, wire::add_runner{name});
  }
  void schedule(const std::string& id = "j", duration every = 1s, const std::string& runner = "backup") {
    wire::add_job r;
    r.job.id = id;
    r.job.config.runner = runner;
    r.job.config.when = calendar::interval_schedule{std::chrono::duration_cast<std::chrono::milliseconds>(every), {}};
    REQUIRE(is<wire::job_added>(ask(0, r)));
  }
  std::vector<wire::run_job> runs(engine::call_id id) {
    std::vector<wire::run_job> r;
    for (const auto& a : answers(id).list)
      if (const auto* x = get_if<wire::run_job>(&a)) r.push_back(*x);
    return r;
  }
  std::size_t stops(engine::call_id id) {
    return static_cast<std::size_t>(
        std::ranges::count_if(answers(id).list, [](const auto& a) { return holds_alternative<wire::stop_job>(a); }));
  }
  wire::run_job first_run(engine::call_id id) {
    REQUIRE(run_until([&] { return !runs(id).empty(); }));
    return runs(id).front();
  }
  std::optional<wire::response> finish(const wire::run_job& r, machine::outcome what = machine::outcome::success) {
    machine::finish_run f;
    f.id = r.run.job;
    f.fence = r.run.fence;
    f.what = what;
    return ask(0, wire::finish_job{f});
  }
  /// The newest line of the history.
  machine::job_run_record recorded() {
    return expect<wire::run_list>(ask(0, wire::job_history{"j", 1})).runs.front().run;
  }
  /// Returns the summary of the warning about handlers that block their jobs, or an empty string.
  std::string hung_handlers() {
    for (const auto& c : expect<wire::status_info>(ask(0, wire::get_status{})).conditions)
      if (c.is("job_handler_hung")) return c.summary;
    return {};
  }
  /// Somebody would run it now.
  bool is_offered() {
    const auto& m = *(*this)[0].look().machine;
    return bool(runs_at(m, jobs_in(m).all().at("j")));
  }
  const machine::job_record& job() { return jobs_in(*(*this)[0].look().machine).all().at("j"); }
};

}  // namespace coterie::test
