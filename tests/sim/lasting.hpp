// The liveness phase: a majority of the voters must serve every service while the faults of other nodes last.
#pragma once

#include <cstddef>
#include <functional>

#include "sim/schedule.hpp"
#include "sim/workload.hpp"
#include "sim/world.hpp"

namespace coterie::sim {

/// Runs the phase on a settled cluster, and never undoes its faults. It calls `keep_down` for each node that its
/// supervisor must not restart.
void check_lasting_faults(world&, workload&, const schedule&, const std::function<void(std::size_t)>& keep_down);

}  // namespace coterie::sim
