// The commands, records and happenings of journals (docs/services/journals.md), as plain data.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "machine/happening.hpp"
#include "machine/types.hpp"
#include "services/locks/types.hpp"

namespace coterie::machine {

/// Accepts 1 to 255 characters from [a-z0-9_.]. The names of consumers follow the same rule.
result<void> check_journal(std::string_view name, std::string_view what = "journal");

// ---- commands -------------------------------------------------------------------------------------------------------

// Journals.
struct journal_item {
  std::string type, message;
};

/// Answer: value = first id, value2 = last id.
struct journal_append {
  std::string journal;
  std::string key;
  std::vector<journal_item> items;
  std::optional<lock_guard> guard{};  ///< from level 3 on
  /// If this is not 0, an earlier copy of the write may have been applied after this index. Unless its key is known,
  /// the write is then applied only if no key that was stored after the index has been forgotten (see refuse_resend()).
  log_index resent_after{};
  command_traits traits() const {
    constexpr std::size_t items_per_work = 16;  // they are stored in blocks
    auto size = journal.size() + key.size();
    for (const auto& item : items) size += item.type.size() + item.message.size();
    const auto level = std::max(level_if(bool(guard), level_with::lock_guards),
                                level_if(bool(resent_after), level_with::safe_resends));
    return {level, sender::any_node, effect::appends_data, resubmit::if_asked,
            shared_entry(size, 1 + items.size() / items_per_work, {"journal", journal})};
  }
};

/// By the leader: removes ids <= upto.
struct journal_trim {
  std::string journal;
  std::uint64_t upto = 0;
  static constexpr command_traits traits() {
    return {first_level, sender::any_node, effect::changes_data, resubmit::if_asked, own_entry};
  }
};

struct journal_retention {
  std::string journal;
  milliseconds keep{0};
  static constexpr command_traits traits() {
    return {first_level, sender::any_node, effect::changes_data, resubmit::if_asked, own_entry};
  }
};

/// How many characters a message may have. From level 3 on.
struct journal_message_limit {
  std::string journal;
  std::uint32_t points = 0;
  static constexpr command_traits traits() {
    return {level_with::long_entries, sender::any_node, effect::changes_data, resubmit::if_asked, own_entry};
  }
};

/// Continues the ids of all journals after `start`, unless the cluster already has its own range (see id_ranges.hpp).
struct journal_own_range {
  std::uint64_t start = 0;
  static constexpr command_traits traits() {
    return {level_with::own_id_ranges, sender::any_node, effect::housekeeping, resubmit::if_asked, own_entry};
  }
};

using journal_commands =
    type_list<journal_append, journal_trim, journal_retention, journal_message_limit, journal_own_range>;
template <listed_in<journal_commands> T>
struct command_list<T> : journal_commands {};
result<void> check(journal_commands, const command_body&, const limits&);

// ---- records --------------------------------------------------------------------------------------------------------

/// The first block at or after this key is the one that has the entry.
inline bytes entry_key(std::string_view journal, std::uint64_t id) { return name_number_key('E', journal, id); }

/// total counts every entry ever appended; an entry's ordinal is total as of its append, so that `total - ordinal`
/// entries follow it.
struct journal_record {
  std::string name;
  std::uint64_t first = 0, last = 0, count = 0, trimmed = 0, total = 0;
  milliseconds keep{0};
  wall_time last_created;
  std::uint32_t message_points = 0;  ///< that a message may have; 0 = as everywhere
  log_index forgotten_key{};         ///< The highest index at which a key was stored that has since been forgotten.
  /// The initial value of `last`, `trimmed` and `total`: removed_names::last_journal_id when the journal was created. A
  /// position from a removed journal of the same name is therefore reported as a gap.
  std::uint64_t origin = 0;

  /// Returns the highest id that a consumer at this position should regard as expired.
  std::uint64_t trimmed_for(std::uint64_t position) const { return position == 0 && trimmed == origin ? 0 : trimmed; }

  static constexpr std::string_view key_classes = "q";
  bytes storage_key() const { return name_key('q', name); }
};

/// An age class of a journal, for retention.
struct journal_bucket {
  std::string journal;
  std::uint64_t first = 0, last = 0, count = 0;
  wall_time newest;

  static constexpr std::string_view key_classes = "b";
  bytes storage_key() const { return name_number_key('b', journal, first); }
};

/// Idempotency key of an append.
struct journal_key {
  std::string journal, key;
  std::uint64_t first = 0, last = 0;
  log_index stored{};      ///< It is set from level 6 on.
  bool automatic = false;  ///< A client library generated it. This is set from level 10 on.

  static constexpr std::string_view key_classes = "k";
  bytes storage_key() const { return name_key('k', journal, key); }
};

struct journal_entry {
  std::uint64_t id = 0, ordinal = 0;
  wall_time created;
  std::string type, message;
};

/// Entries of a journal that follow one another, at least one. Where one block ends and the next begins is each node's
/// own affair, and the oldest may begin before the journal does: a trim removes whole blocks.
struct journal_block {
  std::string journal;
  std::vector<journal_entry> entries;

  static constexpr std::string_view key_classes = "E";
  bytes storage_key() const { return entry_key(journal, entries.back().id); }
};

using journal_records = type_list<journal_record, journal_bucket, journal_key, journal_block>;
template <listed_in<journal_records> T>
struct record_list<T> : journal_records {};

// ---- happenings -----------------------------------------------------------------------------------------------------

struct journal_grew {
  std::string journal;
  std::uint64_t last = 0;
};

/// The first entry still there, or the next id that could be.
struct journal_trimmed {
  std::string journal;
  std::uint64_t first = 0;
};

using journal_happenings = type_list<journal_grew, journal_trimmed>;
template <listed_in<journal_happenings> T>
struct happening_list<T> : journal_happenings {};

}  // namespace coterie::machine
