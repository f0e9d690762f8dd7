// Warns before the replicated state reaches a limit at which the cluster refuses commands. Every node finds the same
// warnings in its own copy of the state. Queues warn of their own limits (services/queues/queue_rows.hpp).
#pragma once

#include <string>
#include <vector>

#include "machine/machine.hpp"

namespace coterie::engine {

/// Appends a warning, with the limit and the remedy, for each quota of which more than 80% is used.
void add_quota_warnings(const machine::machine&, std::vector<std::string>& warnings);

}  // namespace coterie::engine
