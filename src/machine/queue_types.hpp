// Queues as plain data: commands and records (docs/services/queues.md, docs/internals/decisions/0022). All times but
// `created` go by turn::lived. Knows nothing of how they are applied, or of how bytes look.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/bytes.hpp"
#include "base/ids.hpp"
#include "base/time.hpp"
#include "machine/command_traits.hpp"

namespace coterie::machine {

using milliseconds = std::chrono::milliseconds;

inline constexpr std::size_t priorities = 10;

struct queue_options {
  std::uint32_t attempts = 10;
  milliseconds pause{10'000}, longest_pause{3'600'000}, key_window{600'000}, warn_age{3'600'000};
  std::uint64_t most_entries = 1'000'000, most_bytes = 1u << 30, warn_length = 100'000;
  friend bool operator==(const queue_options&, const queue_options&) = default;
};

struct queue_item {
  std::string type{}, message{}, key{}, group{};
  std::uint8_t priority = 4;
  milliseconds delay{0}, expires{0};  ///< from when it is added; it never expires with 0
};
/// What counts for queue_options::most_bytes.
inline std::size_t bytes_of(const queue_item& i) {
  return i.type.size() + i.message.size() + i.key.size() + i.group.size();
}

/// Where an entry is.
enum class entry_place : std::uint8_t {
  line,    ///< it is due, and waits with those of its priority
  behind,  ///< it waits for an earlier one of its group
  later,   ///< it waits for its time
  aside,   ///< it waits for a person
  taken,
};

/// What apply knows of an entry: all but its texts.
struct entry_card {
  std::uint64_t id = 0;
  entry_place place = entry_place::line;
  std::uint64_t order = 0;  ///< in its lane: a tick of the queue; its time when it is later; its id when it is aside
  std::uint8_t priority = 0;
  std::string group{};
  std::uint32_t size = 0;  ///< as of bytes_of()
  std::uint32_t attempt = 1, losses = 0;
  wall_time due{};   ///< since when, or from when on
  wall_time ends{};  ///< zero = never
  std::string error{};
  session_epoch session{};  ///< who has taken it
  std::uint64_t fence = 0;  ///< of that taking
};

/// Names the cards that follow one another on the disk: those of one priority, of one group, or all that are later or
/// aside.
struct lane_name {
  entry_place place = entry_place::line;
  std::uint8_t priority = 0;  ///< only of a line
  std::string group{};        ///< only of those behind
  // NOLINTNEXTLINE(modernize-use-nullptr): clang-tidy 14 takes the 0 that the compiler compares with for a pointer
  friend auto operator<=>(const lane_name&, const lane_name&) = default;
};
lane_name lane_of(const entry_card&);
/// The order of a card that is later, and back.
std::uint64_t order_of_time(wall_time);
wall_time time_of_order(std::uint64_t);

// ---- commands, all from level 4 on ---------------------------------------------------------------------------------

/// Returns the feature level that a queue with this name needs.
constexpr feature_level queue_level(std::string_view name) {
  return name.find('-') == name.npos ? level_with::queues : level_with::queue_hyphens;
}

struct queue_set {
  std::string queue;
  queue_options options{};
  command_traits traits() const { return {.level = queue_level(queue)}; }
};

/// Removes a queue with all its entries and keys; refused while it has workers. Answer: value = 1 when it was there;
/// below level 5, `unavailable` with a value if only some of its keys were removed, and the command must be repeated.
struct queue_drop {
  std::string queue;
  command_traits traits() const { return {.level = queue_level(queue)}; }
};

/// All or none. Answer: value = first id, value2 = last id; with a key that was known `ids` has those of all items.
struct queue_add {
  std::string queue;
  std::vector<queue_item> items{};
  command_traits traits() const { return {.level = queue_level(queue), .grows_data = true}; }
};

/// The header's session does so many entries at a time; 0 = no more.
struct queue_work {
  std::string queue;
  std::uint32_t places = 0;
  command_traits traits() const { return {.level = queue_level(queue)}; }
};

enum class work_outcome : std::uint8_t {
  done,
  failed,
  refused,
  handed_back,  ///< it was not begun, or asked to stop: no attempt
  lost,         ///< its worker is gone without a word
};

struct entry_end {
  std::uint64_t id = 0, fence = 0;
  work_outcome what = work_outcome::done;
  std::string error{};
  std::optional<milliseconds> pause{};  ///< after a failure; nullopt = as the queue says
};

/// Each counts only with the session and the fence of the taking.
struct queue_end {
  std::string queue;
  std::vector<entry_end> ends{};
  command_traits traits() const { return {.level = queue_level(queue)}; }
};

/// By the leader: the first cards of a lane, as it read them from its disk when the queue's clock stood at `seen`. Void
/// when a card has left that lane since.
struct queue_load {
  std::string queue;
  lane_name lane{};
  std::uint64_t seen = 0;
  std::vector<entry_card> cards{};
  std::uint64_t next = 0;  ///< of those that are later: the order of the first one behind `cards`
  command_traits traits() const { return {.level = queue_level(queue)}; }
};

enum class entry_order : std::uint8_t { retry, remove };

/// What a person asks for an entry. A card that is not in memory comes along as in queue_load, and counts unless it may
/// have left its lane since. Answer: value = an order_outcome.
struct queue_order {
  std::string queue;
  std::uint64_t id = 0;
  entry_order what = entry_order::retry;
  std::uint64_t seen = 0;
  std::optional<entry_card> card{};
  command_traits traits() const { return {.level = queue_level(queue)}; }
};
enum class order_outcome : std::uint8_t {
  nothing,  ///< there is no such entry, or it is not aside and was to be tried again
  done,
  moved,  ///< it may be elsewhere by now: look again
};

/// By the leader: keys whose time is over go, some at a time.
struct queue_forget_keys {
  static constexpr command_traits traits() { return {.level = level_with::queues}; }
};

using queue_commands =
    type_list<queue_set, queue_drop, queue_add, queue_work, queue_end, queue_load, queue_order, queue_forget_keys>;

// ---- records -------------------------------------------------------------------------------------------------------

/// What memory knows of a lane's cards on the disk.
struct lane_record {
  std::uint64_t count = 0;
  std::uint64_t from = 0;     ///< none of them has a lower order
  std::uint64_t shrunk = 0;   ///< the queue's clock when a card last left the lane
  std::uint64_t removed = 0;  ///< the same, but not by a load
  std::uint64_t loaded = 0;   ///< no card of this order, or a higher one, has ever been loaded
  bool blocked = false;       ///< its first card begins a group, and there were too many of them
  wall_time blocked_due{};    ///< when that card became due; from level 5 on
};

struct queue_worker {
  std::uint32_t places = 0;
  std::uint64_t served = 0;  ///< the queue's clock when it last got an entry
};

/// Entries since the queue was made.
struct queue_totals {
  std::uint64_t added = 0, done = 0, failed = 0, expired = 0;
};

struct queue_record {
  std::string name;
  queue_options options{};
  /// Each tick is a fence, an order or a mark, larger than all before it: also than those of a dropped queue of this
  /// name, and of the cluster that this one was restored from.
  std::uint64_t clock = 0;
  std::uint64_t entries = 0, bytes = 0;  ///< all that it has, also aside
  std::array<lane_record, priorities> lines{};
  lane_record later{}, aside{};
  /// The clock when a card last became later, and the lowest order of those that did since the last load.
  std::uint64_t later_grown = 0, later_lowest = ~0ull;
  std::map<session_epoch, queue_worker> workers{};
  queue_totals totals{};
  std::uint64_t takings = 0;
  /// Entries that were done in this period of time, and in the one before.
  std::uint64_t period = 0, done_now = 0, done_before = 0;
  /// The sum of all changes of key_window. A key expires at queue_key::until plus this. From level 5 on.
  milliseconds key_shift{0};
  wall_time last_expiry{};  ///< no entry expires later; from level 5 on
};

/// A group with an entry in line, taken or waiting for its retry: its head. Without one the next is on the disk.
struct queue_group {
  std::string queue, name;
  std::uint64_t head = 0;
  lane_record behind{};
};

struct queue_key {
  std::string queue, key;
  std::uint64_t id = 0;
  wall_time until{};
};

/// How a card is filed. One that is on the disk alone stands twice there.
enum class filing : std::uint8_t { in_memory, in_lane, by_id };
struct filed_card {
  std::string queue;
  filing how = filing::in_memory;
  entry_card card{};
};

/// What never changes of an entry.
struct entry_text {
  std::string queue;
  std::uint64_t id = 0;
  wall_time created{};
  std::string type{}, message{}, key{};
  milliseconds delay{0}, expires{0};
};

/// The cards of a lane from this order on begin here.
bytes lane_key(std::string_view queue, const lane_name&, std::uint64_t order);
bytes lane_key(std::string_view queue, const entry_card&);  ///< filing::in_lane
bytes card_key(std::string_view queue, std::uint64_t id);   ///< filing::by_id
bytes text_key(std::string_view queue, std::uint64_t id);
/// All keys of a queue with that class letter are in [first, second).
std::pair<bytes, bytes> queue_keys(char letter, std::string_view queue);

}  // namespace coterie::machine
