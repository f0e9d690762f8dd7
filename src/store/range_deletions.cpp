#include "store/range_deletions.hpp"

#include <algorithm>
#include <array>
#include <iterator>
#include <utility>

namespace coterie {
namespace {

/// Returns true if `end` is the end of the space, or a greater key than `key`.
bool ends_after(const bytes& end, const bytes& key) { return end.empty() || end > key; }

class range_set {
 public:
  /// Returns the parts of the range that the set did not have yet.
  std::vector<key_range> add(const key_range& r) {
    std::vector<key_range> added;
    if (!ends_after(r.to, r.from)) return added;
    auto joined = r;
    auto rest = r.from;
    bool has_rest = true;
    auto it = ends_.upper_bound(r.from);
    if (it != ends_.begin() && ends_after(std::prev(it)->second, r.from)) --it;
    for (; it != ends_.end() && ends_after(r.to, it->first); it = ends_.erase(it)) {
      const auto& [from, to] = *it;
      if (rest < from) added.push_back({rest, from});
      rest = to;
      has_rest = !to.empty() && ends_after(r.to, to);
      joined.from = std::min(joined.from, from);
      if (!has_rest) joined.to = to;
    }
    if (has_rest) added.push_back({std::move(rest), r.to});
    ends_.emplace_hint(it, std::move(joined.from), std::move(joined.to));
    return added;
  }

 private:
  std::map<bytes, bytes> ends_;  ///< Ranges that do not overlap, by their first keys.
};

struct range_counter final : rocksdb::WriteBatch::Handler {
  rocksdb::Status PutCF(std::uint32_t, const rocksdb::Slice&, const rocksdb::Slice&) override { return {}; }
  rocksdb::Status DeleteCF(std::uint32_t, const rocksdb::Slice&) override { return {}; }
  rocksdb::Status DeleteRangeCF(std::uint32_t, const rocksdb::Slice&, const rocksdb::Slice&) override {
    ++ranges;
    return {};
  }
  std::uint64_t ranges = 0;
};

class range_collector final : public rocksdb::TablePropertiesCollector {
 public:
  explicit range_collector(std::size_t limit) : limit_(limit) {}
  rocksdb::Status AddUserKey(const rocksdb::Slice&, const rocksdb::Slice&, rocksdb::EntryType type,
                             rocksdb::SequenceNumber, std::uint64_t) override {
    if (type == rocksdb::kEntryRangeDeletion) ++ranges_;
    return {};
  }
  bool NeedCompact() const override { return ranges_ > limit_; }
  rocksdb::Status Finish(rocksdb::UserCollectedProperties*) override { return {}; }
  rocksdb::UserCollectedProperties GetReadableProperties() const override { return {}; }
  const char* Name() const override { return "coterie.range_deletions"; }

 private:
  const std::size_t limit_;
  std::size_t ranges_ = 0;
};

class range_collectors final : public rocksdb::TablePropertiesCollectorFactory {
 public:
  explicit range_collectors(std::size_t limit) : limit_(limit) {}
  rocksdb::TablePropertiesCollector* CreateTablePropertiesCollector(Context) override {
    return new range_collector(limit_);
  }
  const char* Name() const override { return "coterie.range_deletions"; }

 private:
  const std::size_t limit_;
};

}  // namespace

range_parts disjoint_deletions(std::span<const disk::batch* const> batches) {
  range_parts parts;
  std::array<range_set, disk::spaces> later;
  for (auto b = batches.rbegin(); b != batches.rend(); ++b)
    for (auto op = (*b)->rbegin(); op != (*b)->rend(); ++op)
      if (op->what == disk::op::kind::erase_range && op->in != disk::space::log)
        parts.emplace(&*op, later[static_cast<std::size_t>(op->in)].add({op->key, op->end}));
  return parts;
}

void unflushed_deletions::add(const rocksdb::WriteBatch& batch) {
  if (!batch.HasDeleteRange()) return;
  range_counter counter;
  (void)batch.Iterate(&counter);  // The write of a malformed batch fails, and reports that.
  ranges_ += counter.ranges;
  ++batches_;
}

std::shared_ptr<rocksdb::TablePropertiesCollectorFactory> compact_range_deletions(std::size_t limit) {
  return std::make_shared<range_collectors>(limit);
}

}  // namespace coterie
