// The entries of a cache by their keys. Any number of threads may look at it at once, each in its lane (read_lanes);
// who changes it is alone.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "local/entry_marks.hpp"
#include "local/eviction.hpp"
#include "local/queue.hpp"

namespace coterie::local {

struct cache_entry : eviction::item {
  using value = std::shared_ptr<const void>;
  using time = std::chrono::steady_clock::time_point;

  cache_entry(std::uint64_t h, std::string_view k) : item(h), key(k) {}
  ~cache_entry() { delete[] counted_apart_; }
  cache_entry(const cache_entry&) = delete;

  /// For a reader in this lane of so many. Processors that count references at the same place wait for each other, and
  /// so does who reads the value beside it. So as soon as a second lane asks, each can have a count of its own. It gets
  /// one when `worth_it()`.
  template <class F>
  value share(std::size_t lane, std::size_t lanes, F worth_it) {
    const auto* all = counted_apart_.load(std::memory_order_acquire);
    const auto* found = all == nullptr ? &what : &all[lane];
    if (all == nullptr ? lane != home_ : !*found) {
      if (worth_it()) return count_apart(lane, lanes);
      found = &what;
    }
    return *found;
  }
  bool is_counted_apart() const noexcept { return counted_apart_.load(std::memory_order_relaxed) != nullptr; }
  /// Gives the value that it had. `lane`: where references are counted in the value itself.
  value replace(value, std::size_t lane) noexcept;

  value what;
  const std::string key;
  std::atomic<time> used{};
  time written{}, queued{};  // queued: by use
  link<cache_entry> by_use, by_write;
  std::unique_ptr<entry_marks::own> own;  // null = it has neither an end nor marks
  std::uint32_t refresh_after = 1;        // so many times what its cache says; 0 = that is under way

 private:
  [[gnu::noinline]] value count_apart(std::size_t lane, std::size_t lanes);

  std::uint32_t home_ = 0;
  std::atomic<value*> counted_apart_ = nullptr;  // by lane
};

class cache_table {
 public:
  std::size_t size() const noexcept { return size_; }
  /// Null when it is not there.
  [[gnu::always_inline]] cache_entry* find(std::uint64_t hash, std::string_view key) const noexcept {
    if (places_.empty()) return nullptr;
    for (auto i = near(hash); places_[i].entry; i = after(i))
      if (places_[i].hash == hash && same(places_[i].entry->key, key)) return places_[i].entry.get();
    return nullptr;
  }
  /// One that is not there yet.
  cache_entry& add(std::uint64_t hash, std::string_view key);
  std::unique_ptr<cache_entry> take(const cache_entry&) noexcept;
  void each(const std::function<void(const cache_entry&)>&) const;
  /// Destroys all entries, and calls `f` after each `many` of them. They go in the order of their places in memory, for
  /// what is free next to each other is one piece: the more pieces, the longer takes whoever has to look through them.
  void clear(std::size_t many, const std::function<void()>& f);

 private:
  /// An entry is in the first free place from where its hash says.
  struct place {
    std::uint64_t hash = 0;
    std::unique_ptr<cache_entry> entry;
  };
  std::size_t after(std::size_t i) const noexcept { return (i + 1) & (places_.size() - 1); }
  /// Where a search begins: at the first of three places that has this hash, else behind them. It counts and does not
  /// branch, for no processor can guess how far an entry is from its own place.
  std::size_t near(std::uint64_t hash) const noexcept {
    const auto mask = places_.size() - 1;
    const auto other = [&](std::size_t n) -> std::size_t { return places_[(hash + n) & mask].hash != hash; };
    const auto one = other(0), two = one & other(1), three = two & other(2);
    return (hash + one + two + three) & mask;
  }
  /// As ==, which calls memcmp. A short key is two words that may overlap.
  static bool same(std::string_view a, std::string_view b) noexcept {
    const auto size = a.size();
    if (size != b.size()) return false;
    if (size < 4 || size > 16) return a == b;
    const auto ends = [&](std::size_t n) {
      return std::memcmp(&a[0], &b[0], n) == 0 && std::memcmp(&a[size - n], &b[size - n], n) == 0;
    };
    return size <= 8 ? ends(4) : ends(8);
  }
  place& free_place(std::uint64_t hash) noexcept;
  void grow();

  std::vector<place> places_;  // a power of two of them, or none
  std::size_t size_ = 0;
};

}  // namespace coterie::local
