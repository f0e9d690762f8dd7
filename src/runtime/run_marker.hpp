// The file `.running` in the data directory, which a node leaves behind only if its process or machine ends abruptly.
// It serves only the log, so errors are ignored.
#pragma once

#include <filesystem>

#include "base/ids.hpp"
#include "store/directory.hpp"

namespace coterie::runtime {

/// The caller must have locked the data directory.
class run_marker {
 public:
  run_marker(const std::filesystem::path& data_directory, node_id, boot_epoch);
  ~run_marker();
  run_marker(const run_marker&) = delete;

  /// Returns whether the previous start left its marker behind.
  bool follows_crash() const { return follows_crash_; }

 private:
  file_descriptor directory_;
  bool follows_crash_ = false;
};

}  // namespace coterie::runtime
