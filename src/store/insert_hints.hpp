// Lets RocksDB look for a key's place in its memory table beside the last key of the same prefix, and not from the top.
// The keys of a batch come sorted, so that place is usually near. Private to src/store.
#pragma once

#include <cstddef>

#include <rocksdb/db.h>
#include <rocksdb/slice_transform.h>
#include <rocksdb/write_batch.h>

namespace coterie {

/// Used by one writing thread at a time.
class insert_hints final : public rocksdb::SliceTransform {
 public:
  explicit insert_hints(std::size_t prefix) : prefix_(prefix) {}

  /// A batch that erases a range gets no hints. RocksDB 7.8 would use those of keys for its table of ranges,
  /// and damage both (rocksdb#12558).
  rocksdb::Status write(rocksdb::DB& db, const rocksdb::WriteOptions& how, rocksdb::WriteBatch& batch) {
    given_ = !batch.HasDeleteRange();
    auto s = db.Write(how, &batch);
    given_ = false;
    return s;
  }

  const char* Name() const override { return "coterie.insert_hints"; }
  bool InDomain(const rocksdb::Slice& key) const override { return given_ && key.size() >= prefix_; }
  rocksdb::Slice Transform(const rocksdb::Slice& key) const override { return {key.data(), prefix_}; }

 private:
  const std::size_t prefix_;
  bool given_ = false;
};

}  // namespace coterie
