// Repeats one cycle on a new node, and measures its costs. It must not know which growth is acceptable.
#pragma once

#include <cstdint>
#include <filesystem>
#include <string>

#include "cycles/catalog.hpp"
#include "cycles/meters.hpp"
#include "cycles/quiet_node.hpp"
#include "temporary_directory.hpp"

namespace coterie::test {

struct costs {
  work cycle;                      ///< The mean for one cycle, including its flushes and compactions.
  work reading;                    ///< The mean for reading all data after a cycle.
  std::int64_t rows = 0;           ///< The most rows that were stored after a cycle.
  std::int64_t engine_bytes = 0;   ///< The mean of the memory outside the store after a cycle.
  std::int64_t peak_bytes = 0;     ///< The most memory of the running node, including its flushes.
  std::int64_t restart_bytes = 0;  ///< The most memory in a restart that is followed by a flush and a read of all data.
};

class repetition {
 public:
  static constexpr wall_time start{1'790'000'000s};

  /// The node starts with a copy of the directory `data`, if there is one.
  repetition(const cycle&, bool uses_new_names, quiet_node::options, const std::filesystem::path& data = {});

  /// Fills the histories of cycle::warm_up. These cycles do not count for run_until().
  void warm_up();
  /// Runs cycles until their total number is reached.
  void run_until(std::int64_t total);
  /// Measures the next cycles. If the store has ever compacted, the costs rise and fall, so the measurement extends
  /// from one compaction to a later one. It waits for at most `cycles` further cycles at either end.
  costs measure(std::int64_t cycles);

  quiet_node& node() { return node_; }
  const std::filesystem::path& directory() const { return directory_; }

 private:
  std::string next_name();
  void run_cycle();
  bool is_within_period() const { return last_compaction_ != 0 && last_compaction_ != cycles_; }
  std::int64_t restart_bytes();

  const cycle& cycle_;
  const bool uses_new_names_;
  const quiet_node::options options_;
  const temporary_directory directory_;
  const std::int64_t bytes_before_ = heap_bytes(), bytes_outside_store_before_ = heap_bytes_outside_store();
  quiet_node node_;
  cycle_body body_;
  std::int64_t names_ = 0, cycles_ = 0, last_compaction_ = 0;
};

}  // namespace coterie::test
