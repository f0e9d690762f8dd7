// The jobs of a cluster that is founded from saved state (docs/how-to/backup-and-disaster-recovery.md). This runs once,
// before the new cluster has a log, so it may compute times.
#include <algorithm>
#include <cstdint>
#include <limits>
#include <string>
#include <utility>
#include <vector>

#include "services/jobs/due.hpp"
#include "services/jobs/jobs.hpp"

namespace coterie::machine {

restored_jobs job_table::lose_due_runs(turn& t, const calendar::zone_set* zones) {
  // A failure notification adds a job to the table, and may evict a finished one.
  std::vector<std::string> ids;
  for (const auto& [id, job] : jobs_)
    if (!job.config.rerun_if_lost && !is_done(job)) ids.push_back(id);
  restored_jobs out;
  for (const auto& id : ids) {
    const auto it = jobs_.find(id);
    if (it == jobs_.end()) continue;
    if (const auto by_new_rules = retimed(it->second, t.globals.last_stamp, zones)) set_time(t, *by_new_rules);
    change(it, [&](job_record& job) {
      job.succeeded = last_success(job).value_or(wall_time());
      bool has_lost = lose_owed_runs(t, job) || !std::ranges::all_of(job.running, &job_run_record::removed);
      // The times of a paused job are skipped, at the latest when it is resumed.
      if (!job.paused && job.next && *job.next <= due_until(job, t)) {
        if (const auto* zone = rules_of(job.config.when, zones)) {
          has_lost |= lose_times(t, job, *zone);
        } else {
          job.paused = true;
          out.paused.push_back(id);
        }
      }
      if (has_lost) out.lost.push_back(id);
    });
  }
  return out;
}

void job_table::record_lost(turn& t, job_record& job, job_run_record run) {
  run.what = outcome::lost;
  run.message = "the cluster was restored or recovered, and the old cluster may have run it";
  job.last_outcome = outcome::lost;
  add_to_history(t, job, run);
  on_failure(t, job, run);
}

// The old cluster cannot have started a retry whose backoff has not elapsed yet.
bool job_table::lose_owed_runs(turn& t, job_record& job) {
  const auto is_due = [&](const job_run_record& owed) { return owed.not_before <= t.stamp; };
  for (const auto& owed : job.owed) {
    if (!is_due(owed)) continue;
    job_run_record run;
    run.job = job.id;
    run.version = owed.version;
    run.scheduled = owed.scheduled;
    run.attempt = owed.attempt + 1;
    run.coalesced = owed.coalesced;
    run.claimed = t.stamp;
    run.by_hand = owed.by_hand;
    run.follows = owed.follows;
    record_lost(t, job, std::move(run));
  }
  return std::erase_if(job.owed, is_due) != 0;
}

// All times share one record, which has the newest of them.
bool job_table::lose_times(turn& t, job_record& job, const calendar::zone_rules& zone) {
  const auto first = *job.next, until = due_until(job, t);
  const auto due = calendar::times_due(
      times_of(job), {.next = first, .now = until, .catch_up = until - first + milliseconds(1)}, first, zone);
  if (!due.newest) return false;
  job_run_record run;
  run.job = job.id;
  run.version = job.version;
  run.scheduled = *due.newest;
  if (due.count > 1)
    run.coalesced =
        static_cast<std::uint32_t>(std::min<std::uint64_t>(due.count, std::numeric_limits<std::uint32_t>::max()));
  run.claimed = t.stamp;
  note_claim(job, run.scheduled);
  job.last = run.scheduled;
  job.next = due.following;
  job.offset = offset_of(job.config.when, job.next, zone);
  record_lost(t, job, std::move(run));
  return true;
}

}  // namespace coterie::machine
