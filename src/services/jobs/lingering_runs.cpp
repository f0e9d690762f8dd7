// Runs that continue after their job was removed, their session was drained, or an operator abandoned them. A run
// blocks its job's id until its code has returned, its session has ended, or it is abandoned (docs/services/jobs.md,
// "Overlap").
#include <algorithm>
#include <utility>
#include <vector>

#include "base/planted_bug.hpp"
#include "services/jobs/jobs.hpp"

namespace coterie::machine {
namespace {

bool has_runs(const job_record& job) { return !job.running.empty() || !job.abandoned.empty(); }

void note_interruption(job_run_record& run, const turn& t) {
  if (run.interrupted_at == wall_time()) run.interrupted_at = t.stamp;
}

}  // namespace

const job_record* job_table::find_with_runs(std::string_view id) const {
  const auto it = removed_.find(id);
  return it != removed_.end() ? &it->second : find(id);
}

const job_run_record* job_table::find_run(std::string_view id, std::uint64_t fence) const {
  if (const auto* job = find_with_runs(id))
    for (const auto* runs : {&job->running, &job->abandoned})
      if (const auto run = std::ranges::find(*runs, fence, &job_run_record::fence); run != runs->end()) return &*run;
  return nullptr;
}

job_table::id_set job_table::ids_with_runs() const {
  id_set ids;
  for (const auto& [session, id, fence] : running_) ids.insert(id);
  return ids;
}

void job_table::change_runs(const std::string& id, const std::function<void(job_record&)>& f) {
  const auto it = removed_.find(id);
  if (it == removed_.end()) return change(jobs_.find(id), f);
  f(it->second);
  changed_.mark(id);
  if (!has_runs(it->second)) removed_.erase(it);
}

// The map's node moves as a whole, because running_ has views of its key.
void job_table::retire(turn& t, map::iterator it) {
  auto node = jobs_.extract(it);
  auto& job = node.mapped();
  if (t.level < level_with::lingering_runs || t.max.bug == planted_bug::forgotten_run)
    for (const auto& run : std::exchange(job.running, {})) remove_run(run);
  if (!has_runs(job)) return;
  job.removed = true;
  job.config.params.clear();
  job.owed.clear();
  for (auto& run : job.running) {
    run.removed = true;
    note_interruption(run, t);
  }
  removed_.insert(std::move(node));
}

job_table::map::iterator job_table::adopt_runs(job_record job) {
  auto node = removed_.extract(job.id);
  if (!node) return jobs_.emplace(std::string(job.id), std::move(job)).first;
  job.running = std::move(node.mapped().running);
  job.abandoned = std::move(node.mapped().abandoned);
  node.mapped() = std::move(job);
  return jobs_.insert(std::move(node)).position;
}

// The session keeps each run, so that its handler is asked to stop and its slot stays occupied.
std::size_t job_table::abandon_runs(turn& t, const std::string& id) {
  auto runs = find_with_runs(id)->running;
  for (auto& run : runs) {
    run.cancelled = run.cancelled_explicitly = true;
    run.what = outcome::aborted;
    run.message = "abandoned";
    run.started = run.claimed;
    run.took = std::max(t.stamp - run.claimed, milliseconds(0));
    t.happened.emplace_back(run_cancelled{run});
    change_runs(id, [&](job_record& job) { job.abandoned.push_back(run); });
    close_run(t, run);
    add_run(run);
  }
  return runs.size();
}

void job_table::mark_drained(turn& t, session_epoch epoch) {
  if (t.level < level_with::lingering_runs) return;
  for (const auto* active : running_in(epoch))
    change_runs(active->job, [&](job_record& job) {
      const auto run = std::ranges::find(job.running, active->fence, &job_run_record::fence);
      if (run == job.running.end()) return;
      run->drained = true;
      note_interruption(*run, t);
    });
}

void job_table::close_run(turn& t, job_run_record run) {
  const auto is_it = [&](const job_run_record& other) { return other.fence == run.fence; };
  const bool is_active = std::ranges::any_of(find_with_runs(run.job)->running, is_it);
  if (is_active && !run.removed) {
    const auto it = jobs_.find(run.job);
    return end_run(t, it, std::move(run));
  }
  remove_run(run);
  change_runs(run.job, [&](job_record& job) { std::erase_if(is_active ? job.running : job.abandoned, is_it); });
  if (is_active) t.happened.emplace_back(run_finished{std::move(run)});
}

}  // namespace coterie::machine
