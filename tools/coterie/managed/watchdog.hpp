// Decides when a managed node is frozen. It counts only the time during which this process was itself running, so a
// paused container or a suspended machine is no freeze. A node that is still recovering has no heartbeat to miss.
#pragma once

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "managed/claims.hpp"

namespace coterie::command {

class watchdog {
 public:
  static constexpr std::chrono::seconds timeout{30};

  /// Returns true once for each timeout without a heartbeat. It must be called frequently.
  bool is_frozen(const std::optional<claims::running_node>& node, std::chrono::steady_clock::time_point now) {
    const auto elapsed = std::min<std::chrono::steady_clock::duration>(now - std::exchange(checked_, now), max_step);
    const auto before = std::exchange(heartbeat_, node ? node->heartbeat : claims::found{});
    const bool is_silent = node && before.value == heartbeat_.value && before.process == heartbeat_.process;
    silence_ = is_silent && silence_ < timeout ? silence_ + elapsed : std::chrono::seconds(0);
    return silence_ >= timeout;
  }

 private:
  /// A request to a frozen node blocks this process for about this long.
  static constexpr std::chrono::seconds max_step{3};

  claims::found heartbeat_;
  std::chrono::steady_clock::time_point checked_;
  std::chrono::steady_clock::duration silence_{};
};

}  // namespace coterie::command
