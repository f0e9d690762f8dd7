#include "store/range_deletions.hpp"

#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>

#include "store/erased_ranges.hpp"
#include "store/failure_latch.hpp"

namespace coterie {
namespace {

/// Returns true if `end` is the end of the space, or a greater key than `key`.
bool ends_after(const bytes& end, const bytes& key) { return end.empty() || end > key; }

struct range_lister final : rocksdb::WriteBatch::Handler {
  rocksdb::Status PutCF(std::uint32_t, const rocksdb::Slice&, const rocksdb::Slice&) override { return {}; }
  rocksdb::Status DeleteCF(std::uint32_t, const rocksdb::Slice&) override { return {}; }
  rocksdb::Status DeleteRangeCF(std::uint32_t, const rocksdb::Slice& from, const rocksdb::Slice& to) override {
    ranges.emplace_back(to_bytes(from.ToStringView()), to_bytes(to.ToStringView()));
    return {};
  }
  std::vector<std::pair<bytes, bytes>> ranges;
};

}  // namespace

std::map<bytes, bytes>::const_iterator range_set::first_after(const bytes& key) const {
  const auto next = ends_.upper_bound(key);
  return next != ends_.begin() && ends_after(std::prev(next)->second, key) ? std::prev(next) : next;
}

void range_set::add(bytes from, bytes to) {
  if (!ends_after(to, from)) return;
  auto it = first_after(from);
  for (; it != ends_.end() && ends_after(to, it->first); it = ends_.erase(it)) {
    from = std::min(from, it->first);
    if (!to.empty() && ends_after(it->second, to)) to = it->second;
  }
  ends_.emplace_hint(it, std::move(from), std::move(to));
}

bool range_set::contains(const bytes& key) const {
  const auto it = first_after(key);
  return it != ends_.end() && it->first <= key;
}

bool range_set::overlaps(const bytes& from, const bytes& to) const {
  const auto it = first_after(from);
  return it != ends_.end() && ends_after(to, it->first);
}

joined_deletions::joined_deletions(std::span<const disk::batch* const> batches) {
  for (auto b = batches.rbegin(); b != batches.rend(); ++b)
    for (auto op = (*b)->rbegin(); op != (*b)->rend(); ++op) {
      if (op->in == disk::space::log) continue;
      auto& later = ranges_[static_cast<std::size_t>(op->in)];
      if (op->what == disk::op::kind::erase_range) later.add(op->key, op->end);
      if (op->what == disk::op::kind::put && later.contains(op->key)) covered_.insert(&*op);
    }
}

std::optional<std::vector<std::pair<std::string, std::size_t>>> rows_of_small_range(rocksdb::DB& db,
                                                                                    rocksdb::ColumnFamilyHandle* family,
                                                                                    const std::string& from,
                                                                                    const std::string& to,
                                                                                    std::size_t max_bytes) {
  constexpr std::size_t max_rows = 256;  // More deletions of rows cause more compactions than one of a range.
  const failure_latch::bypass bypass;    // Damage to rows that nobody needs any more must not stop the node.
  if (size_in_tables(from, to, db, family) >= max_bytes) return std::nullopt;
  const rocksdb::Slice upper = to;
  rocksdb::ReadOptions read;
  read.iterate_upper_bound = &upper;
  read.fill_cache = false;
  read.verify_checksums = false;  // checked_files has verified the blocks already.
  // A range that is deleted again and again would otherwise pass more deleted rows each time.
  read.max_skippable_internal_keys = 10'000;
  const std::unique_ptr<rocksdb::Iterator> it(db.NewIterator(read, family));
  std::vector<std::pair<std::string, std::size_t>> rows;
  std::size_t total = 0;
  for (it->Seek(from); it->Valid(); it->Next()) {
    const auto size = it->key().size() + it->value().size();
    total += size;
    if (total >= max_bytes || rows.size() == max_rows) return std::nullopt;
    rows.emplace_back(it->key().ToString(), size);
  }
  return it->status().ok() ? std::optional(std::move(rows)) : std::nullopt;
}

void unflushed_deletions::add(const rocksdb::WriteBatch& batch) {
  if (!batch.HasDeleteRange()) return;
  range_lister lister;
  (void)batch.Iterate(&lister);  // The write of a malformed batch fails, and reports that.
  for (auto& [from, to] : lister.ranges) keys_.add(std::move(from), std::move(to));
  ranges_ += lister.ranges.size();
  ++batches_;
}

}  // namespace coterie
