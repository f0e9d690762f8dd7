#include "machine/command_traits.hpp"

#include <algorithm>

#include "machine/types.hpp"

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

command_traits traits_of(const command_body& b) {
  auto traits = std::visit([](const auto& c) { return c.traits(); }, b);
  traits.level = std::max(traits.level, level_if(bool(b.client.session), level_with::client_sessions));
  return traits;
}

}  // namespace coterie::machine
