// The files of the database, between RocksDB and the disk. RocksDB reads only what it wrote: at the first difference
// the latch closes, whatever RocksDB makes of the error, and nothing more is written. Knows what kinds of files there
// are; nothing of what is in them. docs/internals/storage.md, Damaged tables. Private to src/store.
#pragma once

#include <atomic>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <rocksdb/file_system.h>
#include <rocksdb/version.h>

#include "store/durable_mark.hpp"
#include "store/failure_latch.hpp"
#include "store/page_sums.hpp"

namespace coterie {

/// Thread-safe. Once the latch is closed no file is written, renamed or deleted. For example, when a manifest can't be
/// synced, RocksDB deletes the tables that it was to name, though the manifest may name them on the disk.
class checked_files final : public rocksdb::FileSystemWrapper {
 public:
  /// `suspect`: tables are read as they are until examined().
  checked_files(std::filesystem::path directory, std::shared_ptr<failure_latch>, bool suspect);
  const char* Name() const override { return "checked_files"; }

  /// Before the database is opened: whether `CURRENT` and the manifest are those that it wrote last.
  rocksdb::Status check_manifest();
  /// Compares a whole table with what was written. A damaged one may be read as it is from then on, since nobody relies
  /// on it.
  rocksdb::Status examine(const std::string& table);
  void examined() { suspect_ = false; }

  rocksdb::IOStatus NewRandomAccessFile(const std::string&, const rocksdb::FileOptions&,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>*,
                                        rocksdb::IODebugContext*) override;
  rocksdb::IOStatus NewSequentialFile(const std::string&, const rocksdb::FileOptions&,
                                      std::unique_ptr<rocksdb::FSSequentialFile>*, rocksdb::IODebugContext*) override;
  rocksdb::IOStatus NewWritableFile(const std::string&, const rocksdb::FileOptions&,
                                    std::unique_ptr<rocksdb::FSWritableFile>*, rocksdb::IODebugContext*) override;
  rocksdb::IOStatus ReopenWritableFile(const std::string&, const rocksdb::FileOptions&,
                                       std::unique_ptr<rocksdb::FSWritableFile>*, rocksdb::IODebugContext*) override;
#if ROCKSDB_MAJOR * 100 + ROCKSDB_MINOR >= 1105
  /// Uses ReopenWritableFile() of this class, which the wrapper's version would bypass.
  rocksdb::IOStatus SyncFile(const std::string& name, const rocksdb::FileOptions& file, const rocksdb::IOOptions& io,
                             bool use_fsync, rocksdb::IODebugContext* d) override {
    return FileSystem::SyncFile(name, file, io, use_fsync, d);  // NOLINT(bugprone-parent-virtual-call)
  }
#endif
  rocksdb::IOStatus NewDirectory(const std::string&, const rocksdb::IOOptions&, std::unique_ptr<rocksdb::FSDirectory>*,
                                 rocksdb::IODebugContext*) override;
  rocksdb::IOStatus GetChildren(const std::string&, const rocksdb::IOOptions&, std::vector<std::string>*,
                                rocksdb::IODebugContext*) override;
  rocksdb::IOStatus DeleteFile(const std::string&, const rocksdb::IOOptions&, rocksdb::IODebugContext*) override;
  rocksdb::IOStatus RenameFile(const std::string& from, const std::string& to, const rocksdb::IOOptions&,
                               rocksdb::IODebugContext*) override;
  rocksdb::IOStatus LinkFile(const std::string& from, const std::string& to, const rocksdb::IOOptions&,
                             rocksdb::IODebugContext*) override;

 private:
  class table_reader;
  class writer;

  rocksdb::IOStatus may_write() const;
  bool believed(const std::string& table) const;
  /// Reads the whole table and gives its sums. If it has no `.sums` and is sound, they are written.
  rocksdb::Status compare(const std::string& table, std::optional<page_sums>&);
  /// Those that were noted when it was written, or else from compare().
  rocksdb::Status find_sums(const std::string& table, std::optional<page_sums>&);
  rocksdb::IOStatus manifest_synced(std::uint64_t number, const page_sums&);
  rocksdb::IOStatus mark_manifest();

  const std::filesystem::path directory_;
  const std::shared_ptr<failure_latch> latch_;
  std::atomic<bool> suspect_, some_damaged_{false};

  mutable std::mutex damaged_mutex_;
  std::set<std::string> damaged_;  ///< tables, by name; under damaged_mutex_

  std::mutex mark_mutex_;             ///< held while the disk writes
  std::optional<durable_mark> mark_;  ///< the mark of the manifest that `CURRENT` names; under mark_mutex_
  durable_mark::numbers manifest_{};  ///< what was synced last; under mark_mutex_
};

}  // namespace coterie
