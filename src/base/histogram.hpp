// A histogram of durations with fixed buckets. It reads no clock, never allocates, and is not thread-safe.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include "base/time.hpp"

namespace coterie {

class histogram {
 public:
  /// The inclusive upper bounds of the buckets. One more bucket holds all longer durations.
  static constexpr std::array<duration, 20> bounds{250us, 500us, 1ms,    2500us, 5ms, 10ms, 25ms, 50ms, 100ms, 250ms,
                                                   500ms, 1s,    2500ms, 5s,     10s, 30s,  1min, 5min, 15min, 1h};
  using bucket_counts = std::array<std::uint64_t, bounds.size() + 1>;

  /// A negative duration counts as zero. The comparison uses floating point, so that no duration overflows.
  void observe(std::chrono::duration<double, std::nano> d) {
    std::size_t bucket = 0;
    while (bucket < bounds.size() && d > bounds[bucket]) ++bucket;
    ++counts_[bucket];
    sum_ns_ += std::max(d.count(), 0.0);
  }

  /// The counts are not cumulative.
  const bucket_counts& counts() const { return counts_; }
  double sum_seconds() const { return sum_ns_ / 1e9; }
  bool empty() const { return counts_ == bucket_counts{}; }

 private:
  bucket_counts counts_{};
  double sum_ns_ = 0;
};

}  // namespace coterie
