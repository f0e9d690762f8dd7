// Which keys the members have, by the names that they tell each other in gossip. Knows no key.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/ids.hpp"
#include "base/time.hpp"
#include "swim/membership.hpp"
#include "wire/conditions.hpp"

namespace coterie::engine {

/// This node's, the one that it encrypts with first.
void tell_keys(swim::membership&, const std::vector<std::string>& names, const times& now);
/// The names of a member's keys, separated by blanks; empty = none.
std::string keys_of(const swim::membership&, node_id);
/// Adds a condition for each of the first few live members that lack a key which others encrypt with.
void add_missing_keys(const swim::membership&, wire::conditions&);

}  // namespace coterie::engine
