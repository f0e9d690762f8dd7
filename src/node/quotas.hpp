// The limits of the replicated state at which the cluster refuses commands, and their usage. Every node finds the same
// figures in its own copy of the state.
#pragma once

#include <vector>

#include "machine/machine.hpp"
#include "wire/cluster_requests.hpp"
#include "wire/conditions.hpp"

namespace coterie::engine {

std::vector<wire::quota> quotas_of(const machine::machine&, wall_time now);

/// Adds a condition, with the limit and the remedy, for each quota of which more than 80% is used. A single queue has
/// its own conditions instead (services/queues/queue_conditions.hpp).
void add_quota_conditions(const machine::machine&, wall_time now, wire::conditions&);

}  // namespace coterie::engine
