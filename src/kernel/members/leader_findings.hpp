// How the leader gossips a *finding*: a condition that only it can detect. Versions up to 0.6.0 read and write a
// finding as one sentence, which its producer gossips too. This file does not know how a finding is detected.
#pragma once

#include <optional>
#include <string>

#include "base/ids.hpp"
#include "base/time.hpp"
#include "swim/membership.hpp"
#include "wire/conditions.hpp"

namespace coterie::engine {

/// Gossips the fields of a finding, or withdraws them. Its subjects must be names of members.
void publish_finding(wire::condition_code, const std::optional<wire::condition>&, swim::membership&, const times& now);

/// Returns the form that older versions read, or an empty string if there is no finding.
std::string sentence_of(const std::optional<wire::condition>&);

/// Returns the leader's finding with this code. `sentence` is used only if the leader has gossiped no fields.
std::optional<wire::condition> finding_of(node_id leader, wire::condition_code, const std::string& sentence,
                                          const swim::membership&);

}  // namespace coterie::engine
