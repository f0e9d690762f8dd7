// The state that is being installed, as tables beside the database, which takes them in as they are: no buffer to fill,
// nothing to merge afterwards (RocksDB's bulk ingestion). Private to src/store.
#pragma once

#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include <rocksdb/db.h>
#include <rocksdb/options.h>
#include <rocksdb/sst_file_writer.h>

namespace coterie {

class incoming_tables {
 public:
  /// Files are made in `directory`, itself made when there is one, and called by `name` and a number; they go with
  /// this.
  incoming_tables(std::filesystem::path directory, std::string name, const rocksdb::Options&);
  ~incoming_tables();
  incoming_tables(const incoming_tables&) = delete;
  incoming_tables& operator=(const incoming_tables&) = delete;

  /// Keys in ascending order, as a state is sent: where they are not, another table is begun. The last value of a key
  /// wins. After an error only the destructor may be called.
  rocksdb::Status add(const rocksdb::Slice& key, const rocksdb::Slice& value);
  /// Durably. Nothing may have been added to the database for these keys that is not flushed.
  rocksdb::Status move_to(rocksdb::DB&, rocksdb::ColumnFamilyHandle*);
  /// The same but for the table that is being written. It takes time for each table, so it is not left to the end.
  rocksdb::Status move_finished(rocksdb::DB&, rocksdb::ColumnFamilyHandle*);
  bool has_many() const { return files_.size() > many; }
  bool has_moved_any() const { return begun_ > files_.size(); }

 private:
  static constexpr std::size_t many = 16;
  rocksdb::Status begin();
  rocksdb::Status finish();

  const std::filesystem::path directory_;
  const std::string name_;
  const rocksdb::Options options_;
  std::unique_ptr<rocksdb::SstFileWriter> table_;
  std::vector<std::string> files_;  ///< that are not moved yet
  std::size_t begun_ = 0;
  std::vector<std::size_t> run_ends_;  ///< places in files_ at which keys begin anew
  std::string last_;                   ///< the key
};

}  // namespace coterie
