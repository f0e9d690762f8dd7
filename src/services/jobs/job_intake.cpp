#include "services/jobs/job_intake.hpp"

#include <algorithm>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "services/jobs/types.hpp"

namespace coterie::engine {

result<void> job_intake::spell_zone(calendar::cron_schedule& cron, bool& for_good) const {
  if (cron.zone == "UTC") return {};
  if (!ctx_.zones) return fail(errc::unavailable, "this node has not loaded the time zone database yet: try again");
  const auto spelled = ctx_.zones->spelled(cron.zone);
  // Another node that leads may know a zone that has jobs, and it is its rules that count.
  const bool asks_another = replica_ && replica_->leader() && replica_->leader() != ctx_.self;
  const auto used = asks_another ? replica_->machine().time_zones() : std::vector<std::string_view>();
  for_good = !spelled && std::ranges::find(used, cron.zone) == used.end();
  if (for_good) return tl::unexpected(calendar::unknown_zone(*ctx_.zones, cron.zone));
  if (spelled) cron.zone = *spelled;
  return {};
}

result<void> job_intake::ready(machine::command_body& body, bool& for_good) const {
  if (auto* job = get_if<machine::schedule_job>(&body))
    if (auto* cron = std::get_if<calendar::cron_schedule>(&job->config.when))
      if (auto ok = spell_zone(*cron, for_good); !ok) return ok;
  return levels_.has(machine::level_of(body), for_good);
}

void job_intake::add(call_id id, machine::command_body what, write_plan plan, duration timeout) {
  const auto body = std::make_shared<machine::command_body>(std::move(what));
  waiting_.pass(
      id, timeout, [this, body](bool& for_good) { return ready(*body, for_good); },
      [this, id, body, plan = std::move(plan)](duration left) mutable {
        submissions_.submit(id, std::move(*body), std::move(plan), left);
      });
}

}  // namespace coterie::engine
