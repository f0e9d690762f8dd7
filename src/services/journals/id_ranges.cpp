#include "services/journals/id_ranges.hpp"

#include <algorithm>
#include <cstddef>

namespace coterie::machine {
namespace {

constexpr std::size_t max_skipped_ranges = 32;

bool has_own_range(const global_record& g) { return g.last_journal_id >= own_ranges_begin && !g.other_ids.empty(); }

void skip_to(global_record& g, std::uint64_t id) {
  g.other_ids.push_back({g.last_journal_id + 1, id});
  g.last_journal_id = id;
  if (g.other_ids.size() <= max_skipped_ranges) return;
  g.other_ids[1].first = g.other_ids[0].first;  // A reader between these two ranges gets a needless gap.
  g.other_ids.erase(g.other_ids.begin());
}

}  // namespace

std::uint64_t own_range_of(cluster_id id) { return own_ranges_begin + id.lo % (own_ranges_end - own_ranges_begin); }

std::uint64_t history_start(const global_record& g) { return has_own_range(g) ? g.other_ids.back().last : 0; }

// Only begin_own_range() skips from below the own ranges into them.
bool begins_with_restore(const global_record& g) {
  return has_own_range(g) && (g.other_ids.back().first > own_ranges_begin || g.other_ids.back().last >= own_ranges_end);
}

bool is_skipped(std::uint64_t id, const global_record& g) {
  return std::ranges::any_of(g.other_ids, [&](const auto& x) { return x.first <= id && id <= x.last; });
}

void begin_own_range(global_record& g, std::uint64_t start) {
  if (g.last_journal_id < own_ranges_begin) skip_to(g, start);
}

// The old cluster may have begun its own range after this state.
void skip_lost_ids(global_record& g, std::uint64_t count) {
  skip_to(g, g.last_journal_id + count + (has_own_range(g) ? 0 : own_ranges_end));
}

}  // namespace coterie::machine
