// What was erased in ranges, and still has its place on the disk: RocksDB gives that back when it merges the tables,
// for which it has no reason where little is written. Knows keys as bytes. Private to src/store.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include <rocksdb/db.h>

#include "base/result.hpp"

namespace coterie {

/// About so many bytes of the tables lie between two keys; 0 when RocksDB can't say.
std::uint64_t size_in_tables(const std::string& from, const std::string& to, rocksdb::DB&,
                             rocksdb::ColumnFamilyHandle*);

class erased_ranges {
 public:
  /// It tracks at most this many ranges in the memtables, and as many in the tables.
  explicit erased_ranges(std::size_t most_ranges) : most_ranges_(most_ranges) {}

  void add(std::string from, std::string to);
  /// What was erased so far is on its way into tables: only there it can be merged with what it erases.
  void flushed();
  /// Whether that is worth it, for so many bytes of the tables.
  bool worth_a_flush(rocksdb::DB&, rocksdb::ColumnFamilyHandle*, std::uint64_t least);
  /// Has tables merged that have so many bytes of it. To be called now and then, for it goes by steps.
  rocksdb::Status merge(rocksdb::DB&, rocksdb::ColumnFamilyHandle*, std::uint64_t least);

 private:
  struct range {
    std::string to;
    int tries = 0;
  };
  using ranges = std::map<std::string, range>;  // by their beginnings; apart from each other
  static void add(ranges&, std::string from, range);
  /// Returns the size of all ranges together. Drops the small ones when there are many.
  std::uint64_t size(ranges&, rocksdb::DB&, rocksdb::ColumnFamilyHandle*) const;

  const std::size_t most_ranges_;
  ranges fresh_, old_;
};

}  // namespace coterie
