#include "store/erased_rows.hpp"

#include <algorithm>
#include <utility>

#include <rocksdb/experimental.h>

#include "store/erased_ranges.hpp"

namespace coterie {

namespace {
constexpr std::uint64_t written_for_one_freed = 4;  // at most

bool is_merging(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family) {
  std::uint64_t pending = 0, running = 0;
  db.GetIntProperty(family, rocksdb::DB::Properties::kCompactionPending, &pending);
  db.GetIntProperty(family, rocksdb::DB::Properties::kNumRunningCompactions, &running);
  return pending + running > 0;
}
}  // namespace

void erased_rows::span::add(const std::string& from, const std::string& to, std::uint64_t size) {
  if (size == 0) return;
  if (erased == 0 || from < first) first = from;
  if (erased == 0 || to > last) last = to;
  erased += size;
}

bool erased_rows::span::is_worth_it(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family, std::uint64_t least) const {
  if (erased == 0 || erased < least) return false;
  const auto there = size_in_tables(first, last, db, family);
  return there >= least / 2 && there <= written_for_one_freed * erased;
}

void erased_rows::add(const std::string& key, std::uint64_t size) { fresh_.add(key, key, size); }

void erased_rows::discount(std::uint64_t size) {
  for (auto* s : {&old_, &fresh_}) {
    const auto part = std::min(size, s->erased);
    s->erased -= part;
    size -= part;
  }
}

void erased_rows::flushed() { old_.add(std::exchange(fresh_, {})); }

bool erased_rows::worth_a_flush(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family, std::uint64_t least) const {
  if (fresh_.erased == 0 || levels_left_ > 0) return false;
  auto all = old_;
  all.add(fresh_);
  return all.is_worth_it(db, family, least);
}

rocksdb::Status erased_rows::merge(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family, std::uint64_t least) {
  if (levels_left_ == 0) {
    if (!old_.is_worth_it(db, family, least)) return {};
    merging_ = std::exchange(old_, {});
    levels_left_ = db.NumberLevels(family);
  }
  if (is_merging(db, family)) return {};
  --levels_left_;
  const rocksdb::Slice first = merging_.first, last = merging_.last;
  return rocksdb::experimental::SuggestCompactRange(&db, family, &first, &last);
}

}  // namespace coterie
