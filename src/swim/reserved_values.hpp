// The keys of the values that gossip keeps for each member even if it has no room for others.
#pragma once

#include <string_view>

namespace coterie::swim {

/// The member's conditions, which say that gossip is full.
inline constexpr std::string_view conditions_key = "conditions";

// Unlike a note about a departed member, these two reach every node, including those that never knew that member.
/// It changes when its owner decides to forget a member.
inline constexpr std::string_view forgotten_key = "departed/forgotten";
/// It changes when its owner learns that a forgotten member had later values.
inline constexpr std::string_view missed_key = "departed/missed";

constexpr bool is_reserved(std::string_view key) {
  return key == conditions_key || key == forgotten_key || key == missed_key;
}

}  // namespace coterie::swim
