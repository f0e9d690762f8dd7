// The entries that leaders wrote for jobs below level 4, when each job had an owner. Nodes still replay such logs.
#pragma once

#include <utility>
#include <vector>

#include "services/jobs/due.hpp"
#include "services/jobs/jobs.hpp"
#include "services/jobs/placement.hpp"

namespace coterie::machine {

/// Returns the job's owner if it may still run the job, and otherwise another session that may, or zero.
inline session_epoch next_owner(const machine& m, const job_record& job) {
  if (m.who().may_own(job.owner, job.config.runner)) return job.owner;
  const auto candidates = m.who().owners(job.config.runner);
  return candidates.empty() ? session_epoch() : candidates.front().first;
}

/// Returns the fires that are due. Without an owner, they are recorded as unavailable.
inline std::vector<fire_job> old_fires(const machine& m, const job_record& job, wall_time now) {
  auto fires = fires_due(job, next_owner(m, job), now, due_limit(m.max()), m.max());
  for (auto& fire : fires)
    if (!fire.what && !fire.owner) fire.what = outcome::unavailable;
  return fires;
}

/// Returns the commands that assign all jobs, and fire what is due.
inline std::vector<command_body> old_duties(const machine& m, wall_time now) {
  std::vector<command_body> all;
  for (const auto& [id, job] : jobs_in(m).all()) {
    const auto owner = next_owner(m, job);
    if (owner != job.owner) all.emplace_back(assign_job{id, job.version, owner});
    for (const auto& run : job.owed)
      if (owner && run.not_before <= now) all.emplace_back(next_attempt(run, owner));
    for (auto& fire : old_fires(m, job, now)) all.emplace_back(std::move(fire));
  }
  return all;
}

/// Changes a prepared replacement of a job so that the owner runs the times that are still due.
inline void give_to_owner(const machine& m, command& c, wall_time now) {
  auto* replacement = get_if<schedule_job>(&c.body);
  if (replacement == nullptr || replacement->due.empty()) return;
  const auto& job = *jobs_in(m).find(replacement->id);
  replacement->retimed.reset();
  replacement->due = old_fires(m, job, now);
}

}  // namespace coterie::machine
