// What a leader knows of the voters' wall clocks (docs/internals/consensus.md 1.11). Answers tell the time (Cristian
// 1989): a voter read its clock between the question and the answer, so half a round trip bounds the error. Offsets are
// from this node's boot clock, which no step of a wall clock changes. Knows nothing of what the time is for.
#pragma once

#include <algorithm>
#include <cstdint>
#include <limits>
#include <optional>

#include "base/time.hpp"
#include "raft/quorum.hpp"

namespace coterie::raft {

/// Another node's wall clock: it showed the boot clock's time plus `offset`, give or take `error`.
struct clock_reading {
  duration offset{}, error{};
  boot_instant at;

  /// The answer `said`, which is rounded down, to what was asked at that time and came back at `now`.
  static clock_reading of(wall_time said, boot_instant asked, boot_instant now) {
    constexpr auto first = wall_time(), last = wall_time(std::chrono::sys_days(std::chrono::year(2200) / 1 / 1));
    const duration half = (now - asked) / 2, rounding = 500us;
    said = std::clamp(said, first, last);  // so that no difference overflows
    return {said.time_since_epoch() + rounding - (asked + half).time_since_epoch(), half + rounding, now};
  }
  duration error_at(boot_instant now, double rate_error) const { return error + scaled(now - at, rate_error); }
  /// Takes the newer reading if it is more exact, or if it contradicts this one: then the clock was set.
  void improve(const clock_reading& newer, double rate_error) {
    const auto mine = error_at(newer.at, rate_error);
    const auto apart = std::chrono::abs(newer.offset - offset);
    if (newer.error <= mine || apart > mine + newer.error) *this = newer;
  }
};

/// Bounds of the median of the voters' clocks, whatever the clocks show that were not read.
struct clock_bounds {
  wall_time low;     ///< a majority has reached it
  wall_time high;    ///< a majority has not passed it
  bool all = false;  ///< every voter was heard: `low` is the median, of an even number the earlier one of the middle
};

/// `reading_of` gives a voter's reading, or nullopt if there is none. Nullopt when a majority has none.
template <class F>
std::optional<clock_bounds> bounds_of(const configuration& conf, boot_instant now, F&& reading_of) {
  using count = std::int64_t;  // milliseconds
  constexpr count unknown = std::numeric_limits<count>::min();
  if (conf.voters.empty()) return std::nullopt;
  const auto reached = [&](duration since_boot) {
    return std::chrono::floor<std::chrono::milliseconds>(now.time_since_epoch() + since_boot).count();
  };
  bool all = true;
  const auto low = quorum_value(conf, [&](node_id id) {
    const std::optional<clock_reading> r = reading_of(id);
    all = all && r;
    return r ? reached(r->offset - r->error) : unknown;
  });
  const auto high = quorum_value(conf, [&](node_id id) {
    const std::optional<clock_reading> r = reading_of(id);
    return r ? -reached(r->offset + r->error) : unknown;
  });
  if (low == unknown || high == unknown) return std::nullopt;
  const auto at = [](count ms) { return wall_time(std::chrono::milliseconds(ms)); };
  return clock_bounds{at(low), std::max(at(low), at(-high)), all};
}

}  // namespace coterie::raft
