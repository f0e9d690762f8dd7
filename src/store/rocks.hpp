// RocksDB as coterie runs it: its settings, how it is opened, and the latch that its errors close. Private to
// src/store.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/listener.h>

#include "base/disk.hpp"
#include "store/checked_files.hpp"
#include "store/failure_latch.hpp"
#include "store/insert_hints.hpp"
#include "store/store.hpp"

namespace coterie {

/// The open database. Column families: one for each disk::space but `log`, and RocksDB's
/// `default` for what the store itself notes.
struct rocks {
  static constexpr std::size_t meta = 0, state = 1, local = 2, own = 3;

  std::shared_ptr<checked_files> files;
  std::unique_ptr<rocksdb::Env> env;  ///< wraps `files`, and owns the background threads
  std::shared_ptr<insert_hints> hints;
  std::unique_ptr<rocksdb::DB> db;
  std::array<rocksdb::ColumnFamilyHandle*, 4> families{};  ///< owned

  rocks() = default;
  rocks(rocks&& other) noexcept
      : files(std::move(other.files)),
        env(std::move(other.env)),
        hints(std::move(other.hints)),
        db(std::move(other.db)),
        families(std::exchange(other.families, {})) {}
  rocks& operator=(rocks&&) = delete;
  ~rocks();
  rocksdb::ColumnFamilyHandle* operator[](disk::space in) const {
    return families[in == disk::space::state ? state : in == disk::space::meta ? meta : local];
  }

  /// Which of the tables of these families does not have the contents it was written with, and how; none: all do. Reads
  /// them whole.
  std::optional<std::string> damaged_table(const std::vector<std::size_t>& of) const;
  /// A new, empty family in place of this one, whose tables go without being read. All must be flushed.
  rocksdb::Status replace(std::size_t family, const store::options&);
  /// Whether tables are merged by themselves; not while one of them may be damaged.
  rocksdb::Status merge_tables(bool);

  /// Whether there is a database in this directory, be it a damaged one.
  static bool exists(const std::string& directory);
  /// Opens, or creates where there is none. RocksDB's own write-ahead log is not used: what is in the tables was
  /// flushed, in all families at once. `suspect`: tables stay as they are until merge_tables(true), and are believed
  /// only after files->examined().
  static rocksdb::Status open(const std::string& directory, const store::options&,
                              const std::shared_ptr<failure_latch>&, bool suspect, rocks& to);
};

}  // namespace coterie
