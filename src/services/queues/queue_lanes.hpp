// Where the cards of one queue wait, and which is next. The first cards of each lane are in memory and all others on
// the disk alone, from where the leader loads them (docs/internals/decisions/0022). Knows nothing of workers, texts or
// keys.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "machine/digest.hpp"
#include "machine/turn.hpp"
#include "services/queues/types.hpp"

namespace coterie::machine {

/// The approximate size of an entry's row on the disk, without its strings.
inline constexpr std::uint32_t queue_row_bytes = 32;

/// Cards that the leader should read from its disk.
struct wanted_load {
  lane_name lane;
  std::uint64_t from = 0;
  std::size_t most = 0;
};

/// How many entries at the front of each priority were passed over.
using line_skips = std::array<std::uint8_t, priorities>;

struct blocked_group {
  std::string_view name;
  std::uint64_t head = 0;
  wall_time since{};
};

/// The entries that were removed from the disk since the queue's clock stood at `seen`.
struct later_removals {
  std::uint64_t seen = 0;
  bool are_known = true;             ///< It is false if the queue has forgotten some of them.
  std::vector<std::uint64_t> ids{};  ///< They are sorted.

  bool may_include(std::uint64_t id) const { return !are_known || std::binary_search(ids.begin(), ids.end(), id); }
};

/// Records the stamp that corresponds to the card's `due` now, so that later outages do not move it.
void fix_due(const turn&, entry_card&);

class queue_lanes {
 public:
  /// The lanes change its clock and its lane records, and nothing else of it.
  queue_record record;

  /// The queue is new: no mark of an earlier one counts.
  void begin(const turn&);
  std::uint64_t tick(const turn&);

  // ---- cards come and go; those that are passed by value are in no lane ----
  /// It has become due.
  void arrive(turn&, entry_card);
  /// It waits until `due`, and its group with it if it is the head.
  void postpone(turn&, entry_card);
  /// Makes a new entry wait until the stamp `not_before`.
  void schedule(turn&, entry_card, wall_time not_before);
  void put_aside(turn&, entry_card);
  void keep_finished(turn&, entry_card);
  /// The entry is over, or aside: if it was the head of its group, the next one is.
  void leave_group(const entry_card&);
  bool any_in_line() const;
  /// Returns the first entry of the highest priority, or the one that has been ready longest, or null.
  const entry_card* next_in_line(bool due_longest, const line_skips&) const;
  /// Makes a ready entry active. It stays in memory.
  entry_card& take(std::uint64_t id);
  /// Returns a card in memory, and marks it for saving. The caller must not change its position.
  entry_card& change(std::uint64_t id);
  /// A taken one is in line again, where it was.
  entry_card& give_back(std::uint64_t id);
  /// Takes a card out of memory.
  entry_card extract(std::uint64_t id);
  later_removals removals_since(std::uint64_t seen) const;
  /// Returns false if a card that was read from disk before these removals may have left its lane since.
  bool is_still_filed(const entry_card&, const later_removals&) const;
  /// Takes such a card from the disk, which invalidates earlier reads of it (below level 6, of its whole lane). Fails
  /// if the lane is empty.
  bool extract_filed(turn&, const entry_card&);
  /// Shortens a load so that it ends before the first card that may have been removed since it was read.
  void cut_at_removed(queue_load&) const;
  /// Forgets the removals from before that time, and the oldest ones beyond `max_ids` entries.
  void forget_removals(wall_time before, std::size_t max_ids);
  /// Returns the time of the newest removal that is remembered.
  std::optional<wall_time> last_removal() const;
  /// Takes the first finished card from the disk. Like a load, this invalidates only reads of the lane's front.
  void evict(turn&, const entry_card&);
  /// False when it is void.
  bool load(turn&, queue_load&&);

  // ---- what stands there ----
  const std::map<std::uint64_t, entry_card>& in_memory() const { return cards_; }
  const entry_card* find(std::uint64_t id) const;
  const lane_record* find_lane(const lane_name&) const;
  /// Entries that wait for nothing but a worker, or a load.
  std::uint64_t due() const;
  std::optional<wall_time> due_since() const;
  /// Returns the group whose next entry has been blocked longest. This visits every group.
  std::optional<blocked_group> longest_blocked() const;
  bool wants_load(const limits&) const;
  /// Lines, then at most so many groups, the oldest first. Those that are later go by their time alone.
  std::vector<wanted_load> wanted_loads(const limits&, std::size_t groups) const;

  void restore(const entry_card& c) { cards_.insert_or_assign(c.id, c); }
  void restore(const queue_group&);
  void restore(const queue_removal&);
  /// After the last restore.
  void restored();
  /// Collects cards, groups and removals.
  void collect(std::vector<write>&);
  std::size_t unsaved() const { return changed_cards_.size() + changed_groups_.size() + changed_removals_.size(); }
  void add_to(digest_builder&) const;

 private:
  struct group {
    std::uint64_t head = 0;
    lane_record behind{};
    std::set<std::pair<std::uint64_t, std::uint64_t>> next{};  // order and id of those in memory; derived
  };
  using groups = std::map<std::string, group, std::less<>>;

  bool is_head(const entry_card&) const;
  lane_record new_lane() const { return {.shrunk = record.clock, .removed = record.clock}; }
  bool may_begin(const entry_card&, const limits&) const;
  bool is_short(std::size_t priority, const limits&) const;
  void admit(turn&, entry_card);
  void keep(entry_card);
  void link(const entry_card&);
  void file(turn&, entry_card);
  void note_removal(turn&, std::uint64_t id);
  void unfile(turn&, lane_record&, const entry_card&);
  void unfile_loaded(turn&, lane_record&, const entry_card&);
  lane_record* change_lane(const lane_name&);
  void on_headless(groups::iterator);
  void load_line(turn&, lane_record&, std::vector<entry_card>&&);
  void load_group(turn&, groups::iterator, std::vector<entry_card>&&);
  void load_delayed(turn&, lane_record&, queue_load&&);

  std::map<std::uint64_t, entry_card> cards_;
  groups groups_;
  std::map<std::uint64_t, queue_removal> removals_;  // by clock
  // Derived.
  std::size_t removed_ids_ = 0;
  std::array<std::set<std::pair<wall_time, std::uint64_t>>, priorities> lines_;  // since when due, and id
  std::set<std::pair<std::uint64_t, std::string>> headless_;  // groups that wait for a load, by lane_record::from
  std::size_t behind_ = 0;                                    // cards in memory behind a head
  passing_keys<std::uint64_t> changed_cards_, changed_removals_;
  passing_keys<std::string> changed_groups_;
};

void add_fields(digest_builder&, const lane_record&);
void add_fields(digest_builder&, const queue_record&);
void add_fields(digest_builder&, const queue_removal&);
void add_fields(digest_builder&, const queue_group&);
void add_fields(digest_builder&, const entry_card&);

}  // namespace coterie::machine
