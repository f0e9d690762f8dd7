// What the leader tells all members of the votes, by gossip: how many voters may fail, and whom it can't reach. Knows
// no rules of who votes.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "raft/types.hpp"
#include "swim/membership.hpp"

namespace coterie::engine {

struct vote_report {
  std::uint32_t may_fail = 0;
  std::string warning;  ///< The sentence of `address_unreachable`, if any, for versions up to 0.6.0.
  friend bool operator==(const vote_report&, const vote_report&) = default;
};

using voter_pairs = std::set<std::pair<node_id, node_id>>;

/// Returns how many of the responding voters can fail, so that the others are still a majority whose members all reach
/// each other. The voters of a pair in `broken` do not.
std::uint32_t may_fail(const raft::configuration&, const std::function<bool(node_id)>& answers,
                       const voter_pairs& broken = {});

/// Shortened to what gossip takes.
bytes encode(const vote_report&, std::size_t max_bytes);
/// Nullopt: that leader has a released version, or leads since a moment ago.
std::optional<vote_report> told_by(node_id leader, const swim::membership&);

/// Votes are handed on, and the gate's question is known.
bool follows_votes(node_id leader, const swim::membership&);

/// Its key in gossip.
inline constexpr std::string_view votes_key = "votes";

}  // namespace coterie::engine
