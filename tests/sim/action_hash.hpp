// Hashes the actions of a node by what the outside world would see of them: frames, encoded responses and disk rows.
// Two versions that have the same hash for a seed therefore behave alike, however their types are arranged.
#pragma once

#include <cstdint>

#include "kernel/seam.hpp"

namespace coterie::sim {

std::uint64_t hash_of(const engine::action&);

}  // namespace coterie::sim
