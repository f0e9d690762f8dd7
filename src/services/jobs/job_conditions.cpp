#include "services/jobs/job_conditions.hpp"

#include <algorithm>
#include <chrono>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "base/sort.hpp"
#include "services/jobs/due.hpp"
#include "services/jobs/jobs.hpp"
#include "services/jobs/placement.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t max_collected_jobs = 50;

struct job_sample {
  std::vector<std::string> ids, described;
};

/// Returns the first of these jobs, each described as "ID (DETAIL)".
template <class Ids, class Detail>
job_sample sample_of(const Ids& all, const machine::job_table& jobs, Detail detail) {
  job_sample sample;
  for (auto id = all.begin(); id != all.end() && sample.ids.size() < max_collected_jobs; ++id) {
    sample.ids.emplace_back(*id);
    sample.described.push_back(fmt::format("{} ({})", *id, detail(*jobs.find(*id))));
  }
  return sample;
}

void add_failed_jobs(const machine::job_table& jobs, wire::conditions& all) {
  const auto count = jobs.troubled().size();
  if (count == 0) return;
  auto [ids, outcomes] =
      sample_of(jobs.troubled(), jobs, [](const auto& job) { return machine::to_string(*job.last_outcome); });
  const auto runs = count == 1 ? "run of a job" : fmt::format("runs of {} jobs", count);
  all.push_back(wire::make_condition(
      "job_failed", fmt::format("the last {} did not succeed: {}", runs, wire::some_names(outcomes, count)),
      count == 1 ? "see coterie job history" : "see coterie job list", std::move(ids)));
  all.back().count = count;
}

bool has_tagged_runner(const machine::machine& m, const swim::membership& members, const machine::job_config& c) {
  return std::ranges::any_of(m.who().owners(c.runner), [&](const auto& owner) {
    const auto& session = *m.who().session(owner.first);
    const auto* node = members.find(session.node);
    return has_tags(session, node != nullptr ? &node->info.tags : nullptr, c);
  });
}

// All jobs of a line have the same runner and tags, except in the line without a name, whose jobs are running.
template <class Lacks>
void add_jobs_without(std::string_view what, const char* remedy, const machine::job_table& jobs, wire::conditions& all,
                      Lacks lacks) {
  std::vector<std::string> ids;
  std::uint64_t count = 0;
  for (const auto& [time, name] : jobs.lines().heads()) {
    const auto& line = jobs.lines().of(name);
    if (name.empty() || !lacks(jobs.find(line.begin()->second)->config)) continue;
    count += line.size();
    for (auto job = line.begin(); job != line.end() && ids.size() < max_collected_jobs; ++job)
      ids.emplace_back(job->second);
  }
  if (count == 0) return;
  sort_by(ids);
  all.push_back(wire::make_condition("job_without_runner",
                                     fmt::format("no active node or instance has {} of the job{} {}", what,
                                                 count == 1 ? "" : "s", wire::some_names(ids, count)),
                                     remedy, ids));
  all.back().count = count;
}

void add_jobs_without_runner(const machine::machine& m, const swim::membership& members, wire::conditions& all) {
  add_jobs_without("the runner", "start one that registers it, or remove the job", jobs_in(m), all,
                   [&](const machine::job_config& c) { return !m.runnable(c.runner); });
  add_jobs_without("both the runner and the tags", "add the tags to one that has the runner, or change the job's tags",
                   jobs_in(m), all, [&](const machine::job_config& c) {
                     return !c.tags.empty() && m.runnable(c.runner) && !has_tagged_runner(m, members, c);
                   });
}

std::string awaited_by(const machine::machine& m, const swim::membership& members, const machine::job_record& job) {
  const auto& c = job.config;
  if (machine::job_table::line_of(job).empty()) return "for its previous run";
  if (!m.runnable(c.runner)) return fmt::format("for the runner '{}'", c.runner);
  return has_tagged_runner(m, members, c) ? "for a node that can start it" : "for a runner with its tags";
}

void add_late_jobs(const machine::machine& m, const swim::membership& members, wall_time now, wire::conditions& all) {
  const auto& jobs = jobs_in(m);
  const auto late = jobs.waiting_since(now - machine::short_wait);
  if (late.empty()) return;
  auto [ids, described] = sample_of(late, jobs, [&](const auto& job) { return awaited_by(m, members, job); });
  const auto subject = late.size() == 1 ? "a run has" : fmt::format("runs of {} jobs have", late.size());
  all.push_back(wire::make_condition(
      "job_late", fmt::format("{} waited for over a minute: {}", subject, wire::some_names(described, late.size())),
      "start the runner, add slots, or cancel the previous run; remove a job that is no longer needed",
      std::move(ids)));
  all.back().count = late.size();
}

void add_jobs_without_parent(const machine::job_table& jobs, wire::conditions& all) {
  const auto count = jobs.orphans().size();
  if (count == 0) return;
  auto [ids, described] = sample_of(jobs.orphans(), jobs, [](const auto& job) { return "after " + job.config.after; });
  const auto subject = count == 1 ? "a job is" : fmt::format("{} jobs are", count);
  all.push_back(wire::make_condition(
      "job_without_parent",
      fmt::format("{} set to run after a job that does not exist: {}", subject, wire::some_names(described, count)),
      "add the missing job, or replace or remove the one that depends on it", std::move(ids)));
  all.back().count = count;
}

bool is_full_with_hung_handler(const machine::machine& m, session_epoch epoch, std::string_view runner) {
  const machine::node_places slots(jobs_in(m), m.who());
  const auto is_hung = [&](const auto* run) { return should_have_returned(*run); };
  return slots.is_blocked(epoch, runner) ||
         (slots.free(epoch, runner) == 0 && std::ranges::any_of(slots.occupants(epoch, runner), is_hung));
}

void add_jobs_behind_hung_handlers(const machine::machine& m, wall_time now, wire::conditions& all) {
  std::vector<std::string> ids;
  std::set<std::string> hosts;
  std::uint64_t count = 0;
  for (const auto& [time, name] : jobs_in(m).lines().heads()) {
    const auto& line = jobs_in(m).lines().of(name);
    const auto& first = *jobs_in(m).find(line.begin()->second);
    if (!waits_for_slot(m, first, now)) continue;
    auto owners = m.who().owners(first.config.runner);
    std::erase_if(owners, [&](const auto& o) { return !is_full_with_hung_handler(m, o.first, first.config.runner); });
    if (owners.empty()) continue;
    for (const auto& [epoch, node] : owners) {
      const auto* member = m.who().member(node);
      hosts.insert(member != nullptr ? member->name : m.instance_of(epoch));
    }
    for (auto job = line.begin(); job != line.end() && job->first <= now; ++job)
      if (++count <= max_collected_jobs) ids.emplace_back(job->second);
  }
  if (count == 0) return;
  sort_by(ids);
  const std::vector<std::string> names(hosts.begin(), hosts.end());
  all.push_back(wire::make_condition(
      "job_behind_hung_handler",
      fmt::format(
          "due runs of {} are waiting for slots on {}, where handlers of ended or cancelled runs have not returned",
          wire::some_names(ids, count), wire::some_names(names, names.size())),
      "if they hang, restart their process, or start another one with the runner", ids));
  all.back().count = count;
}

// A drain may still be waiting for a run, and a run may remove and schedule its own job, so neither proves a hang.
bool seems_hung(const machine::job_record& job, const machine::job_run_record& run, bool is_drained, wall_time now) {
  constexpr std::chrono::seconds time_to_stop{10}, time_to_drain{60};
  const auto since = std::max(run.interrupted_at, run.claimed);
  if (!(run.cancelled || is_drained || run.removed) || now - since < time_to_stop) return false;
  const bool holds_up_run = !job.owed.empty() || job.last > since || (job.next && *job.next + delay_of(job) < now);
  return run.cancelled || holds_up_run || (is_drained && now - since >= time_to_drain);
}

void collect_hung_runs(const machine::machine& m, wall_time now, job_sample& hung) {
  // A drain that began below level 10 has not marked its runs.
  const auto is_drained = [&](const machine::job_run_record& run) {
    const auto* session = m.session(run.session);
    return run.drained || (session != nullptr && !session->active);
  };
  for (const auto id : jobs_in(m).ids_with_runs()) {
    const auto* job = jobs_in(m).find(id);
    if (job == nullptr || job->config.on_overlap == machine::overlap_policy::allow) continue;
    const auto run =
        std::ranges::find_if(job->running, [&](const auto& r) { return seems_hung(*job, r, is_drained(r), now); });
    if (run == job->running.end()) continue;
    const auto* member = m.who().member(run->node);
    const auto* event = run->cancelled ? "cancellation" : is_drained(*run) ? "drain" : "removal";
    hung.ids.emplace_back(id);
    hung.described.push_back(fmt::format("{} (on {}, despite a {})", id,
                                         run->instance.empty() && member != nullptr ? member->name : run->instance,
                                         event));
  }
}
}  // namespace

void add_hung_handlers(const machine::machine* cluster, const machine::machine& local, wall_time now,
                       wire::conditions& all) {
  job_sample hung;
  if (cluster != nullptr) collect_hung_runs(*cluster, now, hung);
  collect_hung_runs(local, now, hung);
  const auto count = hung.ids.size();
  if (count == 0) return;
  hung.ids.resize(std::min(count, max_collected_jobs));
  const auto subject = count == 1 ? "a job is blocked by a handler that has"
                                  : fmt::format("{} jobs are blocked by handlers that have", count);
  all.push_back(wire::make_condition(
      "job_handler_hung", fmt::format("{} not returned: {}", subject, wire::some_names(hung.described, count)),
      "if a handler hangs, restart its process, or let later runs overlap with it: coterie job cancel --abandon JOB",
      std::move(hung.ids)));
  all.back().count = count;
}

void add_job_conditions(const machine::machine& m, const swim::membership& members, wall_time now,
                        wire::conditions& all) {
  add_late_jobs(m, members, now, all);
  add_failed_jobs(jobs_in(m), all);
  add_jobs_behind_hung_handlers(m, now, all);
  add_jobs_without_runner(m, members, all);
  add_jobs_without_parent(jobs_in(m), all);
}

}  // namespace coterie::engine
