#include "local/cache_table.hpp"

#include <algorithm>
#include <functional>
#include <utility>

namespace coterie::local {

cache_entry::value cache_entry::count_apart(std::size_t lane, lane_counts& counts) {
  auto* row = counted_apart_.load(std::memory_order_acquire);
  if (row == nullptr) {
    auto* fresh = counts.take();
    if (fresh == nullptr) return what;
    if (counted_apart_.compare_exchange_strong(row, fresh, std::memory_order_acq_rel))
      row = fresh;
    else
      lane_counts::give_back(fresh);
  }
  row->in(lane).set(what);
  return row->in(lane).shared();
}

cache_entry::value cache_entry::replace(value v, std::size_t lane) noexcept {
  home_ = static_cast<std::uint32_t>(lane);
  lane_counts::give_back(counted_apart_.exchange(nullptr, std::memory_order_relaxed));
  return std::exchange(what, std::move(v));
}

cache_entry* cache_table::find_from(std::size_t i, std::uint64_t hash, std::string_view key) const noexcept {
  for (; entries_[i]; i = after(i))
    if (tags_[i] == tag_of(hash) && same_key(entries_[i]->key, key)) return entries_[i].get();
  return nullptr;
}

std::size_t cache_table::free_place(std::uint32_t wanted) const noexcept {
  auto i = wanted & mask_;
  while (entries_[i]) i = after(i);
  return i;
}

void cache_table::set(std::size_t i, std::unique_ptr<cache_entry> e, std::uint8_t tag, std::uint32_t wanted) noexcept {
  entries_[i] = std::move(e);
  wanted_[i] = wanted;
  tags_[i] = tag;
  if (i < tags_at_once) tags_[entries_.size() + i] = tag;
}

cache_entry& cache_table::add(std::uint64_t hash, std::string_view key) {
  auto e = std::make_unique<cache_entry>(hash, key);
  if (4 * (size_ + 1) > 3 * entries_.size()) grow();
  ++size_;
  const auto wanted = static_cast<std::uint32_t>(hash);
  const auto i = free_place(wanted);
  set(i, std::move(e), tag_of(hash), wanted);
  return *entries_[i];
}

void cache_table::grow() {
  const auto places = std::max(tags_at_once, 2 * entries_.size());
  cache_table larger;
  larger.entries_.resize(places);
  larger.tags_.resize(places + tags_at_once);
  larger.wanted_.resize(places);
  larger.mask_ = places - 1;
  larger.size_ = size_;
  for (std::size_t i = 0; i < entries_.size(); ++i)
    if (entries_[i]) larger.set(larger.free_place(wanted_[i]), std::move(entries_[i]), tags_[i], wanted_[i]);
  *this = std::move(larger);
}

std::unique_ptr<cache_entry> cache_table::take(const cache_entry& e) noexcept {
  auto gap = e.hash & mask_;
  while (entries_[gap].get() != &e) gap = after(gap);
  auto taken = std::move(entries_[gap]);
  --size_;
  // Who stands behind the gap because of who was in it moves up.
  for (auto i = after(gap); entries_[i]; i = after(i)) {
    if (((i - wanted_[i]) & mask_) < ((i - gap) & mask_)) continue;
    set(gap, std::move(entries_[i]), tags_[i], wanted_[i]);
    gap = i;
  }
  return taken;
}

void cache_table::each(const std::function<void(const cache_entry&)>& f) const {
  for (const auto& e : entries_)
    if (e) f(*e);
}

void cache_table::clear(std::size_t many, const std::function<void()>& f) {
  std::size_t n = 0;
  auto all = std::exchange(*this, {}).entries_;
  std::ranges::sort(all, std::less<const cache_entry*>(), [](const auto& e) { return e.get(); });
  for (auto& e : all) {
    if (!e) continue;
    e.reset();
    if (++n % many == 0 && f) f();
  }
}

}  // namespace coterie::local
