// Rows that were erased one by one, between others that stay. To give their place back RocksDB has to write those
// others again, so it is asked to only when much of what lies there is gone. Private to src/store.
#pragma once

#include <cstdint>
#include <string>

#include <rocksdb/db.h>

namespace coterie {

/// Its functions are those of erased_ranges.
class erased_rows {
 public:
  void add(const std::string& key, std::uint64_t size);
  /// Subtracts newly written bytes from the erased ones. New rows cause compactions, which free that space anyway.
  void discount(std::uint64_t size);
  void flushed();
  bool worth_a_flush(rocksdb::DB&, rocksdb::ColumnFamilyHandle*, std::uint64_t least) const;
  rocksdb::Status merge(rocksdb::DB&, rocksdb::ColumnFamilyHandle*, std::uint64_t least);

 private:
  struct span {
    std::string first, last;
    std::uint64_t erased = 0;  // bytes; 0 = there is no span
    void add(const std::string& from, const std::string& to, std::uint64_t size);
    void add(const span& other) { add(other.first, other.last, other.erased); }
    bool is_worth_it(rocksdb::DB&, rocksdb::ColumnFamilyHandle*, std::uint64_t least) const;
  };

  span fresh_, old_, merging_;
  int levels_left_ = 0;  // each merge takes the marks of erased rows one level down
};

}  // namespace coterie
