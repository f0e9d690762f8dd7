#include "services/jobs/job_intake.hpp"

#include <algorithm>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace coterie::engine {

result<void> job_intake::spell_zone(calendar::schedule& when, bool& for_good) const {
  auto* cron = std::get_if<calendar::cron_schedule>(&when);
  if (cron == nullptr || cron->zone == "UTC") return {};
  const auto& zones = k_.ctx.zones;
  if (!zones) return fail(errc::unavailable, "this node has not loaded the time zone database yet: try again");
  const auto spelled = zones->spelled(cron->zone);
  // Another node that leads may know a zone that has jobs, and it is its rules that count.
  const bool asks_another = k_.replica && k_.replica->leader() && k_.replica->leader() != k_.ctx.self;
  const auto used = asks_another ? k_.replica->machine().time_zones() : std::vector<std::string_view>();
  for_good = !spelled && std::ranges::find(used, cron->zone) == used.end();
  if (for_good) return tl::unexpected(calendar::unknown_zone(*zones, cron->zone));
  if (spelled) cron->zone = *spelled;
  return {};
}

void job_intake::add(const admitted_call& c, machine::schedule_job command, write_plan plan) {
  command.no_rerun = command.no_rerun && is_immediate(command.config);  // No other job needs it.
  const auto job = std::make_shared<machine::schedule_job>(std::move(command));
  waiting_.pass(
      c, [this, job](bool& for_good) { return spell_zone(job->config.when, for_good); },
      [this, call = c, job, plan = std::move(plan)](duration left) mutable {
        call.timeout = left;
        k_.submit(call, std::move(*job), std::move(plan));
      });
}

}  // namespace coterie::engine
