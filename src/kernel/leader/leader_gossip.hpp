// The gossip keys with which the leader explains itself to every node's status, and with which the nodes of a pair
// agree on their only vote.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kernel/kernel.hpp"
#include "kernel/leader/damper.hpp"
#include "kernel/leader/tolerance.hpp"

namespace coterie::engine {

void publish_reason(const health_table&, const std::vector<lead_candidate>& ranking, const lead_damper::verdict&,
                    bool is_held, kernel&);
/// Returns the predicate of a sentence about the voter that takes over for this motive.
std::string_view advantage_of_successor(motive);
/// Publishes the spare voters and an unreachable address, and returns true if the number has changed. With
/// `only_if_fewer`, it does so only if the number has fallen.
bool publish_votes(const health_table&, bool only_if_fewer, kernel&);

/// These return nothing if that leader has not published it yet.
std::string reason_of(node_id leader, const swim::membership&);
std::optional<std::uint32_t> spare_voters_reported_by(node_id leader, const swim::membership&);

/// A member with transfer-vote-on-stop gossips one of the last two.
enum class vote_transfer : std::uint8_t { off, wants_vote, has_announced_stop };
void publish_vote_transfer(vote_transfer, kernel&);
vote_transfer vote_transfer_of(node_id, const swim::membership&);
/// Returns true if there is only one vote, and an operator can move it.
bool has_movable_vote(const raft::configuration&, const swim::membership&);

}  // namespace coterie::engine
