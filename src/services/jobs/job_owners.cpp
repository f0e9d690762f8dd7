// Below level 4, each job had an owner, which ran all its times. These rules only replay the entries of such logs.
#include <fmt/format.h>

#include "services/jobs/jobs.hpp"

namespace coterie::machine {

bool job_table::is_free(const job_record& job, const turn& t, const registry& who) {
  return !job.owner || (t.level >= level_with::gradual_freeing && !who.may_own(job.owner, job.config.runner));
}

void job_table::set_owner(turn& t, map::iterator it, session_epoch owner) {
  change(it, [&](job_record& job) { job.owner = owner; });
  t.happened.emplace_back(job_assigned{it->first, owner});
}

answer job_table::assign(turn& t, const assign_job& c, const registry& who) {
  const auto it = jobs_.find(c.id);
  if (it == jobs_.end()) return none(c.id);
  const auto& job = it->second;
  if (c.owner == job.owner) return done();
  if (!owners_)
    return refuse(errc::not_owner,
                  "a job cannot be assigned to a node in advance: a node is chosen separately for each run");
  if (c.version != job.version || (c.owner && (!is_free(job, t, who) || !who.may_own(c.owner, job.config.runner))))
    return refuse(errc::not_owner, fmt::format("the job '{}' was not reassigned: the job has changed or is still "
                                               "assigned elsewhere, or the chosen node cannot run it",
                                               c.id));
  set_owner(t, it, c.owner);
  return done();
}

void job_table::disown(turn& t, session_epoch epoch, std::optional<std::string_view> runner) {
  if (t.level >= level_with::gradual_freeing) return;  // Later entries reassign the jobs.
  std::vector<std::string_view> ids;
  for (auto it = by_owner_.lower_bound({epoch, runner.value_or(std::string_view()), {}}); it != by_owner_.end(); ++it) {
    const auto& [owner, of, id] = *it;
    if (owner != epoch || (runner && of != *runner)) break;
    ids.push_back(id);
  }
  for (const auto id : ids) set_owner(t, jobs_.find(id), {});
}

// The stored records keep their owners, which restore() then ignores.
void job_table::abolish_owners() {
  if (!owners_) return;
  for (auto it = jobs_.begin(); it != jobs_.end(); ++it) unlink(it);
  owners_ = false;
  for (auto it = jobs_.begin(); it != jobs_.end(); ++it) {
    it->second.owner = {};
    link(it);
  }
}

}  // namespace coterie::machine
