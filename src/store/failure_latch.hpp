// Whether the disk has failed, and why: what every call of the store looks at first. Private to src/store.
#pragma once

#include <atomic>
#include <mutex>
#include <string>
#include <utility>

#include <rocksdb/status.h>

#include "base/result.hpp"

namespace coterie {

/// In the data directory: what was found damaged in the tables, which are to be looked at before they are used again.
inline constexpr const char* suspect_file = "suspect";

/// Closes once, at the first error of the disk, and stays closed; RocksDB's own threads close it, too. When tables were
/// found damaged the file `suspect` in the directory says so to the next start. Thread-safe.
class failure_latch {
 public:
  /// While this object exists, RocksDB's errors on its thread leave the latch open. The thread must only read.
  struct bypass {
    bypass();
    ~bypass();
    bypass(const bypass&) = delete;
    bypass& operator=(const bypass&) = delete;
  };

  explicit failure_latch(std::string directory) : directory_(std::move(directory)) {}
  void close(const rocksdb::Status&);
  void close(const std::string& reason);
  /// RocksDB is not exception-safe, so a failed allocation ends its use too. This needs no memory.
  void close_for_lack_of_memory() noexcept;
  bool lacked_memory() const { return lacked_memory_.load(std::memory_order_acquire); }
  bool closed() const { return closed_.load(std::memory_order_acquire); }
  /// Something was flushed since it was asked last.
  bool take_flushed() { return flushed_.exchange(false, std::memory_order_acq_rel); }
  void flushed() { flushed_.store(true, std::memory_order_release); }
  /// A deletion leaves the latch open, because the open files may be the last copy of the data.
  void note_deletion() { has_deletion_.store(true, std::memory_order_release); }
  bool has_deletion() const { return has_deletion_.load(std::memory_order_acquire); }
  /// Notes a deletion if the database is no longer in the directory, and returns has_deletion().
  bool look_for_deletion();
  /// The first error, with what to do; only when closed.
  failure why() const;

 private:
  const std::string directory_;
  std::atomic<bool> closed_{false}, flushed_{false}, has_deletion_{false}, lacked_memory_{false};
  mutable std::mutex mutex_;
  std::string reason_;
};

}  // namespace coterie
