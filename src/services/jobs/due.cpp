// Misfire policies over the arithmetic of cron. Reads no clock: the moment is an argument.
#include "services/jobs/due.hpp"

#include <algorithm>
#include <limits>

namespace coterie::machine {
namespace {

std::uint32_t cut(std::uint64_t n) {
  return static_cast<std::uint32_t>(std::min<std::uint64_t>(n, std::numeric_limits<std::uint32_t>::max()));
}

/// Returns how late a scheduled time of the job may start, or nullopt if there is no limit.
std::optional<milliseconds> max_delay_of(const job_config& c) {
  return c.on_misfire == misfire_policy::skip ? milliseconds(0) : catch_up_of(c);
}

/// Returns the time from which the delay of an owed run counts. For an older version, only the claim records it.
wall_time due_since(const job_record& job, const job_run_record& owed) {
  // A run that was returned for lack of a slot was not late until then.
  const auto due = owed.what ? owed.scheduled : owed.not_before;
  if (owed.by_hand) return due;
  return owed.version == job.version ? due + delay_of(job) : std::max(due, owed.claimed);
}

class collector {
 public:
  collector(const job_record& j, const calendar::zone_rules& zone, session_epoch owner, const outlook& o,
            std::size_t max, const limits& l)
      : job_(j),
        zone_(zone),
        owner_(owner),
        late_(delay_of(j)),
        now_(o.now - late_),
        max_(max),
        limits_(l),
        next_(j.next),
        latest_missed_(latest_missed(o)) {}

  std::vector<fire_job> collect() {
    if (job_.paused) {
      if (next_ && *next_ <= now_) paused();
      return std::move(fires_);
    }
    if (next_ && *next_ <= latest_missed_) missed();
    while (next_ && *next_ <= now_ && fires_.size() < max_) {
      const auto at = *next_;
      add(at, 0, std::nullopt, after(at));
    }
    return std::move(fires_);
  }

 private:
  wall_time latest_missed(const outlook& o) const {
    const auto late = now_ - misfire_tolerance - milliseconds(1);
    const auto settled = o.settled == wall_time::max() ? o.settled : o.settled - late_;
    if (settled >= late || !next_ || *next_ > late) return late;
    const auto from = std::max(*next_, settled + milliseconds(1));
    const auto by_leader =
        calendar::times_due(times_of(job_), {.next = from, .now = late, .catch_up = late - from}, *job_.next, zone_);
    return by_leader.count <= late_fires ? settled : late;
  }
  // Any time of the schedule is an anchor of the same grid.
  std::optional<wall_time> after(wall_time t) const {
    return calendar::next_after(times_of(job_), t, *job_.next, zone_);
  }
  calendar::due_times due(wall_time from, milliseconds window) const {
    return calendar::times_due(times_of(job_), {.next = from, .now = latest_missed_, .catch_up = window}, *job_.next,
                               zone_);
  }

  void add(wall_time at, std::uint64_t coalesced, std::optional<outcome> what, std::optional<wall_time> following) {
    next_ = following && *following > at ? following : std::nullopt;
    if (fires_.size() >= max_) return;
    fires_.push_back({.id = job_.id,
                      .version = job_.version,
                      .scheduled = at,
                      .attempt = 1,
                      .coalesced = cut(coalesced),
                      .owner = what ? session_epoch{} : owner_,
                      .what = what,
                      .next = next_,
                      .offset = offset_of(times_of(job_), next_, zone_)});
  }

  void paused() {
    const auto d = calendar::times_due(
        times_of(job_), {.next = *next_, .now = now_, .catch_up = now_ - *next_ + milliseconds(1)}, *job_.next, zone_);
    if (d.newest) add(*d.newest, d.count, outcome::skipped, d.following);
    for (auto& f : fires_) f.paused = true;
  }

  void missed() {
    const auto unlimited = limits_.bug == planted_bug::dropped_job ? milliseconds(0) : now_ - *next_;
    // The window is counted back from the latest missed time.
    const auto window = catch_up_of(job_.config).value_or(unlimited) - (now_ - latest_missed_);
    const auto d = due(*next_, std::max(window, milliseconds(0)));
    if (d.count == 0 || window < milliseconds(0)) return add(*next_, d.count + d.older, outcome::skipped, d.following);
    switch (job_.config.on_misfire) {
      case misfire_policy::skip:
        return add(*d.newest, d.count + d.older, outcome::skipped, d.following);
      case misfire_policy::fire_once:
        return add(*d.newest, d.count, std::nullopt, d.following);
      case misfire_policy::fire_all:
        return each(d, window);
    }
  }

  void each(const calendar::due_times& d, milliseconds window) {
    std::optional<wall_time> at = d.count <= limits_.fire_all ? *d.oldest : nth_newest(*d.oldest, *d.newest, window);
    while (at && *at <= *d.newest && fires_.size() < max_) {
      const auto following = *at == *d.newest ? d.following : after(*at);
      add(*at, 0, std::nullopt, following);
      at = following;
    }
  }

  // The oldest of the limits::fire_all newest times, by bisection on the count.
  std::optional<wall_time> nth_newest(wall_time low, wall_time high, milliseconds window) const {
    while (low < high) {
      const auto middle = low + (high - low) / 2;
      if (due(middle, window).count > limits_.fire_all)
        low = middle + milliseconds(1);
      else
        high = middle;
    }
    return after(low - milliseconds(1));
  }

  const job_record& job_;
  const calendar::zone_rules& zone_;
  const session_epoch owner_;
  const milliseconds late_;  ///< the job's share of its jitter: it lives by a clock that is as much behind
  const wall_time now_;
  const std::size_t max_;
  const limits& limits_;
  std::optional<wall_time> next_;
  const wall_time latest_missed_;
  std::vector<fire_job> fires_;
};

}  // namespace

const calendar::zone_rules* rules_of(const calendar::schedule& when, const calendar::zone_set* zones) {
  static const calendar::zone_set none;
  return (zones != nullptr ? *zones : none).find(calendar::zone_of(when));
}

const calendar::schedule& times_of(const job_record& job) {
  static const calendar::schedule next = calendar::once_schedule{};
  return std::holds_alternative<calendar::once_schedule>(job.config.when) ? next : job.config.when;
}

std::optional<wall_time> first_time(const job_config& c, wall_time stamp, const calendar::zone_rules& zone) {
  if (!has_times(c)) return std::nullopt;
  const auto* once = std::get_if<calendar::once_schedule>(&c.when);
  if (once == nullptr) return calendar::next_after(c.when, stamp, stamp, zone);
  const auto at = once->at.value_or(stamp);
  if (at > stamp) return at;
  return stamp - at <= c.catch_up.value_or(default_catch_up) ? std::optional(stamp + milliseconds(1)) : std::nullopt;
}

bool is_unsure(const job_record& job, const outlook& look) {
  return job.config.on_overlap == overlap_policy::skip &&
         std::any_of(job.running.begin(), job.running.end(), [&](const auto& r) { return !look.hears(r.session); });
}

std::chrono::minutes offset_of(const calendar::schedule& when, std::optional<wall_time> t,
                               const calendar::zone_rules& zone) {
  const auto* cron = std::get_if<calendar::cron_schedule>(&when);
  return cron != nullptr && t ? calendar::offset_at(*cron, *t, zone) : std::chrono::minutes(0);
}

std::vector<fire_job> fires_due(const job_record& job, session_epoch owner, const outlook& o, std::size_t max,
                                const limits& l) {
  const auto* zone = rules_of(job.config.when, o.zones);
  if (!job.next || max == 0 || zone == nullptr || zone->digest != job.rules) return {};
  return collector(job, *zone, owner, o, max, l).collect();
}

std::optional<fire_job> fire_ahead(const job_record& job, session_epoch owner, const outlook& o) {
  const auto* zone = rules_of(job.config.when, o.zones);
  if (!job.next || job.paused || !job.running.empty() || zone == nullptr || zone->digest != job.rules)
    return std::nullopt;
  const auto following = calendar::next_after(times_of(job), *job.next, *job.next, *zone);
  const auto least = 10 * o.ahead;
  if ((following && *following - *job.next < least) || (job.last && *job.next - *job.last < least)) return std::nullopt;
  return fire_job{.id = job.id,
                  .version = job.version,
                  .scheduled = *job.next,
                  .owner = owner,
                  .what = {},
                  .next = following,
                  .offset = offset_of(job.config.when, following, *zone)};
}

std::optional<fire_job> fire_delayed(const job_record& job, std::optional<wall_time> next, const outlook& o) {
  const auto* zone = rules_of(job.config.when, o.zones);
  if (!next || *next > o.now || job.paused || zone == nullptr || zone->digest != job.rules) return std::nullopt;
  const auto d = calendar::times_due(
      times_of(job), {.next = *next, .now = o.now, .catch_up = o.now - *next + milliseconds(1)}, *job.next, *zone);
  if (!d.newest) return std::nullopt;
  return fire_job{.id = job.id,
                  .version = job.version,
                  .scheduled = *d.newest,
                  .coalesced = d.count > 1 ? cut(d.count) : 0,
                  .owner = {},
                  .what = {},
                  .next = d.following,
                  .offset = offset_of(job.config.when, d.following, *zone)};
}

// The misfire policy applies only to scheduled times.
std::optional<milliseconds> max_delay(const job_record& job, const job_run_record& run) {
  if (!run.by_hand) return max_delay_of(job.config);
  const auto limit = run.follows_once ? job.config.catch_up : catch_up_of(job.config);
  return limit && !run.follows ? std::max(*limit, default_catch_up) : limit;
}

std::optional<wall_time> runner_deadline(const job_record& job) {
  const auto limit = job.next && !job.paused ? max_delay_of(job.config) : std::nullopt;
  return limit ? std::optional(*job.next + delay_of(job) + std::max(*limit, short_wait)) : std::nullopt;
}

std::optional<wall_time> runner_deadline(const job_record& job, const job_run_record& owed) {
  const auto limit = lacks_runner(owed) ? max_delay(job, owed) : std::nullopt;
  return limit ? std::optional(due_since(job, owed) + std::max(*limit, short_wait)) : std::nullopt;
}

std::optional<fire_job> fire_expired(const job_record& job, const outlook& o) {
  const auto deadline = runner_deadline(job);
  const auto* zone = rules_of(job.config.when, o.zones);
  if (!deadline || *deadline >= o.now || zone == nullptr || zone->digest != job.rules) return std::nullopt;
  const auto wait = *deadline - *job.next;
  const auto until = o.now - wait - milliseconds(1);
  const auto d = calendar::times_due(times_of(job), {.next = *job.next, .now = until, .catch_up = until - *job.next},
                                     *job.next, *zone);
  if (!d.newest) return std::nullopt;
  // Only `unavailable` counts as a failure. It would be wrong while a later time may still run in this one's place, or
  // if the deadline passed while the cluster was down.
  const bool has_successor = d.following && *d.following + delay_of(job) <= o.now;
  const bool was_watched = *d.newest + wait + misfire_tolerance >= std::min(o.now, o.settled);
  return fire_job{.id = job.id,
                  .version = job.version,
                  .scheduled = *d.newest,
                  .coalesced = cut(d.count),
                  .owner = {},
                  .what = was_watched && !has_successor ? outcome::unavailable : outcome::skipped,
                  .next = d.following,
                  .offset = offset_of(job.config.when, d.following, *zone)};
}

bool is_over(const job_record& job, const job_run_record& owed, wall_time now) {
  const auto limit = lacks_runner(owed) ? max_delay(job, owed) : std::nullopt;
  return limit && now - due_since(job, owed) > std::max(*limit, misfire_tolerance);
}

std::optional<retimed_job> retimed(const job_record& job, wall_time now, const calendar::zone_set* zones) {
  const auto* cron = std::get_if<calendar::cron_schedule>(&job.config.when);
  const auto* zone = rules_of(job.config.when, zones);
  if (cron == nullptr || zone == nullptr || zone->digest == job.rules) return std::nullopt;
  // What was claimed later, before the time was set back, says nothing of how far the schedule has come.
  const auto came = [&](wall_time t) { return !job.next || t < *job.next; };
  std::optional<wall_time> last;
  // The last one may be of the version before. Once it has passed it does not come again; until then it is not ours.
  if (job.last && came(*job.last) && (job.claimed.empty() || *job.last <= now)) last = job.last;
  for (const auto& r : job.claimed)
    if (came(r.last) && (!last || r.last > *last)) last = r.last;
  const auto next = calendar::next_by_new_rules(*cron, {job.created, last, job.next, job.offset, now}, *zone);
  return retimed_job{job.id, job.version, job.next, next, offset_of(job.config.when, next, *zone), zone->digest};
}

std::optional<wall_time> time_after_next(const job_record& j, const calendar::zone_set* zones) {
  const auto* zone = rules_of(j.config.when, zones);
  return j.next && zone != nullptr ? calendar::next_after(times_of(j), *j.next, *j.next, *zone) : std::nullopt;
}

}  // namespace coterie::machine
