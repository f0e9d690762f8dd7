#include "api/job_types.hpp"

#include <algorithm>
#include <utility>

namespace coterie::detail {

namespace {

/// The enumerators of both stand in the same order.
template <class To, class From>
constexpr To same(From v) {
  return static_cast<To>(v);
}
static_assert(same<calendar::dst_gap>(dst_gap::skip) == calendar::dst_gap::skip);
static_assert(same<calendar::dst_gap>(dst_gap::at_transition) == calendar::dst_gap::at_transition);
static_assert(same<calendar::dst_overlap>(dst_overlap::first) == calendar::dst_overlap::first);
static_assert(same<calendar::dst_overlap>(dst_overlap::both) == calendar::dst_overlap::both);
static_assert(same<machine::misfire_policy>(misfire::skip) == machine::misfire_policy::skip);
static_assert(same<machine::misfire_policy>(misfire::fire_all) == machine::misfire_policy::fire_all);
static_assert(same<machine::overlap_policy>(overlap::allow) == machine::overlap_policy::allow);
static_assert(same<machine::overlap_policy>(overlap::queue_one) == machine::overlap_policy::queue_one);
static_assert(same<machine::overlap_policy>(overlap::cancel_running) == machine::overlap_policy::cancel_running);
static_assert(same<machine::outcome>(outcome::failed) == machine::outcome::failed);
static_assert(same<machine::outcome>(outcome::aborted) == machine::outcome::aborted);
static_assert(same<machine::outcome>(outcome::unavailable) == machine::outcome::unavailable);
static_assert(same<machine::outcome>(outcome::skipped) == machine::outcome::skipped);
static_assert(same<machine::outcome>(outcome::lost) == machine::outcome::lost);

std::optional<outcome> from_machine(const std::optional<machine::outcome>& o) {
  return o ? std::optional(same<outcome>(*o)) : std::nullopt;
}

schedule from_machine(const calendar::schedule& s) {
  if (const auto* c = std::get_if<calendar::cron_schedule>(&s))
    return cron_schedule{c->expression,   c->zone,       same<dst_gap>(c->dst.gap), same<dst_overlap>(c->dst.overlap),
                         c->within.begin, c->within.end, c->within.except};
  if (const auto* i = std::get_if<calendar::interval_schedule>(&s))
    return interval{i->every, i->first, i->within.end, i->within.except};
  return once{std::get<calendar::once_schedule>(s).at};
}

job_config from_machine(const machine::job_config& c) {
  job_config v;
  v.runner = c.runner;
  v.when = from_machine(c.when);
  v.params = c.params;
  v.on_misfire = same<misfire>(c.on_misfire);
  v.catch_up = c.catch_up;
  v.on_overlap = same<overlap>(c.on_overlap);
  v.rerun_if_lost = c.rerun_if_lost;
  v.jitter = c.jitter;
  v.retries = c.retries;
  v.retry_pause = c.retry_pause;
  return v;
}

}  // namespace

namespace {
/// As far as times have a meaning: none of their arithmetic overflows.
std::optional<wall_time> clamped(const std::optional<wall_time>& t) {
  constexpr wall_time first = std::chrono::sys_days(std::chrono::year(1900) / 1 / 1),
                      last = std::chrono::sys_days(std::chrono::year(9999) / 1 / 1);
  return t ? std::optional(std::clamp(*t, first, last)) : std::nullopt;
}
}  // namespace

calendar::schedule to_machine(const schedule& s) {
  if (const auto* c = std::get_if<cron_schedule>(&s))
    return calendar::cron_schedule{c->expression,
                                   c->zone,
                                   {same<calendar::dst_gap>(c->gap), same<calendar::dst_overlap>(c->overlap)},
                                   {clamped(c->begin), clamped(c->end), c->except}};
  if (const auto* i = std::get_if<interval>(&s))
    return calendar::interval_schedule{i->every, i->first, {{}, clamped(i->end), i->except}};
  return calendar::once_schedule{std::get<once>(s).at};
}

machine::job_config to_machine(const job_config& c) {
  machine::job_config v;
  v.runner = c.runner;
  v.when = to_machine(c.when);
  v.params = c.params;
  v.on_misfire = same<machine::misfire_policy>(c.on_misfire);
  v.catch_up = c.catch_up;
  v.on_overlap = same<machine::overlap_policy>(c.on_overlap);
  v.rerun_if_lost = c.rerun_if_lost;
  v.jitter = c.jitter;
  v.retries = c.retries;
  v.retry_pause = c.retry_pause;
  return v;
}

machine::outcome to_machine(outcome o) {
  return o == outcome::success || o == outcome::aborted || o == outcome::unavailable ? same<machine::outcome>(o)
                                                                                     : machine::outcome::failed;
}

job_details details_of(const wire::job_info& i) {
  job_details d;
  d.id = i.job.id;
  d.owner = i.owner;
  d.config = from_machine(i.job.config);
  if (i.local) d.config.mode = run_mode::local;
  d.next = i.job.next;
  d.last = i.job.last;
  d.last_outcome = from_machine(i.job.last_outcome);
  d.version = i.job.version;
  d.runnable = i.runnable;
  d.paused = i.job.paused;
  d.options = {i.job.config.tags, i.job.config.keep, i.job.config.after, i.job.config.on_failure};
  return d;
}

run_details details_of(wire::run_out&& x) {
  auto& r = x.run;
  return {r.scheduled,          r.started,         r.took,   from_machine(r.what),    r.attempt,   r.coalesced, r.fence,
          std::move(r.message), std::move(x.node), r.number, r.by_hand && !r.follows, r.output > 0};
}

}  // namespace coterie::detail
