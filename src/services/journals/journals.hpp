// Journals: what apply must know of them (bounds, counts, ages, idempotency keys). Entries themselves go out as writes,
// many in a block, and only the newest are kept. Ids come from one counter of the whole state
// (docs/services/journals.md, "One order"); removal is by age alone.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "machine/machine.hpp"
#include "services/journals/recent_entries.hpp"
#include "services/journals/types.hpp"

namespace coterie::machine {

/// The retained entries that follow a position.
struct journal_backlog {
  std::uint64_t count = 0;
  bool is_estimate = false;  ///< The position lies inside an age class whose ids are not consecutive.
  wall_time since{};         ///< The retention of the first entry counts from this time, on the scale of turn::lived.
};

class journal_table final : public service_state {
 public:
  using commands = journal_commands;
  using records = journal_records;
  using happenings = journal_happenings;

  using map = std::map<std::string, journal_record, std::less<>>;
  const map& all() const { return journals_; }
  /// Returns null if the journal does not exist.
  const journal_record* find(std::string_view name) const {
    const auto it = journals_.find(name);
    return it == journals_.end() ? nullptr : &it->second;
  }
  const recent_entries& recent() const { return recent_; }
  /// Returns the number of journals that cannot be freed to make room for new ones.
  std::size_t quota_used() const { return journals_.size() - freeable_.size(); }

  /// `last_id` is the counter that ids come from.
  answer append(turn&, journal_append&&, std::uint64_t& last_id, bool is_key_automatic = false);
  /// Describes the entries after an id. It reads no entry, and takes logarithmic time.
  journal_backlog backlog_after(const journal_record&, std::uint64_t id) const;
  /// Returns true if the journal remembers this idempotency key.
  bool knows(const std::string& journal, const std::string& key) const;
  /// Returns journal_record::forgotten_key, also for a journal that does not exist.
  log_index forgotten_key(const turn&, const std::string& journal) const;
  /// Returns true if all of these journals exist or can be created.
  bool has_room_for(const turn&, const std::set<std::string_view>& names) const;
  /// Keeps an empty journal from being freed. The same command must then append to it.
  void reserve(const std::string& journal);
  /// Returns the refusal for a journal that cannot be created.
  answer too_many(const turn&) const;
  /// Removes whole age classes up to the id, and of these only what is older than the journal keeps.
  answer trim(turn&, const journal_trim&);
  answer retain(turn&, const journal_retention&);
  answer limit_messages(turn&, const journal_message_limit&);

  /// The trims due at `lived`, longest due first, at most `max`.
  std::vector<journal_trim> trims_due(wall_time lived, std::size_t max) const;
  /// The earliest time after `lived` at which a trim becomes due.
  std::optional<wall_time> next_trim(wall_time lived) const;

  void restore(const journal_record&);
  void restore(const journal_bucket&);
  void restore(const journal_key&);
  /// After the last restore.
  void restored(const limits&);

  answer execute(turn&, command_body&) override;
  void load(const machine&, const record&) override;
  void loaded(machine&) override;
  void collect(std::vector<write>&) override;
  std::size_t unsaved() const override { return changed_.size() + changed_buckets_.size() + changed_keys_.size(); }
  void add_to(digest_builder&) const override;
  void release(turn&, session_epoch, bool) override {}
  bool owns(session_epoch) const override { return false; }
  void recall_work(turn&, const session_end&) override {}
  result<void> allows(const command_body&, const limits&) const override;
  void add_duties(const machine&, const outlook&, duty_plan&) const override;
  std::optional<wall_time> next_duty(const machine&, wall_time now) const override;

 private:
  struct age_class {
    std::uint64_t last = 0, count = 0;
    wall_time newest;
    std::uint64_t last_ordinal = 0;  // derived
  };
  struct known_key {
    id_range ids;
    log_index stored;
    bool automatic = false;
  };
  using key_ages = std::map<std::uint64_t, std::string_view>;  // first id -> key of detail::keys
  struct detail {
    std::map<std::uint64_t, age_class> buckets;  // by first id
    std::map<std::string, known_key, std::less<>> keys;
    std::array<key_ages, 2> keys_by_age;  // indexed by known_key::automatic; derived
    std::vector<journal_entry> block;     // the newest entries, until the block is full or collected
    std::size_t block_bytes = 0;
  };

  journal_record* find_or_create(turn&, const std::string& name);
  void note_freeable(const journal_record&, const limits&);
  void free_one(turn&);
  void write_block(std::vector<write>&, const std::string& journal, detail&);
  void add_to_bucket(turn&, const journal_record&, detail&, std::uint64_t first, std::uint64_t last, wall_time lived);
  void limit_ages(const journal_record&, detail&, wall_time lived);
  void remember_key(const turn&, journal_record&, detail&, const std::string& key, const known_key&);
  void forget_oldest_key(journal_record&, detail&, key_ages&);
  void link(const journal_record&, const detail&);
  void unlink(const journal_record&, const detail&);

  map journals_;
  std::map<std::string, detail, std::less<>> details_;  // the same keys as journals_
  std::size_t buckets_ = 0;                             // the total over all journals; derived
  std::set<std::pair<wall_time, std::string_view>>
      by_expiry_;  // when the oldest age class becomes removable; derived, keys of journals_
  std::set<std::pair<std::uint64_t, std::string_view>> freeable_;  // in the order of freeing; derived
  dirty_keys<std::string> changed_;
  dirty_keys<std::pair<std::string, std::uint64_t>> changed_buckets_;
  dirty_keys<std::pair<std::string, std::string>> changed_keys_;
  recent_entries recent_;
};

inline const journal_table& journals_in(const machine& m) { return m.state<journal_table>(); }

void add_fields(digest_builder&, const journal_record&);
void add_fields(digest_builder&, const journal_bucket&);
void add_fields(digest_builder&, const journal_key&);

}  // namespace coterie::machine
