#include "kernel/log/key_ranges.hpp"

#include <iterator>
#include <utility>

namespace coterie::engine {

std::map<bytes, bytes>::const_iterator key_ranges::range_of(const bytes& key) const {
  const auto behind = ends_.upper_bound(key);
  return behind != ends_.begin() && key < std::prev(behind)->second ? std::prev(behind) : ends_.end();
}

void key_ranges::add(bytes from, bytes to) {
  if (to <= from) return;
  if (const auto around = range_of(from); around != ends_.end()) from = around->first;
  for (auto it = ends_.lower_bound(from); it != ends_.end() && it->first < to; it = ends_.erase(it))
    if (to < it->second) to = it->second;
  ends_.emplace(std::move(from), std::move(to));
}

void key_ranges::remove(const bytes& key) {
  const auto around = range_of(key);
  if (around == ends_.end()) return;
  auto whole = ends_.extract(around);
  if (auto behind = disk::key_behind(key); behind < whole.mapped()) ends_.emplace(std::move(behind), whole.mapped());
  if (whole.key() < key) ends_.emplace(std::move(whole.key()), key);
}

}  // namespace coterie::engine
