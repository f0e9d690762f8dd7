// How clients read: how old an answer may be, and which part of a list they want. Plain data.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include "base/ids.hpp"

namespace coterie::wire {

using milliseconds = std::chrono::milliseconds;

/// Makes a read answer at once from the node's own state, without a quorum (docs/internals/consensus.md 1.8). It fails
/// with errc::unavailable when that state may be older than max_age, or when its age is unknown.
struct staleness {
  std::optional<milliseconds> max_age;  ///< nullopt = however old
};

/// What a stale answer shows: the state after this entry, or a later one. It lacks nothing that was committed longer
/// than `age` before the answer; nullopt: unknown, since the node has heard of no quorum since its start.
struct as_of {
  log_index index;
  std::optional<milliseconds> age;
};

/// A part of a list, in the order of names. Each part is read by itself.
struct page {
  std::string after;
  std::uint32_t max = 0;  ///< 0 = all
};

}  // namespace coterie::wire
