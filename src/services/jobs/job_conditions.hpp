// The health conditions of jobs. Every node finds the same ones in its own copy of the state and in gossip.
#pragma once

#include "machine/machine.hpp"
#include "swim/membership.hpp"
#include "wire/conditions.hpp"

namespace coterie::engine {

void add_job_conditions(const machine::machine&, const swim::membership&, wall_time now, wire::conditions&);

}  // namespace coterie::engine
