// Implements node::health() and the classes of its result.
#pragma once

#include "api/core/errand.hpp"
#include "coterie/health.hpp"

namespace coterie::detail {

errand<health_status> read_health();

}  // namespace coterie::detail
