// What follows from the end of a run for other jobs: those that come after its success run, and a runner is told of a
// failure that is not tried again (docs/services/jobs.md, "After a run"). From level 4 on.
#include <algorithm>

#include <fmt/format.h>

#include "machine/check.hpp"
#include "services/jobs/jobs.hpp"

namespace coterie::machine {
namespace {

constexpr milliseconds report_kept{3'600'000}, report_catch_up{24 * 3'600'000};
constexpr std::uint32_t report_retries = 5;
constexpr std::size_t reports_per_job = 100, report_name_bytes = 200;  // of the job's id, in that of its report

}  // namespace

bool has_times(const job_config& c) { return c.after.empty() || c.when != calendar::schedule(); }

// A job of an earlier level knows only how its last time went.
std::optional<wall_time> last_success(const job_record& job) {
  if (job.succeeded != wall_time()) return job.succeeded;
  return job.last_outcome == outcome::success && job.running.empty() ? job.last : std::nullopt;
}

std::vector<std::string_view> job_table::followers_of(std::string_view id) const {
  std::vector<std::string_view> all;
  for (auto it = followers_.lower_bound({id, {}}); it != followers_.end() && it->first == id; ++it)
    all.push_back(it->second);
  return all;
}

std::optional<answer> job_table::may_not_follow(const turn& t, const schedule_job& c) const {
  const auto& after = c.config.after;
  if (after.empty()) return std::nullopt;
  if (auto others = followers_of(after); std::erase(others, c.id), others.size() >= t.max.followers_per_job)
    return refuse(
        errc::limit,
        fmt::format(
            "{} jobs are already set to run after '{}', which is the limit: make this job follow a different job",
            others.size(), after));
  // There is no circle yet, so this ends.
  for (std::string_view before = after; !before.empty();) {
    if (before == c.id)
      return refuse(
          errc::bad_argument,
          fmt::format("the job '{}' would run after itself, which is a cycle: make it follow another job", c.id));
    const auto* job = find(before);
    before = job != nullptr ? std::string_view(job->config.after) : std::string_view();
  }
  return std::nullopt;
}

bool job_table::begins_with_one_time_job(std::string_view id) const {
  const auto* job = find(id);
  while (job != nullptr && !has_times(job->config)) job = find(job->config.after);
  return job != nullptr && is_one_time(job->config);
}

void job_table::on_success(turn& t, const std::string& id) {
  for (const auto follower : followers_of(id)) {
    const auto it = jobs_.find(follower);
    const auto& job = it->second;
    auto f = unscheduled_fire(t, it);
    f.follows = true;
    const auto lacks_node = [](const job_run_record& r) { return r.follows && lacks_runner(r); };
    std::string skipped;
    if (job.paused)
      skipped = "paused";
    else if (job.owed.size() >= t.max.running_per_job)
      skipped = fmt::format("{} runs wait already", job.owed.size());
    else if (job.config.on_overlap != overlap_policy::allow && std::ranges::any_of(job.owed, lacks_node))
      skipped = "the run before has not begun";
    if (skipped.empty())
      run_unscheduled(t, it, f);
    else
      change(it, [&](job_record& j) { pass_over(t, j, run_of(f, t.stamp), skipped); });
    if (t.level >= level_with::late_jobs && begins_with_one_time_job(id))
      change(it, [&](job_record& j) {
        for (auto& run : j.owed) run.follows_once |= run.follows && run.scheduled == f.scheduled;
      });
  }
}

/// Reports that are done give way, those of that prefix first. False: none is.
bool job_table::make_room_for_report(turn& t, const std::string& prefix) {
  std::size_t n = 0;
  auto oldest = jobs_.end();
  for (auto it = jobs_.lower_bound(prefix); it != jobs_.end() && it->first.starts_with(prefix) && n < reports_per_job;
       ++it, ++n)
    if (is_done(it->second) && (oldest == jobs_.end() || it->second.created < oldest->second.created)) oldest = it;
  if (n < reports_per_job && jobs_.size() < t.max.jobs) return true;
  if (oldest == jobs_.end() && n < reports_per_job && !done_.empty()) oldest = jobs_.find(done_.begin()->second);
  if (oldest == jobs_.end()) return false;
  remove(t, oldest);
  return true;
}

// The report is a job that owes one run: so it waits for a node, outlives that, and has a history.
void job_table::on_failure(turn& t, const job_record& job, const job_run_record& run) {
  if (job.config.on_failure.empty()) return;
  const auto prefix = cut_text(job.id, report_name_bytes) + ".failure.";
  if (!make_room_for_report(t, prefix)) return;
  job_record report;
  for (auto n = run.number; report.id.empty() || jobs_.contains(report.id); ++n) report.id = prefix + fmt::to_string(n);
  auto& c = report.config;
  c.runner = job.config.on_failure;
  c.when = calendar::once_schedule{t.stamp};
  c.params = {{"job", job.id},
              {"outcome", std::string(to_string(*run.what))},
              {"message", run.message},
              {"scheduled", std::int64_t{run.scheduled.time_since_epoch().count()}},
              {"attempt", std::int64_t{run.attempt}},
              {"run", static_cast<std::int64_t>(run.number)}};
  c.catch_up = report_catch_up;
  c.rerun_if_lost = true;
  c.retries = report_retries;
  c.keep = report_kept;
  report.version = 1;
  report.by_hand = t.stamp;
  fire_job f{.id = report.id, .version = 1, .scheduled = t.stamp, .owner = {}, .what = {}, .next = {}};
  f.by_hand = f.follows = true;
  report.owed.push_back(owed_run(f, t.stamp, outcome::unavailable));
  add(t, std::move(report));
}

}  // namespace coterie::machine
