// Which voter should lead (docs/how-to/multi-region.md). These are pure functions of the leader's health table.
// damper.hpp decides when the leadership moves.
#pragma once

#include <cstdint>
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

/// Returns false if faults that stop the log, in either direction, leave the member too few living voters to form a
/// majority with. Heartbeats and votes may still pass, so Raft does not notice this. A standby is judged like a voter.
bool can_carry_log(const health_table&, node_id member);

/// Ranks this leader and the living voters: eligible ones first, then those in the preferred zone, then by latency,
/// except that impaired followers come last within each of these groups.
///
/// A voter is eligible if it `may_lead` and `can_carry_log`, and no other such voter would leave fewer voters cut off.
/// Unless it leads already, it must also report its links, reach a majority, and have no much slower disk than the
/// leader.
std::vector<lead_candidate> rank_leaders(const health_table&);

/// What keeps a voter from doing a leader's work. A leader that cannot store new data refuses it, whereas one that
/// cannot carry the log stalls at large writes, which costs healthy members their sessions.
enum class handicap : std::uint8_t { none, disk, links, links_and_disk };
handicap handicap_of(const health_table&, node_id voter);

/// Returns the voters that a leader which must go tries, in order. Eligibility only decides that order. A stopping
/// leader takes any voter. Any other leader takes only living voters that lack one of its handicaps and add none.
std::vector<node_id> fallback_leaders(const health_table&, const std::vector<lead_candidate>& ranking,
                                      bool is_stopping);

}  // namespace coterie::engine
