// What the leader tells all members of the votes, by gossip: how many voters may fail, and whom it can't reach. Knows
// no rules of who votes.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "raft/types.hpp"
#include "swim/membership.hpp"

namespace coterie::engine {

struct vote_report {
  std::uint32_t may_fail = 0;
  std::string warning;  ///< for people; empty = none
  friend bool operator==(const vote_report&, const vote_report&) = default;
};

/// So many of the voters that answer can go, and the others are a majority still.
std::uint32_t may_fail(const raft::configuration&, const std::function<bool(node_id)>& answers);

/// Shortened to what gossip takes.
bytes encode(const vote_report&, std::size_t max_bytes);
/// Nullopt: that leader has a released version, or leads since a moment ago.
std::optional<vote_report> told_by(node_id leader, const swim::membership&);

/// Votes are handed on, and the gate's question is known.
bool follows_votes(node_id leader, const swim::membership&);

/// Its key in gossip.
inline constexpr std::string_view votes_key = "votes";

}  // namespace coterie::engine
