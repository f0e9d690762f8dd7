// The commands that a leader proposes for jobs (docs/services/jobs.md). This changes nothing, and applying each entry
// checks it again.
#include <algorithm>
#include <utility>
#include <vector>

#include "services/jobs/placement.hpp"

namespace coterie::machine {
namespace {

constexpr std::size_t corrected_at_once = 500;  // jobs to look at after the time, or a zone's rules, changed

}  // namespace

void job_table::add_duties(const machine& m, const outlook& look, duty_plan& plan) const {
  const auto& globals = m.globals();
  // The voters' clocks may say a moment before the log's last stamp, and what was made just now owes nothing of before.
  const auto now = std::max(look.now, globals.last_stamp);
  auto retiming = outdated(now, look.zones, corrected_at_once);
  const bool is_retiming = !retiming.jobs.empty();
  if (is_retiming) {
    plan.add(duty_stage::preparation, std::move(retiming));
    plan.leaves_work = true;  // more may be due among the jobs that wait for it
  }
  placement runs(*this, m.who(), look, m.max());
  std::vector<command_body> fires;
  runs.add_to(fires, plan.room());
  for (auto& fire : fires) plan.add(duty_stage::work, std::move(fire));
  plan.waiting = runs.take_waiting();
  if (const auto next = next_forget(); next && *next <= look.lived(globals))
    plan.add(duty_stage::retention, forget_jobs{});
  // A leader that has just started may not have read its zones yet.
  if (globals.correct_from.empty() || is_retiming || (look.zones == nullptr && !time_zones().empty())) return;
  retime_jobs zoned;
  auto late = late_ones(globals.correct_from, now, corrected_at_once, look.zones, zoned);
  if (!zoned.jobs.empty()) plan.add(duty_stage::correction, std::move(zoned));
  plan.add(duty_stage::correction, std::move(late));
}

std::optional<wall_time> job_table::next_duty(const machine& m, wall_time now) const {
  std::optional<wall_time> earliest;
  const auto soonest = now + milliseconds(1);
  if (const auto gone = next_forget()) earliest = std::max(*gone + m.globals().leapt, soonest);
  for (const auto* times : {&with_owed_, &by_next_})
    if (const auto it = times->lower_bound({soonest, {}}); it != times->end())
      earliest = std::min(earliest.value_or(it->first), it->first);
  return earliest;
}

}  // namespace coterie::machine
