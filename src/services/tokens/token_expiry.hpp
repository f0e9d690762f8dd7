// Announces the expiry of API tokens. Every node finds the same announcements in its own copy of the state.
#pragma once

#include <vector>

#include "machine/machine.hpp"
#include "services/tokens/protocol.hpp"
#include "wire/conditions.hpp"

namespace coterie::engine {

/// Adds notices for the tokens that expire soon, and for those that expired recently.
void add_token_conditions(const machine::machine&, wall_time now, wire::conditions&);

/// Returns the tokens that have an expiry, except for those whose notice has ended.
std::vector<wire::token_expiry> token_expiries(const machine::machine&, wall_time now);

}  // namespace coterie::engine
