// Bounds the cost of range deletions. RocksDB splits overlapping ones into fragments, so N of them in a memtable can
// cost N² in each read and flush (rocksdb#11407). It also keeps those of all open tables in memory. Private to
// src/store.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <vector>

#include <rocksdb/table_properties.h>
#include <rocksdb/write_batch.h>

#include "base/disk.hpp"

namespace coterie {

/// An empty `to` is the end of the space.
struct key_range {
  bytes from, to;
};
using range_parts = std::map<const disk::op*, std::vector<key_range>>;

/// Returns, for each range deletion of one atomic write, the parts that no later one deletes too. These parts do not
/// overlap, and the write leaves the same rows if it deletes only them.
range_parts disjoint_deletions(std::span<const disk::batch* const>);

/// Counts the range deletions in the memtables.
class unflushed_deletions {
 public:
  /// The range deletions of one batch must not overlap each other.
  void add(const rocksdb::WriteBatch&);
  /// Returns a measure of their fragments, each of which occurs at most once for each batch.
  std::uint64_t cost() const { return ranges_ * batches_; }

 private:
  std::uint64_t ranges_ = 0, batches_ = 0;
};

/// Makes RocksDB compact each table that has more than `limit` range deletions. They vanish only in the lowest level,
/// and would otherwise accumulate above it for as long as little else is written.
std::shared_ptr<rocksdb::TablePropertiesCollectorFactory> compact_range_deletions(std::size_t limit);

}  // namespace coterie
