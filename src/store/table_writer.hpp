// Brings batches into RocksDB's memory tables, in order. A row takes microseconds there, so long batches go in on a
// thread of their own while the log goes on. Private to src/store.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>

#include <rocksdb/write_batch.h>

#include "threads/worker_thread.hpp"

namespace coterie {

/// Used by one thread at a time. What has not gone in at its end is dropped, as the memory tables are.
class table_writer {
 public:
  struct limits {
    std::size_t short_rows = 128, short_bytes = 512 << 10;  ///< less than both is not worth waking a thread
    std::size_t waiting_bytes = 8 << 20;                    ///< with more, write() waits
  };
  /// `insert` is called for one batch at a time, and deals with its errors.
  table_writer(std::function<void(rocksdb::WriteBatch&)> insert, limits l) : insert_(std::move(insert)), max_(l) {}

  /// Leaves the batch empty.
  void write(rocksdb::WriteBatch&);
  /// Returns when the tables have all that was written.
  void drain();

 private:
  const std::function<void(rocksdb::WriteBatch&)> insert_;
  const limits max_;
  std::optional<runtime::worker_thread<rocksdb::WriteBatch>> worker_;  // started by the first long batch
};

}  // namespace coterie
