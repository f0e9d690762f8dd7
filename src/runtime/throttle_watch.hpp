// Decides from periodic samples of the CPU quotas whether the process is throttled for long enough to warn of it. It
// reads no files and no clock.
#pragma once

#include <vector>

#include "runtime/cgroup.hpp"
#include "wire/conditions.hpp"

namespace coterie::runtime {

class throttle_watch {
 public:
  /// The warning appears after this many consecutive intervals with heavy throttling, and disappears after this many
  /// without it.
  static constexpr int intervals_to_warn = 3, intervals_to_clear = 12;

  void add_sample(std::vector<cgroup::cpu_quota>);
  /// Returns at most one condition.
  const wire::conditions& warning() const { return warning_; }

 private:
  std::vector<cgroup::cpu_quota> previous_;
  int heavy_ = 0, light_ = 0;  // consecutive intervals
  wire::conditions warning_;
};

}  // namespace coterie::runtime
