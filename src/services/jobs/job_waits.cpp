// The parts of the job table that concern runs which wait (docs/services/jobs.md, "Missed times").
#include <algorithm>
#include <optional>
#include <string_view>
#include <vector>

#include "services/jobs/due.hpp"
#include "services/jobs/jobs.hpp"

namespace coterie::machine {

std::optional<wall_time> job_table::first_deadline(const job_record& job) const {
  auto first = runner_deadline(job);
  for (const auto& run : job.owed)
    if (const auto deadline = may_begin(job, run) ? runner_deadline(job, run) : std::nullopt)
      first = std::min(*deadline, first.value_or(*deadline));
  return first;
}

std::vector<std::string_view> job_table::waiting_since(wall_time since) const {
  const auto has_waited = [&](std::string_view id) {
    const auto& job = *find(id);
    const auto is_old = [&](const job_run_record& run) {
      return std::max(run.claimed, run.not_before) <= since && (!job.paused || may_begin(job, run));
    };
    return (job.next && !job.paused && *job.next + delay_of(job) <= since) || std::ranges::any_of(job.owed, is_old);
  };
  // A run that waits for the end of another is in no line.
  id_set blocked;
  for (const auto id : ids_with_runs())
    if (const auto* job = find(id); job != nullptr && line_of(*job).empty() && has_waited(id)) blocked.insert(id);
  std::vector<std::string_view> all(blocked.begin(), blocked.end());
  for (const auto& [first, name] : lines_.heads()) {
    if (first > since) break;
    const auto& line = lines_.of(name);
    // An owed run without a backoff is in its line from time zero, so only its record says when it became due.
    for (auto it = line.begin(); it != line.end() && it->first <= since; ++it)
      if (!blocked.contains(it->second) && (it->first != wall_time() || has_waited(it->second)))
        all.push_back(it->second);
  }
  return all;
}

// Below level 10, the state cannot distinguish a catch_up of one hour from the default. A job that was stored then may
// thus have asked for that hour, so asking for it again must not count as a new definition.
void job_table::reconcile_explicit_hour(const turn& t, schedule_job& c) {
  if (c.config.catch_up != default_catch_up) return;
  if (t.level < level_with::late_jobs) return c.config.catch_up.reset();
  const auto it = jobs_.find(c.id);
  if (it == jobs_.end() || !c.replace) return;
  auto as_stored = c.config;
  as_stored.catch_up.reset();
  if (it->second.config == as_stored) change(it, [](job_record& job) { job.config.catch_up = default_catch_up; });
}

}  // namespace coterie::machine
