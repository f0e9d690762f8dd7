// Measures how close the process is to its memory limit, and decides when to warn of it. It reads no clock.
#pragma once

#include <cstdint>
#include <filesystem>

#include "runtime/cgroup.hpp"
#include "wire/conditions.hpp"

namespace coterie::runtime {

/// Returns the lowest memory limit in bytes, and the usage that counts towards it. For a cgroup's limit, that is the
/// usage of the whole group. For the machine's memory, it is that of this process. The page cache does not count,
/// because the kernel reclaims it. `system` is the directory that contains proc and sys. The limit is 0 if unknown.
cgroup::quota sample_memory(const std::filesystem::path& system = "/");

class memory_watch {
 public:
  static constexpr std::uint64_t percent_to_warn = 85, percent_to_clear = 80;

  void add_sample(const cgroup::quota&);
  /// Returns at most one condition.
  const wire::conditions& warning() const { return warning_; }

 private:
  wire::conditions warning_;
};

}  // namespace coterie::runtime
