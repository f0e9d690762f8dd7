#include "gateway/routes/table.hpp"

#include <vector>

namespace coterie::gateway {

std::span<const route> routes() {
  // The table is never destroyed, because an application may exit while its node serves requests.
  static const auto* const table = [] {
    auto* joined = new std::vector<route>;
    for (const auto rows : {lock_routes(), value_routes(), queue_routes(), entry_routes(), journal_routes(),
                            message_routes(), job_routes(), worker_routes(), result_routes(), session_routes(),
                            instance_routes(), cluster_routes(), batch_routes()})
      joined->insert(joined->end(), rows.begin(), rows.end());
    return joined;
  }();
  return *table;
}

}  // namespace coterie::gateway
