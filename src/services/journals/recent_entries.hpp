// Keeps copies of the entries that were appended last, in all journals together, so that a consumer at the end of a
// journal needs no disk. They are neither saved nor part of the state's digest, so a restart begins without them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "services/journals/types.hpp"

namespace coterie::machine {

class recent_entries {
 public:
  static constexpr std::size_t max_bytes = 1u << 20;
  static constexpr milliseconds max_age{1'000};

  /// Adds the newest entry, and drops the oldest ones beyond `max_bytes` or `max_age`. `previous` is the id at which
  /// the entry's journal ended before.
  void add(const journal_entry&, std::uint64_t previous);
  /// Returns the first `max` entries of the journal whose ids are at least `from`, or nullopt unless all entries from
  /// there to the journal's end are here.
  std::optional<std::vector<journal_entry>> read(const journal_record&, std::uint64_t from, std::size_t max) const;

 private:
  struct item {
    journal_entry entry;
    std::uint64_t previous = 0;
  };
  static std::size_t size_of(const journal_entry& e) { return sizeof(item) + e.type.size() + e.message.size(); }
  void drop_oldest();

  std::deque<item> items_;  // Their ids are consecutive, because all journals take them from one counter.
  std::size_t bytes_ = 0;
  // A search has last failed at this entry. Without that, each page of a backlog would walk through all copies.
  mutable std::string missed_journal_;
  mutable std::uint64_t missed_id_ = 0;
};

}  // namespace coterie::machine
