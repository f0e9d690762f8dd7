#include "store/incoming.hpp"

#include <system_error>
#include <utility>

#include <sys/stat.h>

namespace coterie {

incoming_tables::incoming_tables(std::filesystem::path directory, std::string name, const rocksdb::Options& o)
    : directory_(std::move(directory)), name_(std::move(name)), options_(o) {}

incoming_tables::~incoming_tables() {
  table_.reset();
  std::error_code ignored;  // the next start removes what is left
  for (const auto& f : files_) std::filesystem::remove(f, ignored);
}

rocksdb::Status incoming_tables::begin() {
  ::mkdir(directory_.c_str(), 0700);  // where it can't be, neither can the file, which tells why
  files_.push_back(directory_ / (name_ + "-" + std::to_string(begun_++) + ".sst"));
  table_ = std::make_unique<rocksdb::SstFileWriter>(rocksdb::EnvOptions(options_), options_);
  return table_->Open(files_.back());
}

rocksdb::Status incoming_tables::finish() {
  auto s = table_->Finish();
  table_.reset();
  return s;
}

rocksdb::Status incoming_tables::add(const rocksdb::Slice& key, const rocksdb::Slice& value) {
  rocksdb::Status s;
  const bool goes_back = table_ && key.compare(last_) <= 0;
  if (table_ && (table_->FileSize() >= options_.target_file_size_base || goes_back)) s = finish();
  if (goes_back) run_ends_.push_back(files_.size());
  if (s.ok() && !table_) s = begin();
  if (s.ok()) s = table_->Put(key, value);
  last_.assign(key.data(), key.size());
  return s;
}

rocksdb::Status incoming_tables::move_to(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family) {
  if (table_)
    if (auto s = finish(); !s.ok()) return s;
  return move_finished(db, family);
}

// Tables that overlap and come together would all lie in the first level, where many of them stop all writes.
rocksdb::Status incoming_tables::move_finished(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family) {
  rocksdb::IngestExternalFileOptions how;
  how.move_files = true;
  how.write_global_seqno = false;  // the manifest has it
  run_ends_.push_back(files_.size() - (table_ ? 1 : 0));
  auto first = files_.begin();
  for (const auto end : std::exchange(run_ends_, {})) {
    const auto behind = files_.begin() + static_cast<std::ptrdiff_t>(end);
    if (first == behind) continue;
    if (auto s = db.IngestExternalFile(family, {std::exchange(first, behind), behind}, how); !s.ok()) return s;
  }
  files_.erase(files_.begin(), first);
  return {};
}

}  // namespace coterie
