// Which members vote (docs/internals/consensus.md 1.4): a pure function of what the leader knows of them.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/ids.hpp"
#include "base/time.hpp"
#include "kernel/options.hpp"
#include "raft/types.hpp"

namespace coterie::engine {

/// One member of the registry, as the leader sees it.
struct voter_candidate {
  node_id id;
  std::string zone;        ///< its tag `zone`; empty = none
  bool living = false;     ///< by gossip, or it answers the leader
  duration alive_for{};    ///< by gossip, without a break
  duration silent_for{};   ///< since its last direct message; zero of the leader itself
  bool caught_up = false;  ///< It responds, has nearly the whole log, and its disk works.
  bool follows = false;    ///< has an open session: it applies the log, and its first state is not on its way any more
  bool stopping = false;   ///< it ends in order, or has
  duration behind_for{};   ///< since it was caught up last
  bool active = true;      ///< takes work
  bool reached = true;     ///< the leader got an answer at its address
  duration distance{};     ///< from the voter that leads best
  bool lead_zone = false;  ///< an operator wants its zone to lead
  bool non_voter = false;  ///< it has declared that it must not vote
  bool offers_vote = false;   ///< It leads as the only voter, and wants another member to take its vote.
  bool is_successor = false;  ///< The only voter leads, and wants this member to take its vote.
};

/// Failures and stops never reduce the voters below this number.
inline constexpr std::size_t fewest_voters = 3;

/// The configuration that should follow `now`, or nullopt when that is as it should be. Those that are gone from the
/// registry go; of the others a few are standbys, the learners: those that are, unless they are dead or crowd a zone,
/// then who is alive, stable and follows, from the zone with the fewest. Everybody else is no part of it: an observer.
///
/// Only a standby gets a vote, and a non-voter never becomes a standby. The first rule that applies decides:
///
/// 1. Standbys replace voters that are stopping, dead, non-voters or far behind. The leader replaces itself only if it
///    is a non-voter, offers its vote or has a successor.
/// 2. The voters grow by two, up to the largest odd number of living members.
/// 3. Two voters go, of which one or both are dead.
/// 4. One vote moves if that strictly improves the placement: toward the preferred zone, away from a crowded zone (only
///    with `may_spread`), or away from a passive majority.
///
/// Distance decides between equals if all have a zone, and never takes a vote away. Each step is one joint change that
/// leaves a living majority in the old and in the new voters. `now` is committed and not joint; `members` are those of
/// the registry, each once.
std::optional<raft::configuration> choose_voters(const raft::configuration& now, node_id self,
                                                 const std::vector<voter_candidate>& members, bool may_spread,
                                                 const voter_rules&);

/// Odd, for an even number of voters survives no more failures than one less; of two nodes one.
std::size_t wanted_voters(std::size_t members, const voter_rules&);

}  // namespace coterie::engine
