// The leader completes a job's command with the times that only it can compute. Applying the entry checks them again.
#include <algorithm>

#include "machine/check.hpp"
#include "services/jobs/due.hpp"
#include "services/jobs/jobs.hpp"

namespace coterie::machine {
namespace {

bool is_past(const calendar::schedule& when, wall_time now) {
  const auto* once = std::get_if<calendar::once_schedule>(&when);
  return once != nullptr && once->at && *once->at <= now;
}

/// Where more have to wait than may, the newest do.
template <class Waits>
void skip_surplus(schedule_job& job, const job_record& old, const limits& max, const Waits& waits) {
  const auto waiting = static_cast<std::size_t>(std::ranges::count_if(job.due, waits));
  auto surplus = waiting - std::min(waiting, max.running_per_job - std::min(max.running_per_job, old.owed.size()));
  for (auto& f : job.due)
    if (waits(f) && surplus > 0) f.what = outcome::skipped, --surplus;
}

}  // namespace

void fit_to_limits(finish_run& end, const limits& max) {
  end.message = cut_text(end.message, max.message_bytes);
  // A long output keeps its end, which says most.
  if (end.output.size() > max.output_bytes) end.output = end.output.substr(end.output.size() - max.output_bytes);
}

void job_table::prepare(const machine& m, command& c, const outlook& look) const {
  const auto& max = m.max();
  const auto& globals = m.globals();
  if (auto* order = get_if<order_job>(&c.body)) {
    order->paused.clear();
    const auto* paused = order->what == job_order::resume ? find(order->id) : nullptr;
    if (paused != nullptr && paused->paused) {
      order->paused = fires_due(*paused, {}, look, 1, max);
      order->before = paused->next;
    }
    return;
  }
  auto* job = get_if<schedule_job>(&c.body);
  if (job == nullptr) return;
  const auto* zone = rules_of(job->config.when, look.zones);
  const auto* old = find(job->id);
  // The time of a single one may have come, and is not to come again with a new configuration.
  const bool came = old != nullptr && old->config.when == job->config.when && is_past(job->config.when, c.stamp);
  job->next = zone != nullptr && !came ? first_time(job->config, c.stamp, *zone) : std::nullopt;
  // A job that was created with a past time is due a moment after its creation, which may still be ahead.
  if (came && old->next > c.stamp) job->next = old->next;
  job->offset = zone != nullptr ? offset_of(job->config.when, job->next, *zone) : std::chrono::minutes(0);
  job->rules = zone != nullptr ? zone->digest : 0;
  job->retimed.reset();
  job->due.clear();
  if (old == nullptr || !job->replace || old->config == job->config) return;
  std::optional<job_record> by_our_rules;
  if (rules_of(old->config.when, look.zones) == nullptr) {  // of its times only the next is known
    by_our_rules = *old;
    by_our_rules->config.when = calendar::once_schedule{old->next};
    by_our_rules->rules = 0;
  } else if ((job->retimed = retimed(*old, std::max(c.stamp, globals.last_stamp), look.zones))) {
    by_our_rules = *old;
    by_our_rules->next = job->retimed->next;
    by_our_rules->rules = job->retimed->rules;
  } else {
    // As it is: for an entry under way that gives it other rules, or another next time.
    job->retimed = retimed_job{old->id, old->version, old->next, old->next, old->offset, old->rules};
  }
  if (by_our_rules) old = &*by_our_rules;
  // The times that the old version owes get no owner, so they wait for a node that can run them.
  job->due = fires_due(*old, {}, look, due_limit(max), max);
  if (auto f = fire_delayed(*old, job->due.empty() ? old->next : job->due.back().next, look))
    job->due.push_back(std::move(*f));
  // A one-time job that gets another time is moved: its run that has long lacked a runner does not happen as well.
  if (is_one_time(old->config) && job->next && !m.runnable(old->config.runner))
    for (auto& f : job->due)
      if (!f.what && f.scheduled + delay_of(*old) + short_wait < look.now) f.what = outcome::skipped;
  // A time that was claimed before the clock was set back is not owed again, so it needs no room.
  skip_surplus(*job, *old, max,
               [&](const fire_job& f) { return !f.what && !f.owner && !is_claimed(*old, f.scheduled); });
}

}  // namespace coterie::machine
