// Measures what a store writes, and the most space that its files take. It must not depend on the engine.
#pragma once

#include <cstdint>
#include <filesystem>

namespace coterie::test {

/// Measures from its construction on. At most one may exist, and only while the store is between two calls may it be
/// constructed, read or destroyed.
class disk_meter {
 public:
  explicit disk_meter(std::filesystem::path directory);
  ~disk_meter();
  disk_meter(const disk_meter&) = delete;
  disk_meter& operator=(const disk_meter&) = delete;

  /// Returns the bytes that the whole process has written.
  std::int64_t written() const;
  /// Returns the most bytes by which the directory has exceeded its first size.
  std::int64_t peak_growth();

  /// Notes the directory's size. Each deletion of a file calls this first, so that no peak is missed.
  void sample();

 private:
  const std::filesystem::path directory_;
  const std::int64_t written_before_, size_before_;
  std::int64_t peak_size_ = 0;
};

}  // namespace coterie::test
