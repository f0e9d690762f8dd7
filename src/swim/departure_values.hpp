// The keys of two values by which a living member tells of members that it has forgotten. Unlike a note about a
// departed member, such a value is certain to reach every node, including those that never knew that member.
#pragma once

#include <string_view>

namespace coterie::swim {

/// It changes when its owner decides to forget a member.
inline constexpr std::string_view forgotten_key = "departed/forgotten";
/// It changes when its owner learns that a forgotten member had later values.
inline constexpr std::string_view missed_key = "departed/missed";

}  // namespace coterie::swim
