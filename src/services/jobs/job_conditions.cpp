#include "services/jobs/job_conditions.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "services/jobs/jobs.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t max_collected_jobs = 50;

void add_failed_jobs(const machine::job_table& jobs, wire::conditions& all) {
  const auto count = jobs.troubled().size();
  if (count == 0) return;
  std::vector<std::string> ids, outcomes;
  for (auto id = jobs.troubled().begin(); ids.size() < std::min(count, max_collected_jobs); ++id) {
    ids.emplace_back(*id);
    outcomes.push_back(fmt::format("{} ({})", *id, machine::to_string(*jobs.find(*id)->last_outcome)));
  }
  const auto runs = count == 1 ? "run of a job" : fmt::format("runs of {} jobs", count);
  all.push_back(wire::make_condition(
      "job_failed", fmt::format("the last {} did not succeed: {}", runs, wire::some_names(outcomes, count)),
      count == 1 ? "see coterie job history" : "see coterie job list", std::move(ids)));
  all.back().count = count;
}

// All jobs of a line have the same runner, except in the line without a name, whose jobs are running.
void add_jobs_without_runner(const machine::machine& m, wire::conditions& all) {
  std::vector<std::string> ids;
  std::uint64_t count = 0;
  for (const auto& [time, name] : jobs_in(m).lines().heads()) {
    const auto& line = jobs_in(m).lines().of(name);
    if (name.empty() || m.runnable(jobs_in(m).find(line.begin()->second)->config.runner)) continue;
    count += line.size();
    for (auto job = line.begin(); job != line.end() && ids.size() < max_collected_jobs; ++job)
      ids.emplace_back(job->second);
  }
  if (count == 0) return;
  std::ranges::sort(ids);
  all.push_back(wire::make_condition("job_without_runner",
                                     fmt::format("no active node or instance has the runner of the job{} {}",
                                                 count == 1 ? "" : "s", wire::some_names(ids, count)),
                                     "start one that registers it, or remove the job", ids));
  all.back().count = count;
}
}  // namespace

void add_job_conditions(const machine::machine& m, wire::conditions& all) {
  add_failed_jobs(jobs_in(m), all);
  add_jobs_without_runner(m, all);
}

}  // namespace coterie::engine
