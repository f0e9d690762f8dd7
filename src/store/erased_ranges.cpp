#include "store/erased_ranges.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include <rocksdb/experimental.h>

namespace coterie {

namespace {
constexpr std::uint64_t small = 1u << 20;
constexpr int most_tries = 60;  // an open view may need what is there
}  // namespace

std::uint64_t size_in_tables(const std::string& from, const std::string& to, rocksdb::DB& db,
                             rocksdb::ColumnFamilyHandle* family) {
  rocksdb::SizeApproximationOptions roughly;
  roughly.files_size_error_margin = 0.1;
  const rocksdb::Range all(from, to);
  std::uint64_t n = 0;
  return db.GetApproximateSizes(roughly, family, &all, 1, &n).ok() ? n : 0;
}

void erased_ranges::add(std::string from, std::string to) {
  if (fresh_.size() < most_ranges_) add(fresh_, std::move(from), {std::move(to)});
}

/// Journals lose their beginning again and again: one range grows.
void erased_ranges::add(ranges& all, std::string from, range r) {
  auto next = all.upper_bound(from);
  if (next != all.begin() && std::prev(next)->second.to >= from) {
    const auto before = std::prev(next);
    from = before->first;
    r.to = std::max(r.to, before->second.to);
    next = all.erase(before);
  }
  while (next != all.end() && next->first <= r.to) {
    r.to = std::max(r.to, next->second.to);
    next = all.erase(next);
  }
  all.emplace_hint(next, std::move(from), std::move(r));
}

void erased_ranges::flushed() {
  for (auto& [from, r] : std::exchange(fresh_, {}))
    if (old_.size() < most_ranges_) add(old_, from, std::move(r));
}

std::uint64_t erased_ranges::size(ranges& all, rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family) const {
  const bool many = all.size() > most_ranges_ / 2;
  std::uint64_t sum = 0;
  for (auto it = all.begin(); it != all.end();) {
    const auto n = size_in_tables(it->first, it->second.to, db, family);
    sum += n;
    it = many && n < small ? all.erase(it) : std::next(it);
  }
  return sum;
}

bool erased_ranges::worth_a_flush(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family, std::uint64_t least) {
  return !fresh_.empty() && size(fresh_, db, family) >= least;
}

rocksdb::Status erased_ranges::merge(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family, std::uint64_t least) {
  if (old_.empty() || size(old_, db, family) < least) return {};
  for (auto it = old_.begin(); it != old_.end();) {
    auto& [from, r] = *it;
    if (size_in_tables(from, r.to, db, family) < small || ++r.tries > most_tries) {
      it = old_.erase(it);
      continue;
    }
    const rocksdb::Slice begin = from, end = r.to;
    if (const auto s = rocksdb::experimental::SuggestCompactRange(&db, family, &begin, &end); !s.ok()) return s;
    ++it;
  }
  return {};
}

}  // namespace coterie
