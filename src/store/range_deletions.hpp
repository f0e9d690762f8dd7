// Bounds the cost of range deletions. RocksDB splits overlapping ones into fragments, so N of them in a memtable can
// cost N² in each read and flush (rocksdb#11407). It also keeps those of all open tables in memory, and a flush that
// they force makes it rewrite unchanged rows. Private to src/store.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include <rocksdb/db.h>
#include <rocksdb/write_batch.h>

#include "base/disk.hpp"

namespace coterie {

/// Ranges of keys that do not overlap. An empty end is that of the space.
class range_set {
 public:
  void add(bytes from, bytes to);
  bool contains(const bytes& key) const;
  bool overlaps(const bytes& from, const bytes& to) const;
  /// Maps the first key of each range to its end.
  const std::map<bytes, bytes>& all() const { return ends_; }

 private:
  /// Returns the first range that ends after this key.
  std::map<bytes, bytes>::const_iterator first_after(const bytes& key) const;
  std::map<bytes, bytes> ends_;
};

/// The range deletions of one atomic write, except those of the space `log`. The write leaves the same rows if it first
/// deletes these ranges, and then applies its other operations without the covered ones.
class joined_deletions {
 public:
  explicit joined_deletions(std::span<const disk::batch* const>);

  const std::map<bytes, bytes>& in(disk::space s) const { return ranges_[static_cast<std::size_t>(s)].all(); }
  /// Returns true if this operation of the write stores a row that a later one deletes with a range.
  bool covers(const disk::op& op) const { return covered_.contains(&op); }

 private:
  std::array<range_set, disk::spaces> ranges_;
  std::set<const disk::op*> covered_;
};

/// Returns the key and the size of each row of a range that has fewer than `max_bytes`, in few rows. Returns nothing if
/// the range is larger, or if it is slow or impossible to read.
std::optional<std::vector<std::pair<std::string, std::size_t>>> rows_of_small_range(
    rocksdb::DB&, rocksdb::ColumnFamilyHandle*, const std::string& from, const std::string& to, std::size_t max_bytes);

/// Tracks the range deletions in the memtables.
class unflushed_deletions {
 public:
  /// The range deletions of one batch must not overlap each other.
  void add(const rocksdb::WriteBatch&);
  /// Returns a measure of their fragments, each of which occurs at most once for each batch.
  std::uint64_t cost() const { return ranges_ * batches_; }
  /// Returns true if a read of this range may pass rows that they have deleted. RocksDB cannot limit their number.
  bool overlap(const std::string& from, const std::string& to) const {
    return keys_.overlaps(to_bytes(from), to_bytes(to));
  }

 private:
  range_set keys_;
  std::uint64_t ranges_ = 0, batches_ = 0;
};

}  // namespace coterie
