// Whether a voter that is stopping has a reason to wait for another member to take its place. These are pure functions
// of its own health table. The node may be a follower, so they use only the fields from gossip and the replicated
// state.
#pragma once

#include "kernel/leader/health_table.hpp"

namespace coterie::engine {

/// Returns true if another voter keeps running, and can therefore take the leadership.
bool has_staying_voter(const health_table&);

/// Returns true if the leader can still move votes to members that keep running. If the staying voters are a majority,
/// that takes one candidate with a session. Otherwise, those voters and candidates together must be a majority, or
/// `fewest_voters`.
bool votes_can_move(const health_table&);

/// Returns true if a candidate may yet become ready to take the only vote, for example once it has opened its session.
bool may_find_successor(const health_table&);

}  // namespace coterie::engine
