// Estimates of the memory that responses occupy, for the memory budget (docs/services/overload.md). They are not
// encoded sizes.
#pragma once

#include <cstddef>
#include <vector>

#include "wire/request.hpp"

namespace coterie::wire {

/// Each item of a list counts this many bytes in addition to its strings.
inline constexpr std::size_t item_overhead = 128;
/// Requests and responses up to this size need no reservation, so they keep working under overload.
inline constexpr std::size_t small_payload = 32u << 10;
/// A payload exists up to this many times at once: as bytes, as a struct, and in transit between threads.
inline constexpr std::size_t payload_copies = 3;

/// Returns the size of the parts of a response that can be large.
std::size_t response_size(const response&);
std::size_t response_size(const std::vector<machine::journal_entry>&);
std::size_t response_size(const machine::job_params&);

}  // namespace coterie::wire
