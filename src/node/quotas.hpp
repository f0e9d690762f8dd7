// Warns before the replicated state reaches a limit at which the cluster refuses commands. Every node finds the same
// conditions in its own copy of the state. Queues report their own limits (services/queues/queue_conditions.hpp).
#pragma once

#include "machine/machine.hpp"
#include "wire/conditions.hpp"

namespace coterie::engine {

/// Adds a condition, with the limit and the remedy, for each quota of which more than 80% is used.
void add_quota_conditions(const machine::machine&, wall_time now, wire::conditions&);

}  // namespace coterie::engine
