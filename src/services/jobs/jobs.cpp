// Jobs and their configurations, applied. Computes no times and reads no clock: the entries carry them.
#include "services/jobs/jobs.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "services/jobs/due.hpp"

namespace coterie::machine {

const job_record* job_table::find(std::string_view id) const {
  const auto it = jobs_.find(id);
  return it == jobs_.end() ? nullptr : &it->second;
}

std::vector<const job_record*> job_table::soonest(std::size_t max) const {
  std::vector<const job_record*> r;
  std::set<std::string_view> taken;
  const auto take = [&](std::string_view id) {
    if (r.size() < max && jobs_.contains(id) && taken.insert(id).second) r.push_back(find(id));
  };
  for (auto run = running_.begin(); run != running_.end() && r.size() < max; ++run) take(std::get<1>(*run));
  for (auto next = by_next_.begin(); next != by_next_.end() && r.size() < max; ++next) take(next->second);
  for (auto j = jobs_.begin(); j != jobs_.end() && r.size() < max; ++j) take(j->first);
  return r;
}

// ---- derived tables ------------------------------------------------------------------------------------------------

void job_table::link(map::const_iterator it) {
  const std::string_view id = it->first;
  const auto& job = it->second;
  if (job.next && !job.paused) by_next_.emplace(*job.next + delay_of(job), id);
  if (job.owner) by_owner_.emplace(job.owner, job.config.runner, id);
  if (const auto from = owners_ ? std::nullopt : ready_from(job)) lines_.add(line_of(job), *from, id);
  if (const auto deadline = first_deadline(job)) deadlines_.add(line_of(job), *deadline, id);
  if (const auto from = owed_from(job)) with_owed_.emplace(*from, id);
  if (is_troubled(job)) troubled_.insert(id);
  if (!job.config.after.empty()) followers_.emplace(job.config.after, id);
  if (!job.config.after.empty() && !jobs_.contains(job.config.after)) orphans_.insert(id);
  for (const auto follower : followers_of(id)) orphans_.erase(follower);
  if (is_done(job)) done_.emplace(kept_until(job), id);
  if (job.rules != 0) zoned_.emplace(calendar::zone_of(job.config.when), job.rules, id);
}

void job_table::unlink(map::const_iterator it) {
  const std::string_view id = it->first;
  const auto& job = it->second;
  if (job.next && !job.paused) by_next_.erase({*job.next + delay_of(job), id});
  if (job.owner) by_owner_.erase({job.owner, job.config.runner, id});
  if (const auto from = owners_ ? std::nullopt : ready_from(job)) lines_.remove(line_of(job), *from, id);
  if (const auto deadline = first_deadline(job)) deadlines_.remove(line_of(job), *deadline, id);
  if (const auto from = owed_from(job)) with_owed_.erase({*from, id});
  if (is_troubled(job)) troubled_.erase(id);
  if (!job.config.after.empty()) followers_.erase({job.config.after, id});
  orphans_.erase(id);
  for (const auto follower : followers_of(id)) orphans_.insert(follower);
  if (is_done(job)) done_.erase({kept_until(job), id});
  if (job.rules != 0) zoned_.erase({calendar::zone_of(job.config.when), job.rules, id});
}

void job_table::add_run(const job_run_record& run) {
  const auto& id = (jobs_.contains(run.job) ? jobs_ : removed_).find(run.job)->first;
  if (!running_.emplace(run.session, id, run.fence).second) return;
  auto& n = runs_[run.session];
  ++n.all;
  n.in_places += !run.apart;
}

void job_table::remove_run(const job_run_record& run) {
  if (running_.erase({run.session, run.job, run.fence}) == 0) return;
  const auto it = runs_.find(run.session);
  it->second.in_places -= !run.apart;
  if (--it->second.all == 0) runs_.erase(it);
}

run_count job_table::runs_of(session_epoch session) const {
  const auto it = runs_.find(session);
  return it == runs_.end() ? run_count() : it->second;
}

std::string job_table::line_of(const job_record& job) {
  const auto& c = job.config;
  if (!job.running.empty() && c.on_overlap != overlap_policy::allow) return {};
  auto name = c.runner;
  for (const auto& [key, value] : c.tags) name += '\0' + key + '\0' + value;
  return name;
}

std::optional<wall_time> job_table::ready_from(const job_record& job) const {
  auto owed = owed_from(job);
  // A run that was cut off keeps its place in the line: else it would wait for all that others have to make up for.
  for (const auto& run : job.owed)
    if (owed && (!run.what || run.what == outcome::lost) && may_begin(job, run))
      owed = std::min(*owed, run.scheduled + delay_of(job));
  if (!job.next || job.paused) return owed;
  return std::min(*job.next + delay_of(job), owed.value_or(wall_time::max()));
}

// ---- configurations ------------------------------------------------------------------------------------------------

answer job_table::schedule(turn& t, const schedule_job& c, const registry& who) {
  const auto it = jobs_.find(c.id);
  const bool known = it != jobs_.end();
  if (known && (!c.replace || it->second.config == c.config)) return done(it->second.version, 0);
  if (const auto& zone = calendar::zone_of(c.config.when); zone != "UTC" && c.rules == 0)
    return refuse(errc::bad_argument,  // not `unavailable`, for which the call is repeated
                  fmt::format("the leader has no rules for time zone {}: install or update tzdata on all nodes", zone));
  if (auto no = may_not_follow(t, c)) return *no;
  if (known)
    if (auto wait = too_early(it->second, t)) return *wait;
  if (known && c.no_rerun && is_immediate(it->second.config) && is_immediate(c.config)) {
    change(it, [&](job_record& job) { set_config(job, c.config); });
    t.happened.emplace_back(job_changed{c.id});
    return done(it->second.version, 1);
  }
  if (known && c.retimed) set_time(t, *c.retimed);  // right whatever comes of the rest
  const bool other_rules = known && t.level >= level_with::job_zones && c.retimed &&
                           c.retimed->version == it->second.version && c.retimed->rules != it->second.rules;
  if (!known && jobs_.size() >= t.max.jobs)
    if (t.level < level_with::forgotten_jobs || done_.empty())
      return refuse(errc::limit, fmt::format("the cluster has {} jobs, which is the limit: remove some", jobs_.size()));
  if (const auto* once = std::get_if<calendar::once_schedule>(&c.config.when);
      t.level >= level_with::job_places && !c.next && once != nullptr &&
      !(known && it->second.config.when == c.config.when))
    return refuse(errc::bad_argument, time_has_passed);
  if (other_rules || (c.next && *c.next < t.stamp) || (known && !settles(it->second, c, t, who)))
    return refuse(
        errc::unavailable,
        fmt::format(
            "the job '{}' was modified, or the clock changed, while the request was being processed: retry the call",
            c.id));
  if (known) {
    replace(t, it, c, who);
    return done(it->second.version, 1);
  }
  if (jobs_.size() >= t.max.jobs) remove(t, jobs_.find(done_.begin()->second));
  job_record job;
  job.id = c.id;
  job.config = c.config;
  job.version = 1;
  job.next = c.next;
  job.offset = c.offset;
  job.rules = c.rules;
  add(t, std::move(job));
  return done(1, 1);
}

void job_table::add(turn& t, job_record job) {
  auto id = job.id;
  job.created = t.stamp;
  link(adopt_runs(std::move(job)));
  changed_.mark(id);
  t.happened.emplace_back(job_changed{std::move(id)});
}

// Whether c.due leaves nothing of the old version at or before the stamp (docs/services/jobs.md, "Replacing").
bool job_table::settles(const job_record& job, const schedule_job& c, const turn& t, const registry& who) const {
  auto next = job.next;
  for (const auto& f : c.due) {
    if (!claimable(job, next, f, t.stamp)) continue;
    // It stands for several times, and an entry between has accounted for some of them.
    const bool moved = t.level >= level_with::job_places && c.retimed && c.retimed->next != job.next;
    if (moved && next == job.next && f.coalesced > 1 && f.scheduled + delay_of(job) <= t.stamp) return false;
    const bool owner_is_right = f.owner == job.owner || is_free(job, t, who);
    if (!f.what && !is_owed(f, t) && !(owner_is_right && who.may_own(f.owner, job.config.runner))) {
      if (t.level >= level_with::owed_runs) return false;  // those behind it may do without an owner
      continue;
    }
    next = f.next;
  }
  return !next || *next > t.stamp;
}

void job_table::set_config(job_record& job, const job_config& config) {
  job.config = config;
  ++job.version;
  std::erase_if(job.owed, [&](const auto& run) {
    return (run.what == outcome::lost && !config.rerun_if_lost) ||
           (run.what == outcome::failed && run.retry > config.retries);
  });
}

void job_table::replace(turn& t, map::iterator it, const schedule_job& c, const registry& who) {
  for (const auto& f : c.due) {
    auto& job = it->second;
    if (!claimable(job, job.next, f, t.stamp)) continue;
    if (is_owed(f, t)) {
      owe(t, it, f, who);
      continue;
    }
    if (owners_) {
      if (!f.what && is_free(job, t, who) && who.may_own(f.owner, job.config.runner)) set_owner(t, it, f.owner);
      if (!f.what && job.owner != f.owner) continue;
    }
    start(t, it, f, who);
  }
  change(it, [&](job_record& job) {
    // Only the times of an interval depend on when the job was scheduled. The old time can be the later one only after
    // the clock was set back.
    const bool keeps_next = t.level >= level_with::kept_next_times && job.config.when == c.config.when &&
                            std::holds_alternative<calendar::interval_schedule>(c.config.when) &&
                            (!c.next || job.next <= c.next);
    // prepare() skips the old time of a moved job, unless an earlier update has already made that an owed run.
    if (t.level >= level_with::late_jobs && is_one_time(job.config) && job.config.when != c.config.when && c.next &&
        !who.runnable(job.config.runner))
      for (auto& run : std::exchange(job.owed, {})) {
        if (run.attempt == 0 && !run.by_hand && run.scheduled + delay_of(job) + short_wait < t.stamp)
          pass_over(t, job, std::move(run), "the job has another time");
        else
          job.owed.push_back(std::move(run));
      }
    set_config(job, c.config);
    // The last time of the old version is none of the new one's.
    job.claimed.assign(t.level >= level_with::job_claims ? 1 : 0, {});
    if (!keeps_next) job.next = c.next;
    job.offset = c.offset;
    job.rules = c.rules;
  });
  if (it->second.owner && !who.may_own(it->second.owner, it->second.config.runner)) set_owner(t, it, {});
  t.happened.emplace_back(job_changed{c.id});
}

answer job_table::unschedule(turn& t, const unschedule_job& c) {
  const auto it = jobs_.find(c.id);
  if (it == jobs_.end())
    return refuse(errc::not_found, fmt::format("there is no job '{}': see coterie job list", c.id));
  if (auto wait = too_early(it->second, t)) return *wait;
  remove(t, it);
  return done();
}

void job_table::remove(turn& t, map::iterator it) {
  const auto id = it->first;
  const auto& job = it->second;
  unlink(it);
  const auto end = job.history_first + job.history_count;
  erase_runs(t, history_key, id, job.history_first, end);
  erase_runs(t, output_key, id, std::max<std::uint64_t>(job.outputs_first, 1), end);  // Run numbers begin with 1.
  retire(t, it);
  changed_.mark(id);
  t.happened.emplace_back(job_changed{id, true});
}

// ---- jobs that never run again -------------------------------------------------------------------------------------

bool job_table::is_done(const job_record& job) {
  return !job.next && job.running.empty() && job.owed.empty() && job.config.after.empty();
}

// A job that ended before level 4 has only its scheduled time on record.
wall_time job_table::kept_until(const job_record& job) {
  const auto since = job.recorded != wall_time() ? job.recorded : std::max(job.created, job.last.value_or(job.created));
  return since + job.config.keep;
}

answer job_table::forget(turn& t) {
  constexpr std::size_t at_once = 500;
  std::size_t n = 0;
  for (; n < at_once && !done_.empty() && done_.begin()->first <= t.lived; ++n)
    remove(t, jobs_.find(done_.begin()->second));
  return done(n);
}

// ---- storage -------------------------------------------------------------------------------------------------------

void job_table::restore(const job_record& r) {
  if (find_with_runs(r.id) != nullptr) return;  // not written by this machine
  const auto it = (r.removed ? removed_ : jobs_).emplace(r.id, r).first;
  if (!owners_) it->second.owner = {};
  if (!r.removed) link(it);
  for (const auto& run : r.running) add_run(run);
  for (const auto& run : r.abandoned) add_run(run);
}

void job_table::collect(std::vector<write>& out) {
  changed_.drain([&](const std::string& id) {
    if (const auto* job = find_with_runs(id)) return void(out.emplace_back(put{*job}));
    job_record gone;
    gone.id = id;
    out.emplace_back(erase{key_of(gone)});
  });
}

void job_table::add_to(digest_builder& d) const {
  for (const auto& [id, job] : jobs_) d.add(job);
  for (const auto& [id, job] : removed_) d.add(job);
}

}  // namespace coterie::machine
