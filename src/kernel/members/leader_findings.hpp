// How the leader gossips a *finding*: a condition that only it can detect. This file does not know how a finding is
// detected.
#pragma once

#include <optional>

#include "base/ids.hpp"
#include "base/time.hpp"
#include "swim/membership.hpp"
#include "wire/conditions.hpp"

namespace coterie::engine {

/// Gossips the fields of a finding, or withdraws them. Its subjects must be names of members.
void publish_finding(wire::condition_code, const std::optional<wire::condition>&, swim::membership&, const times& now);

/// Returns the leader's finding with this code.
std::optional<wire::condition> finding_of(node_id leader, wire::condition_code, const swim::membership&);

}  // namespace coterie::engine
