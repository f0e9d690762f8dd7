// Which voter should lead (docs/how-to/multi-region.md). These are pure functions of the leader's health table.
// damper.hpp decides when the leadership moves.
#pragma once

#include <optional>
#include <vector>

#include "kernel/leader/health_table.hpp"

namespace coterie::engine {

struct lead_candidate {
  node_id id;
  /// The members' average write latency under this leader. It is empty if the voter reaches no majority.
  std::optional<duration> latency;
  bool is_eligible = false, is_in_lead_zone = false;
};

/// Ranks this leader and the living voters: eligible ones first, then those in the preferred zone, then by latency,
/// except that impaired followers come last within each of these groups.
///
/// A voter is eligible if it `may_lead`, and no other such voter would leave fewer voters cut off. Unless it leads
/// already, it must also report its links, reach a majority, and have no much slower disk than the leader.
std::vector<lead_candidate> rank_leaders(const health_table&);

/// Returns the voters that a leader which must go tries at once, in order. Eligibility only decides that order. A
/// stopping leader takes any voter. One that cannot store new data takes only voters that can.
std::vector<node_id> fallback_leaders(const health_table&, const std::vector<lead_candidate>& ranking,
                                      bool is_stopping);

}  // namespace coterie::engine
