// The members of a cluster, and the events that node::watch_members() reports. See docs/services/membership.md.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "coterie/common.hpp"

namespace coterie {

/// The state of a member, as seen from this node.
enum class member_state : std::uint8_t {
  unknown,      ///< The state is none of the others.
  alive,        ///< The member responds.
  suspect,      ///< The member has missed probes. It becomes alive again or unreachable.
  stopping,     ///< The member has announced a graceful shutdown. It remains a member.
  unreachable,  ///< The member has crashed, has stopped or is partitioned from this node.
  failed,       ///< The cluster has agreed, through the replicated log, that the member is down.
  left,         ///< The member has left the cluster or was removed from it.
};

/// Returns the name of the enumerator.
template <class = void>
constexpr const char* to_string(member_state value) noexcept {
  return detail::enumerator_name(value, {"unknown", "alive", "suspect", "stopping", "unreachable", "failed", "left"});
}

/// The role of a member in consensus.
enum class member_role : std::uint8_t {
  none,      ///< This node has no replicated log, because it is gossip-only or has not joined a cluster yet.
  voter,     ///< The member votes, and can become the leader.
  standby,   ///< The member is kept ready to replace a voter.
  observer,  ///< The member only receives the replicated log.
};

/// Returns the name of the enumerator.
template <class = void>
constexpr const char* to_string(member_role value) noexcept {
  return detail::enumerator_name(value, {"none", "voter", "standby", "observer"});
}

/// A cluster member, as seen from this node.
struct member {
  std::string name;
  /// The node id, as 32 hexadecimal digits. It is stored in the node's data directory and survives restarts.
  std::string id;
  std::string address;  ///< The member's address, as HOST:PORT.
  // Only typed_state() and typed_role() read these two. They are public so that the struct remains an aggregate.
  member_state state_ = member_state::unknown;
  member_role role_ = member_role::none;
  std::string version;
  wall_time since;               ///< When the member entered its current state.
  std::optional<double> rtt_ms;  ///< The round-trip time to the member in milliseconds, if known.
  std::map<std::string, std::string> tags;
  bool leader = false, self = false;
  bool passive = false;  ///< True if the member is passive: it acquires no locks and runs no jobs or queue handlers.

  /// Returns the member's state.
  member_state typed_state() const noexcept { return state_; }
  /// Returns the member's role in consensus.
  member_role typed_role() const noexcept { return role_; }
};

/// The type of a member_event. Later versions may add kinds; treat an unknown one like `updated`.
enum class member_event_kind : std::uint8_t {
  snapshot,        ///< member_event::members replaces everything that earlier events have reported.
  joined,          ///< The member is new to this node. Check its state, because it may already be down.
  left,            ///< The member has left or was removed. It is not in later snapshots.
  failed,          ///< The member has become unreachable or failed.
  recovered,       ///< The member is no longer unreachable or failed.
  tags_changed,    ///< The member has different tags.
  updated,         ///< The member's name, address, version, role or `passive` has changed, or its state in another way.
  leader_elected,  ///< The member has become the Raft leader.
  leader_lost,     ///< The member is no longer the Raft leader. There is no leader until the next leader_elected.
};

/// Returns the name of the enumerator.
[[gnu::visibility("default")]] const char* to_string(member_event_kind) noexcept;

/// A snapshot of the membership, or a change of one member.
struct member_event {
  member_event_kind kind = member_event_kind::snapshot;
  coterie::member member{};                ///< The member after the change. It is empty in a snapshot.
  std::vector<coterie::member> members{};  ///< In a snapshot, all members that have not left, sorted by name.
};

}  // namespace coterie
