// What nodes say of their own state and of members, as values. On the control socket they are the texts given here.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace coterie::wire {

/// How far a node has come.
enum class node_phase : std::uint8_t {
  unknown,
  forming,
  joining,
  active,
  stopping,
  leaving,
  failed,
  passive,
  activating,
  passivating
};
/// A member, as the node that is asked sees it: by gossip, and by the log.
enum class member_standing : std::uint8_t { unknown, alive, suspect, stopping, unreachable, failed, left };
/// A member in the log; none before the cluster is formed.
enum class member_role : std::uint8_t { none, voter, standby, observer };
/// Whether a member takes work; unknown of one that is away, or has no session.
enum class member_activity : std::uint8_t { unknown, passive, active };
/// What a membership_event reports. coterie/membership.hpp describes the values.
enum class membership_change : std::uint8_t {
  snapshot,
  joined,
  left,
  failed,
  recovered,
  tags_changed,
  updated,
  leader_elected,
  leader_lost
};

template <class State>
inline constexpr std::array<std::string_view, 0> names_of{};
template <>
inline constexpr std::array<std::string_view, 10> names_of<node_phase>{
    "unknown", "forming", "joining", "active", "stopping", "leaving", "failed", "passive", "activating", "passivating"};
template <>
inline constexpr std::array<std::string_view, 7> names_of<member_standing>{
    "unknown", "alive", "suspect", "stopping", "unreachable", "failed", "left"};
template <>
inline constexpr std::array<std::string_view, 4> names_of<member_role>{"", "voter", "standby", "observer"};
template <>
inline constexpr std::array<std::string_view, 3> names_of<member_activity>{"", "passive", "active"};
template <>
inline constexpr std::array<std::string_view, 9> names_of<membership_change>{
    "snapshot", "joined", "left", "failed", "recovered", "tags_changed", "updated", "leader_elected", "leader_lost"};

constexpr std::string_view to_string(node_phase s) { return names_of<node_phase>[static_cast<std::size_t>(s)]; }
constexpr std::string_view to_string(member_standing s) {
  return names_of<member_standing>[static_cast<std::size_t>(s)];
}
constexpr std::string_view to_string(member_role r) { return names_of<member_role>[static_cast<std::size_t>(r)]; }
constexpr std::string_view to_string(member_activity a) {
  return names_of<member_activity>[static_cast<std::size_t>(a)];
}
constexpr std::string_view to_string(membership_change c) {
  return names_of<membership_change>[static_cast<std::size_t>(c)];
}

/// The first state for a text that only newer versions have.
template <class State>
constexpr State parse_state(std::string_view text) {
  const auto& names = names_of<State>;
  const auto it = std::find(names.begin(), names.end(), text);
  return it == names.end() ? State{} : static_cast<State>(it - names.begin());
}

}  // namespace coterie::wire
