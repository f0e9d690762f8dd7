// The identity of a request, as the processes and their node compare it.
#pragma once

#include <compare>
#include <cstdint>

namespace coterie::command {

/// Identifies a version and settings, and the process that has requested them.
struct request_id {
  std::uint64_t fingerprint = 0;
  std::uint64_t order = 0;  ///< A process that attached later has a higher one.

  auto operator<=>(const request_id&) const = default;
};

}  // namespace coterie::command
