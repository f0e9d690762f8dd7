// Which members should be voters and standbys (docs/internals/consensus.md 1.4). This is a pure function of the
// leader's health table.
#pragma once

#include <optional>
#include <vector>

#include "kernel/leader/fitness.hpp"
#include "kernel/options.hpp"

namespace coterie::engine {

/// What the executor adds to the table for a choice of voters.
struct vote_plans {
  node_id best_leader{};   ///< Distances are measured from this voter.
  bool may_spread = true;  ///< No vote has moved recently, so one may move merely to balance the zones.
  // These apply only while the leader is the only voter.
  bool offers_vote = false;           ///< It is stopping, and any standby may take its vote.
  std::vector<node_id> successors{};  ///< It keeps running, but one of these should take its vote.
  probe readiness{};                  ///< A standby must have passed this probe to take the vote.
};

/// Failures and stops never reduce the voters below this number.
inline constexpr std::size_t fewest_voters = 3;

/// Returns the next configuration, or nothing if the current one, which must be committed and not joint, is right.
///
/// These rules say how many votes change hands, and between which candidates. vote_order.hpp then chooses among those.
/// Removed members lose their roles first. Only a standby that `may_vote` and `can_carry_log` gets a vote. It must also
/// be stable, unless a voter is stopping or it is a successor. The first rule that applies decides:
///
/// 1. Surplus voters become standbys, if there are more than `wanted_voters` allows for the electable members. With
///    fewer than three zones, a preferred zone of two or more members also limits them, so that it can be a majority.
/// 2. The only voter passes its vote to a successor.
/// 3. Standbys replace voters that are stopping, dead, non-voters or far behind, in that order: one voter, or as many
///    as it takes for a majority that keeps running. The leader replaces itself only if it is a non-voter or offers its
///    vote. If that gives no such majority, although three voters keep running, two are demoted as well.
/// 4. The voters grow to a higher odd number, up to the number of living members.
/// 5. Two voters are demoted, of which one or both are lost, or one is demoted to make their number odd.
/// 6. One vote moves from a follower if that lowers `misplaced_votes`, so votes cannot move in a cycle.
///
/// Each change leaves a living majority among both the old and the new voters. The standbys are chosen last.
std::optional<raft::configuration> choose_voters(const health_table&, const vote_plans&, const voter_rules&);

/// A standby that cannot carry the log keeps up briefly after each reconnect, and would soon lose its vote again. If
/// this node cannot either, all members may be affected, and voters must still be replaced, so this returns false.
bool lacks_links_for_vote(const health_table&, node_id standby);

/// If the only voter's machine is passive, returns the members on active machines that want its vote.
std::vector<node_id> active_partners(const health_table&);

/// Returns an odd number, because an even number of voters tolerates no more failures than one voter fewer.
std::size_t wanted_voters(std::size_t members, const voter_rules&);

}  // namespace coterie::engine
