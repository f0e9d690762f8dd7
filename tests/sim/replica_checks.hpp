// Checks the nodes' own comparison of their stored state, which covers the data that machine::digest() does not.
#pragma once

#include "sim/scenario.hpp"
#include "sim/world.hpp"

namespace coterie::sim {

/// Makes all nodes of a healed cluster compare their replicas. It is a violation if one of them reaches no verdict.
void compare_replicas(world&);
/// Reports a violation for each alarm that any node has raised during the run.
void check_alarms(const report&, world&);

}  // namespace coterie::sim
