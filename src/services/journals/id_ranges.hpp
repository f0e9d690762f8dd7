// Divides the space of journal ids among clusters, so that one integer says to which history a position belongs
// (docs/internals/decisions/0038-a-position-names-its-history.md). These are pure functions of the global record.
//
//   below 2^50     Every cluster counts from 1, so these ids say nothing about their cluster.
//   2^50 to 2^52   A cluster that feeds an index continues at a point that follows from its cluster id.
//   from 2^52 on   A cluster continues here if it was restored from a state that had no range of its own yet.
#pragma once

#include <cstdint>

#include "base/ids.hpp"
#include "machine/types.hpp"

namespace coterie::machine {

inline constexpr std::uint64_t own_ranges_begin = 1ull << 50, own_ranges_end = 1ull << 52;

/// Returns the id after which this cluster continues once it feeds an index.
std::uint64_t own_range_of(cluster_id);
/// Returns the position at which the cluster's own range begins, or 0 if it has none. No entry has this id.
std::uint64_t history_start(const global_record&);
/// Returns true if the cluster's own range began with a restore or a recovery.
bool begins_with_restore(const global_record&);
/// Returns true if this cluster has skipped the id, so that only another cluster can have issued it.
bool is_skipped(std::uint64_t id, const global_record&);

/// Continues after `start`, unless the cluster already has its own range.
void begin_own_range(global_record&, std::uint64_t start);
/// Skips every id that the old cluster can have issued, given that it has issued at most `count` since this state.
void skip_lost_ids(global_record&, std::uint64_t count);

}  // namespace coterie::machine
