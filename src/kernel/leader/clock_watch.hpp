// Whose wall clock is wrong, as a leader sees it by its voters and standbys (docs/internals/consensus.md 1.11). Knows
// nothing of names, or of who is told.
#pragma once

#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "raft/core.hpp"
#include "wire/conditions.hpp"

namespace coterie::engine {

struct wrong_clock {
  node_id id;
  std::chrono::milliseconds ahead{0};  ///< negative: behind
};

struct clock_report {
  std::vector<wrong_clock> wrong;  ///< surely more than half a second off, sorted by id
  /// The voters' clocks differ by so much, and no majority has the same time; zero = one has.
  std::chrono::milliseconds undecided{0};

  bool names(node_id id) const { return std::ranges::find(wrong, id, &wrong_clock::id) != wrong.end(); }
  /// Returns nullopt if all clocks are right.
  std::optional<wire::condition> condition(const std::function<std::string(node_id)>& name_of) const;
};

/// The leader compares the clocks. The report is empty before it has heard a majority's clocks, and with followers
/// that do not tell theirs.
clock_report look_at_clocks(const raft::core&, const times& now, double rate_error);

}  // namespace coterie::engine
