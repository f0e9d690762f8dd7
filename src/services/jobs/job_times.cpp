// Next times that are worked out anew. After the time of the log was set back (docs/internals/consensus.md 1.11): which
// times are claimed already, and which next times come too late. When a zone has other rules: what they make of next
// times. The leader looks for these, some jobs at a time; entries carry what it found.
#include <algorithm>
#include <limits>

#include "base/overloaded.hpp"
#include "services/jobs/due.hpp"
#include "services/jobs/jobs.hpp"

namespace coterie::machine {
namespace {

constexpr std::size_t max_claimed = 4;  // of the time ranges that a job remembers

/// Up to when all times of the job from t on are claimed, or recorded; nullopt: t is not. Of what was claimed before
/// level 2 only the last one is known.
std::optional<wall_time> claimed_until(const job_record& job, wall_time t) {
  if (job.claimed.empty()) return job.last == t ? job.last : std::nullopt;
  const auto it = std::ranges::find_if(job.claimed, [&](const auto& r) { return r.first <= t && t <= r.last; });
  return it == job.claimed.end() ? std::nullopt : std::optional(it->last);
}

/// The first time after `now` of a job whose next one is later. Intervals go on from that one, which may be all that is
/// known of their grid, in both directions.
std::optional<wall_time> first_after(const job_record& job, wall_time now, const calendar::zone_rules& zone) {
  const auto next = *job.next;
  const auto* interval = std::get_if<calendar::interval_schedule>(&job.config.when);
  const auto* once = std::get_if<calendar::once_schedule>(&job.config.when);
  if (once != nullptr)
    return std::max(once->at.value_or(now), now + milliseconds(1));  // at once, which did not come yet
  const bool on_grid = interval != nullptr && !interval->first;
  const auto anchor = on_grid ? next - ((next - now) / interval->every + 1) * interval->every : next;
  return calendar::next_after(job.config.when, now, anchor, zone);
}

std::optional<wall_time> first_unclaimed(const job_record& job, wall_time now, const calendar::zone_rules& zone) {
  auto t = first_after(job, now, zone);
  while (t && *t < *job.next) {
    const auto until = claimed_until(job, *t);
    if (!until) break;
    t = first_after(job, *until, zone);
  }
  return t;
}

}  // namespace

bool job_table::is_claimed(const job_record& job, wall_time t) { return claimed_until(job, t).has_value(); }

// Times that follow one another are one range. Of too many the nearest two become one, with what is between them: after
// the time is set back a missed time may stay missed, but none is claimed twice.
void job_table::note_claim(job_record& job, wall_time scheduled) {
  auto& all = job.claimed;
  if (all.empty() && job.last) all.push_back({*job.last, *job.last});
  time_range now{scheduled, scheduled};
  if (job.next == scheduled && job.last && *job.last < scheduled)
    for (const auto& r : all)
      if (r.first <= *job.last && *job.last <= r.last) now.first = r.first;
  // What a version starts with that has claimed nothing yet goes, too.
  std::erase_if(all,
                [&](const auto& r) { return r.last == wall_time() || (now.first <= r.first && r.last <= now.last); });
  all.insert(std::ranges::upper_bound(all, now.first, {}, &time_range::first), now);
  if (all.size() <= max_claimed) return;
  auto nearest = all.begin();
  for (auto r = all.begin(); std::next(r) != all.end(); ++r)
    if (std::next(r)->first - r->last < std::next(nearest)->first - nearest->last) nearest = r;
  nearest->last = std::next(nearest)->last;
  all.erase(std::next(nearest));
}

correct_jobs job_table::late_ones(const std::string& from, wall_time now, std::size_t look_at,
                                  const calendar::zone_set* zones, retime_jobs& zoned) const {
  correct_jobs c;
  auto it = jobs_.lower_bound(from);
  for (; it != jobs_.end() && look_at > 0; ++it, --look_at) {
    const auto& job = it->second;
    const auto* zone = rules_of(job.config.when, zones);
    if (!job.next || *job.next <= now || zone == nullptr) continue;
    const auto first = first_unclaimed(job, now, *zone);
    if (!first || *first >= *job.next) continue;
    if (job.rules == 0)
      c.jobs.push_back({job.id, job.version, *job.next, *first});
    else
      zoned.jobs.push_back(
          {job.id, job.version, job.next, first, offset_of(job.config.when, first, *zone), zone->digest});
  }
  if (it != jobs_.end()) c.next_id = it->first;
  return c;
}

void job_table::correct(const correct_jobs& c) {
  for (const auto& x : c.jobs) {
    const auto it = jobs_.find(x.id);
    const bool same = it != jobs_.end() && it->second.version == x.version && it->second.next == x.before;
    if (same && x.next < x.before) change(it, [&](job_record& job) { job.next = x.next; });
  }
}

void job_table::set_back(wall_time now) {
  std::set<std::string_view> waiting;
  for (const auto& [from, id] : with_owed_)
    if (from > now) waiting.insert(id);
  for (const auto id : ids_with_runs())
    if (jobs_.contains(id)) waiting.insert(id);  // others may wait behind these
  for (const auto id : waiting)
    change(jobs_.find(id), [&](job_record& job) {
      for (auto& run : job.owed) run.not_before = std::min(run.not_before, now);
    });
}

// ---- time zones ----------------------------------------------------------------------------------------------------

retime_jobs job_table::outdated(wall_time now, const calendar::zone_set* zones, std::size_t max) const {
  retime_jobs out;
  for (auto it = zoned_.begin(); it != zoned_.end() && out.jobs.size() < max;) {
    const auto& [name, rules, id] = *it;
    const auto* zone = zones != nullptr ? zones->find(name) : nullptr;
    if (zone == nullptr) {  // its jobs wait for a leader that knows it
      it = zoned_.lower_bound({name, std::numeric_limits<std::uint32_t>::max(), "\xff"});
    } else if (zone->digest == rules) {
      it = zoned_.lower_bound({name, rules, "\xff"});
    } else {
      if (auto job = retimed(*find(id), now, zones)) out.jobs.push_back(std::move(*job));
      ++it;
    }
  }
  return out;
}

std::vector<std::string_view> job_table::time_zones() const {
  std::vector<std::string_view> out;
  for (auto it = zoned_.begin(); it != zoned_.end();
       it = zoned_.lower_bound({out.back(), std::numeric_limits<std::uint32_t>::max(), "\xff"}))
    out.push_back(std::get<0>(*it));
  return out;
}

void job_table::set_time(turn& t, const retimed_job& x) {
  const auto it = jobs_.find(x.id);
  if (it == jobs_.end() || it->second.version != x.version || it->second.next != x.before) return;
  if (x.next == x.before && x.rules == it->second.rules) return;
  change(it, [&](job_record& job) {
    job.next = x.next;
    job.offset = x.offset;
    job.rules = x.rules;
  });
  t.happened.emplace_back(job_retimed{x});
}

answer job_table::retime(turn& t, const retime_jobs& c) {
  for (const auto& x : c.jobs) set_time(t, x);
  return done();
}

}  // namespace coterie::machine
