// The health conditions of jobs. Every node finds the same ones in its own copy of the state and in gossip, except that
// only it knows the hung handlers of its local jobs.
#pragma once

#include "machine/machine.hpp"
#include "swim/membership.hpp"
#include "wire/conditions.hpp"

namespace coterie::engine {

void add_job_conditions(const machine::machine&, const swim::membership&, wall_time now, wire::conditions&);
/// Names the runs that block their jobs although their handlers should have returned. `cluster` may be null.
void add_hung_handlers(const machine::machine* cluster, const machine::machine& local, wall_time now,
                       wire::conditions&);

}  // namespace coterie::engine
