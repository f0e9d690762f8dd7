// Which entry goes when a cache is full. New entries wait in a queue of their own; who leaves it has to have been asked
// for more often than the one that it would replace (W-TinyLFU: Einziger, Friedman, Manes 2017). So a scan displaces
// little. A hit only counts in its entry, and queues are put in order when room is needed (CLOCK).
//
// Where keys are asked for again soon or never, that is too strict. Then the queue of new entries grows, as long as the
// hit ratio does.
//
// Knows neither keys nor values nor threads: who changes anything does so alone, but for item::use().
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "local/intrusive_queue.hpp"
#include "local/use_counts.hpp"

namespace coterie::local {

class eviction {
 public:
  /// New ones; those that had to prove themselves; and those that were used since.
  enum class part : std::uint8_t { fresh, settled, proven };
  /// The part of an entry that belongs to its cache's eviction.
  struct item {
    explicit item(std::uint64_t h) noexcept : hash(h) {}
    /// By any number of threads at once. Entries that are used much are not written to.
    void use() noexcept {
      const auto n = uses.load(std::memory_order_relaxed);
      if (n < most_uses) uses.store(n + 1, std::memory_order_relaxed);
    }
    link<item> links;  // first, so that `uses` is near what a hit reads of an entry
    const std::uint64_t hash;
    std::atomic<std::uint8_t> uses = 0;  // since it was looked at
    part in = part::fresh;
    bool is_tracked = false;   // It was added, and has not been removed since.
    std::uint32_t weight = 1;  // at least; changed by weigh() while it is in a cache
  };

  /// `weighs`: the room is for the weights of all items together, not for as many items.
  explicit eviction(std::size_t room, bool weighs = false);

  /// `hits`: of the cache, so far.
  void add(item&, std::uint64_t hits);
  /// Does nothing if the item is not tracked.
  void remove(item&) noexcept;
  void weigh(item&, std::uint32_t weight) noexcept;
  /// All items are gone; what is known about their keys stays.
  void clear() noexcept;
  /// The one that has to be removed next; null when there is room for all.
  item* next_to_go();

 private:
  static constexpr std::uint8_t most_uses = 3;
  using items = queue<item, &item::links>;

  /// What is remembered of keys, made when the cache is full for the first time.
  struct history {
    explicit history(std::size_t entries);
    const std::size_t entries;
    use_counts counts;
    std::vector<std::uint32_t> refused;  // parts of the hashes of new entries that went lately
  };
  /// A part of the cache's life whose hit ratio is compared with others'.
  struct period {
    std::uint64_t hits_before = 0, misses = 0, missed_again = 0;
  };

  item& least_used();
  void move(item&, part) noexcept;
  void push(item&, part) noexcept;
  void take(item&) noexcept;
  items& of(part p) noexcept { return items_[static_cast<std::size_t>(p)]; }
  std::size_t& weight_of(part p) noexcept { return weights_[static_cast<std::size_t>(p)]; }
  std::size_t weight() const noexcept { return weights_[0] + weights_[1] + weights_[2]; }
  void remember();
  void refuse(const item&);
  void note_miss(std::uint64_t hash, std::uint64_t hits);
  void end_period(double hit_ratio, double missed_again);
  void resize(int steps);

  const std::size_t room_;
  const bool weighs_;
  std::size_t room_for_new_ = 1;
  std::array<items, 3> items_;  // by part
  std::array<std::size_t, 3> weights_{};
  std::optional<history> history_;

  period now_;
  std::size_t size_step_ = 0;  // how large the queue of new entries is, in steps
  int trying_ = 0;             // a step larger or smaller
  bool unsettled_ = true;      // this period began with a change, and says nothing
  double ratio_before_ = 0;
  unsigned wait_ = 0, next_wait_ = 1;  // periods until the next try
};

}  // namespace coterie::local
