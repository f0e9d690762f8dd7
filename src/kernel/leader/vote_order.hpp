// Which of two members should rather vote. Every promotion, demotion and move of a vote uses this one comparison, and
// voters.hpp only decides when they happen.
//
// Each struct below is compared field by field. The first field that differs decides, and the lower value, or `false`,
// is the better one.
#pragma once

#include <compare>
#include <cstddef>
#include <vector>

#include "kernel/leader/voters.hpp"

namespace coterie::engine {

using node_ids = std::vector<node_id>;

/// How far a set of voters is from the goals of the placement. Voters that are down count like the others.
struct misplaced_votes {
  /// The preferred zone needs one vote, or the majority if there are fewer than three zones, but no more votes than it
  /// has members. The votes of its passive members do not count.
  std::size_t missing_in_lead_zone = 0;
  /// With three zones or more, each zone may have a minority of the votes. These are the votes beyond that.
  std::size_t in_crowded_zones = 0;
  /// Passive members may also have a minority. These are their votes beyond that.
  std::size_t passive = 0;
  friend auto operator<=>(const misplaced_votes&, const misplaced_votes&) = default;
};

/// Orders the members that would place the votes equally well. These fields never cause a vote to move.
struct member_rank {
  bool is_impaired;
  bool is_new;       ///< It has not been alive for `stable_after`, which is 10 s.
  bool is_inactive;  ///< It is passive, or has no session.
  std::ptrdiff_t others_in_zone;
  duration::rep distance;  ///< from the best leader, in steps of 4 ms; it is 0 unless all members have a zone
  duration alive_since;    ///< relative to now, so that the older member comes first
  node_id id;
  friend auto operator<=>(const member_rank&, const member_rank&) = default;
};

/// A member's claim to one vote, given the members that have the other votes.
struct vote_rank {
  // These five only separate voters, because they are equal for all standbys that may get a vote.
  bool declines;
  bool is_down;
  bool is_follower;  ///< The leader keeps its vote.
  bool is_stopping;
  bool is_behind;  ///< It is not caught up, or its disk is failing.

  misplaced_votes misplaced;  ///< if this member has the vote
  member_rank member;
  friend auto operator<=>(const vote_rank&, const vote_rank&) = default;
};

class vote_order {
 public:
  /// The arguments must outlive this object.
  vote_order(const health_table&, const vote_plans&, const voter_rules&);

  vote_rank rank(node_id, const node_ids& other_voters) const;
  member_rank rank_member(node_id, std::ptrdiff_t others_in_zone) const;
  misplaced_votes misplaced(const node_ids& voters) const;

  /// Returns `kept` and that number of the candidates. No candidate that is left out has a better rank than one that is
  /// chosen, given all the other members of the result.
  node_ids elect(node_ids kept, node_ids candidates, std::size_t number) const;

  /// It is a non-voter, or the only voter offers its vote.
  bool declines(node_id) const;
  /// A member without a vote counts as dead at once if the leader cannot reach its address, or its disk is failing.
  bool is_useless(node_id) const;
  /// Gossip or the leader hears from it. Either is enough, because gossip needs UDP and Raft needs TCP.
  bool is_up(node_id) const;
  bool is_stable(node_id id) const { return table_[id].alive_for >= rules_.stable_after; }
  bool is_in_lead_zone(node_id id) const { return !table_.lead_zone.empty() && table_[id].zone == table_.lead_zone; }

  /// Returns the registered members, except non-voters, whether they are up or not. Only their zones count.
  const node_ids& electable() const { return electable_; }
  std::size_t members_in_lead_zone() const { return in_lead_zone_; }
  bool has_three_zones() const { return has_three_zones_; }

 private:
  duration::rep distance(node_id) const;

  const health_table& table_;
  const vote_plans& plans_;
  const voter_rules& rules_;
  node_ids electable_;
  std::size_t in_lead_zone_ = 0;
  bool are_all_zoned_ = false, has_three_zones_ = false;
};

}  // namespace coterie::engine
