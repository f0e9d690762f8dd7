#include "services/jobs/types.hpp"

#include <algorithm>

#include "base/hash.hpp"

namespace coterie::machine {

feature_level level_of(const job_config& c) {
  const job_config usual;
  const bool has_zone = calendar::zone_of(c.when) != "UTC" || !calendar::bounds_of(c.when).empty();
  const bool has_orders = c.on_overlap > overlap_policy::allow || c.jitter != usual.jitter ||
                          c.retries != usual.retries || c.retry_pause != usual.retry_pause;
  return std::max({level_if(!c.tags.empty(), level_with::job_places),
                   level_if(c.keep != usual.keep, level_with::forgotten_jobs),
                   level_if(has_zone, level_with::job_zones), level_if(has_orders, level_with::job_orders),
                   level_if(!c.after.empty() || !c.on_failure.empty(), level_with::job_outcomes)});
}

bool is_immediate(const job_config& c) { return c.when == calendar::schedule(calendar::once_schedule{}); }

const char* to_string(outcome o) {
  switch (o) {
    case outcome::success:
      return "success";
    case outcome::failed:
      return "failed";
    case outcome::aborted:
      return "aborted";
    case outcome::unavailable:
      return "unavailable";
    case outcome::skipped:
      return "skipped";
    case outcome::lost:
      return "lost";
  }
  return "unknown";
}

milliseconds delay_of(const job_record& job) {
  if (job.config.jitter <= milliseconds(0)) return milliseconds(0);
  const auto parts = static_cast<std::uint64_t>(job.config.jitter.count()) + 1;
  return milliseconds(static_cast<milliseconds::rep>(hash64(job.id) % parts));
}

}  // namespace coterie::machine
