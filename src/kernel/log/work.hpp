// Converts bytes and records into the units of machine::command_cost::work
// (docs/internals/decisions/0030-turns-do-bounded-work.md). They only schedule work on one node, and never affect the
// replicated state.
#pragma once

#include <cstddef>

namespace coterie::engine {

/// An overloaded leader defers writes with more work than this.
inline constexpr std::size_t small_work = 16;

/// This many payload bytes, or saved records, count as one unit of work.
inline constexpr std::size_t bytes_per_work = 4'096, records_per_work = 5;

}  // namespace coterie::engine
