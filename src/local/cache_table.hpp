// The entries of a cache by their keys. Any number of threads may look at it at once, each in its lane (read_lanes);
// who changes it is alone.
#pragma once

#include <atomic>
#include <bit>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "local/cache_key.hpp"
#include "local/entry_marks.hpp"
#include "local/eviction.hpp"
#include "local/intrusive_queue.hpp"
#include "local/lane_counts.hpp"

namespace coterie::local {

struct cache_entry : eviction::item {
  using value = std::shared_ptr<const void>;
  using time = std::chrono::steady_clock::time_point;

  cache_entry(std::uint64_t h, std::string_view k) : item(h), key(k) {}
  ~cache_entry() { lane_counts::give_back(counted_apart_); }
  cache_entry(const cache_entry&) = delete;

  /// For a reader in this lane. Processors that count references at the same place wait for each other, and so does who
  /// reads the value beside it. So as soon as a second lane asks, each can have a count of its own. It gets one when
  /// `worth_it()`.
  template <class F>
  value share(std::size_t lane, lane_counts& counts, F worth_it) {
    auto* row = counted_apart_.load(std::memory_order_acquire);
    const auto* found = row == nullptr ? &what : &row->in(lane).shared();
    if (row == nullptr ? lane != home_ : !*found) {
      if (worth_it()) return count_apart(lane, counts);
      found = &what;
    }
    return *found;
  }
  bool is_counted_apart() const noexcept { return counted_apart_.load(std::memory_order_relaxed) != nullptr; }
  /// Gives the value that it had. `lane`: where references are counted in the value itself.
  value replace(value, std::size_t lane) noexcept;

  // What a hit reads comes first.
  value what;
  const std::string key;

 private:
  [[gnu::noinline]] value count_apart(std::size_t lane, lane_counts&);

  std::atomic<lane_counts::count*> counted_apart_ = nullptr;
  std::uint32_t home_ = 0;

 public:
  std::uint32_t refresh_after = 1;  // so many times what its cache says; 0 = that is under way
  std::atomic<time> used{};
  time written{}, queued{};  // queued: by use
  link<cache_entry> by_use, by_write;
  std::unique_ptr<entry_marks::own> own;  // null = it has neither an end nor marks
};

class cache_table {
 public:
  std::size_t size() const noexcept { return size_; }
  /// Null when it is not there.
  [[gnu::always_inline]] cache_entry* find(std::uint64_t hash, std::string_view key) const noexcept {
    if (size_ == 0) return nullptr;
    const auto first = near(hash);
    if (auto* e = entries_[first].get(); e != nullptr && same_key(e->key, key)) [[likely]]
      return e;
    return find_from(first, hash, key);
  }
  /// One that is not there yet.
  cache_entry& add(std::uint64_t hash, std::string_view key);
  std::unique_ptr<cache_entry> take(const cache_entry&) noexcept;
  void each(const std::function<void(const cache_entry&)>&) const;
  /// Destroys all entries, and calls `f` after each `many` of them. They go in the order of their places in memory, for
  /// what is free next to each other is one piece: the more pieces, the longer takes whoever has to look through them.
  void clear(std::size_t many, const std::function<void()>& f);

 private:
  static constexpr std::size_t tags_at_once = 8;
  static std::uint8_t tag_of(std::uint64_t hash) noexcept { return static_cast<std::uint8_t>(hash >> 56); }
  std::size_t after(std::size_t i) const noexcept { return (i + 1) & mask_; }
  /// Where a search begins: at the first of eight places that has this tag, else behind them. It counts and does not
  /// branch, for no processor can guess how far an entry is from its own place.
  std::size_t near(std::uint64_t hash) const noexcept {
    constexpr std::uint64_t ones = 0x0101'0101'0101'0101;
    std::uint64_t tags = 0;
    std::memcpy(&tags, &tags_[hash & mask_], tags_at_once);
    if constexpr (std::endian::native == std::endian::big) tags = __builtin_bswap64(tags);
    const auto differ = tags ^ tag_of(hash) * ones;
    const auto zeros = (differ - ones) & ~differ & ones << 7;  // the lowest of them is exact
    return (hash + static_cast<std::size_t>(std::countr_zero(zeros)) / 8) & mask_;
  }
  [[gnu::noinline]] cache_entry* find_from(std::size_t, std::uint64_t hash, std::string_view key) const noexcept;
  std::size_t free_place(std::uint32_t wanted) const noexcept;
  void set(std::size_t, std::unique_ptr<cache_entry>, std::uint8_t tag, std::uint32_t wanted) noexcept;
  void grow();

  // By place: a power of two of them, or none. An entry is in the first free one from where its hash says.
  std::vector<std::unique_ptr<cache_entry>> entries_;
  std::vector<std::uint8_t> tags_;     // behind the last come the first ones again; a free place has any
  std::vector<std::uint32_t> wanted_;  // the hash's lower half, so that entries move without being read
  std::size_t mask_ = 0, size_ = 0;
};

}  // namespace coterie::local
