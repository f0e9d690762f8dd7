// Queues as plain data: commands and records (docs/services/queues.md, docs/internals/decisions/0022). Times go by
// turn::lived, except for `created`, `not_before` and those named `..._stamp`, which go by turn::stamp. This file must
// not depend on how commands are applied or encoded.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/bytes.hpp"
#include "base/ids.hpp"
#include "base/time.hpp"
#include "machine/happening.hpp"
#include "machine/limits.hpp"
#include "machine/types.hpp"

namespace coterie::machine {

inline constexpr std::size_t priorities = 10;

struct queue_options {
  std::uint32_t attempts = 10;
  milliseconds pause{10'000}, longest_pause{3'600'000}, key_window{600'000}, warn_age{3'600'000};
  std::uint64_t most_entries = 1'000'000, most_bytes = 1u << 30, warn_length = 100'000;
  friend bool operator==(const queue_options&, const queue_options&) = default;
};

/// The settings that queue_control changes individually. queue_set leaves them alone, so an application that declares
/// its options at startup does not undo an operator's change. Zero switches a setting off.
struct queue_controls {
  bool paused = false;
  std::uint32_t max_concurrency = 0;
  std::uint32_t rate_limit = 0;  ///< The maximum number of deliveries in any `rate_period`.
  milliseconds rate_period{1'000}, handler_timeout{0}, result_ttl{0};
  std::string on_failure{};  ///< The queue that receives a notice for each entry that is dead-lettered or expires.
  friend bool operator==(const queue_controls&, const queue_controls&) = default;
};

struct queue_item {
  std::string type{}, message{}, key{}, group{};
  std::uint8_t priority = 4;
  milliseconds delay{0}, expires{0};  ///< from when it is added; it never expires with 0
  milliseconds handler_timeout{0};    ///< If it is not 0, it overrides the queue's.
  std::string traceparent{};
  bool binary = false;     ///< The message need not be UTF-8.
  wall_time not_before{};  ///< If it is not 0, it takes the place of `delay`.
  std::string tracestate{};
  std::uint32_t attempts = 0;  ///< If it is not 0, it overrides the queue's.
};
/// What counts for queue_options::most_bytes.
inline std::size_t bytes_of(const queue_item& i) {
  return i.type.size() + i.message.size() + i.key.size() + i.group.size() + i.traceparent.size() + i.tracestate.size();
}

/// Where an entry is.
enum class entry_place : std::uint8_t {
  line,    ///< it is due, and waits with those of its priority
  behind,  ///< it waits for an earlier one of its group
  later,   ///< it waits for its time
  aside,   ///< it waits for a person
  taken,
  finished,   ///< It is kept only for queue_controls::result_ttl.
  scheduled,  ///< It waits for queue_item::not_before, which an outage does not postpone.
};
/// Returns true if the lane is sorted by the time at which its entries become ready.
constexpr bool is_delayed(entry_place p) { return p == entry_place::later || p == entry_place::scheduled; }

/// How a finished entry ended, or why the handler of an active entry was asked to stop.
enum class entry_fate : std::uint8_t { none, timed_out, cancelled, completed, expired };

/// The parts of a card that most waiting entries do not need. They are used from level 5 on.
struct entry_details {
  milliseconds handler_timeout{0};
  wall_time started{};  ///< The time of the last delivery.
  entry_fate fate = entry_fate::none;
  wall_time decided{};                         ///< When the entry got its fate, or was dead-lettered.
  std::vector<session_epoch> failed_by{};      ///< The last few workers at which it failed, the most recent one last.
  std::string worker{}, progress{};            ///< Both belong to the last delivery.
  std::string result{};                        ///< Only the row that is filed by id has it.
  wall_time started_stamp{}, decided_stamp{};  ///< These are set from level 6 on.
  bool keeps_timeout = false;  ///< The entry was cancelled at level 6 or above, so its handler timeout still applies.
  /// These are set from level 6 on. `failures` is the number of the next entry_attempt.
  std::uint32_t attempts = 0, postponements = 0, failures = 0;
  /// The log index at which the handler timed out, until queue_confirm_stop shows that its worker is alive.
  log_index unconfirmed_stop{};
  friend bool operator==(const entry_details&, const entry_details&) = default;
  bool empty() const { return *this == entry_details{}; }
};

/// What apply knows of an entry: all but its texts.
struct entry_card {
  std::uint64_t id = 0;
  entry_place place = entry_place::line;
  std::uint64_t order = 0;  ///< in its lane: a tick of the queue; its time if is_delayed(); its id when it is aside
  std::uint8_t priority = 0;
  std::string group{};
  std::uint32_t size = 0;  ///< as of bytes_of()
  std::uint32_t attempt = 1, losses = 0;
  wall_time due{};   ///< since when, or from when on
  wall_time ends{};  ///< zero = never
  std::string error{};
  session_epoch session{};  ///< who has taken it
  std::uint64_t fence = 0;  ///< of that taking
  entry_details details{};
  wall_time due_stamp{};  ///< From level 6 on, it is set as soon as an outage can no longer postpone `due`.
};

inline std::size_t bytes_of(const entry_card& c) {
  return 128 + c.group.size() + c.error.size() + c.details.worker.size() + c.details.progress.size();
}

/// The state of an entry as users see it.
enum class entry_state : std::uint8_t { ready, blocked, delayed, active, dead, completed, cancelled, expired };
inline constexpr std::array<std::string_view, 8> entry_state_names{"ready", "blocked",   "delayed",   "active",
                                                                   "dead",  "completed", "cancelled", "expired"};
entry_state state_of(const entry_card&);
/// Returns true if an entry in this state is never delivered again, unless somebody retries it.
constexpr bool is_final(entry_state s) { return s >= entry_state::dead; }

/// A set of states, with one bit for each.
using entry_states = std::uint8_t;
inline constexpr entry_states all_entry_states = 0xff;
constexpr entry_states bit_of(entry_state s) { return static_cast<entry_states>(1u << static_cast<unsigned>(s)); }

/// Names the cards that follow one another on the disk: those of one priority, of one group, or all in one of the
/// other places.
struct lane_name {
  entry_place place = entry_place::line;
  std::uint8_t priority = 0;  ///< only of a line
  std::string group{};        ///< only of those behind
  friend auto operator<=>(const lane_name&, const lane_name&) = default;
};
lane_name lane_of(const entry_card&);
/// The order of a card that is later, and back.
std::uint64_t order_of_time(wall_time);
wall_time time_of_order(std::uint64_t);

/// Accepts 1 to 255 characters from [a-z0-9_.-]. The name may also need a feature level; see queue_level().
result<void> check_queue(std::string_view name);
result<void> check_item(const queue_item&, const limits&);
/// Refuses a backoff, other than the default, that its maximum would cut. Only the node that receives the request
/// checks this, because earlier versions have committed such options.
result<void> check_backoff(const queue_options&);

// ---- commands -------------------------------------------------------------------------------------------------------

/// Returns the feature level that a queue with this name needs.
constexpr feature_level queue_level(std::string_view name) {
  return name.find('-') == name.npos ? level_with::queues : level_with::queue_hyphens;
}

/// Returns the feature level that the item's options need.
inline feature_level level_of(const queue_item& i) {
  return std::max(
      {level_if(i.handler_timeout.count() != 0 || !i.traceparent.empty() || i.binary, level_with::queue_control),
       level_if(i.not_before != wall_time(), level_with::absolute_entry_times),
       level_if(!i.tracestate.empty(), level_with::trace_states),
       level_if(i.attempts != 0, level_with::attempt_history)});
}

inline feature_level level_for_add(std::string_view queue, const std::vector<queue_item>& items,
                                   log_index resent_after) {
  auto level = std::max(queue_level(queue), level_if(bool(resent_after), level_with::safe_resends));
  for (const auto& item : items) level = std::max(level, level_of(item));
  return level;
}

struct queue_set {
  std::string queue;
  queue_options options{};
  command_traits traits() const {
    return {queue_level(queue), sender::any_node, effect::changes_data, resubmit::if_asked, own_entry};
  }
};

/// Removes a queue with all its entries and keys; refused while it has workers. Answer: value = 1 when it was there;
/// below level 5, `unavailable` with a value if only some of its keys were removed.
struct queue_drop {
  std::string queue;
  command_traits traits() const {
    return {queue_level(queue), sender::any_node, effect::changes_data, resubmit::if_asked, own_entry};
  }
};

/// All or none. Answer: value = first id, value2 = last id; with a key that was known `ids` has those of all items.
struct queue_add {
  std::string queue;
  std::vector<queue_item> items{};
  log_index resent_after{};  ///< See journal_append::resent_after.
  command_traits traits() const {
    auto size = queue.size();
    for (const auto& item : items) size += bytes_of(item);
    return {level_for_add(queue, items, resent_after), sender::any_node, effect::adds_data, resubmit::if_asked,
            shared_entry(size, items.size(), {"queue", queue})};
  }
};

/// The header's session does so many entries at a time; 0 = no more.
struct queue_work {
  std::string queue;
  std::uint32_t places = 0;
  command_traits traits() const {
    return {queue_level(queue), sender::any_node, effect::housekeeping, resubmit::if_asked, own_entry};
  }
};

enum class work_outcome : std::uint8_t {
  done,
  failed,
  refused,
  handed_back,  ///< it was not begun, or asked to stop: no attempt
  lost,         ///< its worker is gone without a word
  postponed,    ///< It is delayed without using an attempt.
};

/// An exception. A failure consists of the one that the handler raised, followed by its causes.
struct failure_part {
  std::string type{}, message{}, stack{};
};

/// Formats a failure as a stack trace with its causes, within limits::failure_bytes. Job runs keep it as their output.
std::string stack_trace_of(std::vector<failure_part>);

struct entry_end {
  std::uint64_t id = 0, fence = 0;
  work_outcome what = work_outcome::done;
  std::string message{};                ///< The error, or the result if the entry is done.
  std::optional<milliseconds> pause{};  ///< after a failure; nullopt = as the queue says
  std::vector<failure_part> failure{};
};

inline std::size_t bytes_of(const entry_end& e) {
  auto size = e.message.size();
  for (const auto& part : e.failure) size += part.type.size() + part.message.size() + part.stack.size();
  return size;
}

/// Reduces a worker's outcome, which must never be refused, to what the limits allow.
void fit_to_limits(entry_end&, const limits&);

/// Each counts only with the session and the fence of the delivery. Any session may end a detached_delivery.
struct queue_end {
  std::string queue;
  std::vector<entry_end> ends{};
  command_traits traits() const {
    auto size = queue.size();
    auto level = queue_level(queue);
    for (const auto& e : ends) {
      size += bytes_of(e);
      if (e.what == work_outcome::postponed || !e.failure.empty()) level = level_with::attempt_history;
    }
    return {level, sender::any_node, effect::changes_data, resubmit::if_asked, shared_entry(size, ends.size(), {})};
  }
};

/// By the leader: the first cards of a lane, as it read them from its disk when the queue's clock stood at `seen`. It
/// is void if the lane was loaded since, and ends before the first card that was removed since. The cards of finished
/// entries are erased instead of loaded.
struct queue_load {
  std::string queue;
  lane_name lane{};
  std::uint64_t seen = 0;
  std::vector<entry_card> cards{};
  std::uint64_t next = 0;  ///< For delayed and finished entries, the order of the first one after `cards`.
  command_traits traits() const {
    auto size = queue.size();
    for (const auto& c : cards) size += bytes_of(c);
    return {queue_level(queue), sender::leader_only, effect::changes_data, resubmit::if_asked,
            shared_entry(size, 1 + cards.size(), {})};
  }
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
  command_traits traits() const {
    return {queue_level(queue), sender::any_node, effect::changes_data, resubmit::if_asked, own_entry};
  }
};
enum class order_outcome : std::uint8_t {
  nothing,  ///< there is no such entry, or it is not aside and was to be tried again
  done,
  moved,  ///< it may be elsewhere by now: look again
};

/// By the leader: keys whose time is over go, some at a time.
struct queue_forget_keys {
  static constexpr command_traits traits() {
    return {level_with::queues, sender::any_node, effect::changes_data, resubmit::if_asked, own_entry};
  }
};

/// Creates the queue if necessary, and changes the given members of its queue_controls.
struct queue_control {
  std::string queue;
  std::optional<bool> paused{};
  std::optional<std::uint32_t> max_concurrency{}, rate_limit{};
  std::optional<milliseconds> rate_period{}, handler_timeout{}, result_ttl{};
  std::optional<std::string> on_failure{};
  command_traits traits() const {
    return {on_failure ? level_with::failure_notices : level_with::queue_control, sender::any_node,
            effect::changes_data, resubmit::if_asked, own_entry};
  }
};

/// The leader proposes this at queue::next_tick(), so that the queue notices the passing of time.
struct queue_tick {
  std::string queue;
  static constexpr command_traits traits() {
    return {level_with::queue_control, sender::leader_only, effect::changes_data, resubmit::if_asked, own_entry};
  }
};

/// Reports that the workers of these entries were alive after the log reached `seen`, which starts the grace period of
/// each handler that had timed out by then. Without it, the delivery ends with its session and counts as lost.
struct queue_confirm_stop {
  std::string queue;
  std::vector<std::uint64_t> ids{};
  log_index seen{};
  static constexpr command_traits traits() {
    return {level_with::confirmed_timeouts, sender::any_node, effect::changes_data, resubmit::if_asked, own_entry};
  }
};

/// Replaces the own options of an active entry, and withdraws a timeout that has passed. Fails with errc::lock_lost if
/// the delivery has ended or was cancelled.
struct queue_set_delivery {
  std::string queue;
  std::uint64_t id = 0, fence = 0;
  milliseconds handler_timeout{0};
  std::uint32_t attempts = 0;
  static constexpr command_traits traits() {
    return {level_with::delivery_options, sender::any_node, effect::changes_data, resubmit::if_asked, own_entry};
  }
};

struct entry_progress {
  std::uint64_t id = 0, fence = 0;
  std::string text{};
};

/// Makes a transaction depend on a delivery of a queue entry, whose fencing token must be current.
struct delivery_guard {
  std::string queue;
  std::uint64_t id = 0, fence = 0;
  bool completes = false;  ///< The transaction also completes the entry, with this result.
  std::string result{};
};

/// Fails with errc::lock_lost if none of the deliveries is current.
struct queue_progress {
  std::string queue;
  std::vector<entry_progress> reports{};
  static constexpr command_traits traits() {
    return {level_with::queue_control, sender::any_node, effect::changes_data, resubmit::if_asked, own_entry};
  }
};

enum class entry_action : std::uint8_t {
  retry,   ///< Makes a dead-lettered or delayed entry ready.
  cancel,  ///< Finishes an entry as `cancelled`. An active entry stays active until its handler has stopped.
  purge,   ///< Cancels an active entry, and deletes any other.
};
/// Returns the states in which the action has an effect.
entry_states states_for(entry_action);

struct entry_target {
  std::uint64_t id = 0;
  std::optional<entry_card> card{};  ///< As in queue_order.
  std::string key{};                 ///< The entry's idempotency key, if it is to be released.
};

/// Applies an action to each target that is in one of the states. The answer has their ids, and its value is the first
/// target that has moved since `seen`, or 0. The caller reads again from there. A retry stops at that target to
/// preserve the order. The other actions skip the active entries after it, which the caller would find a second time.
struct queue_change {
  std::string queue;
  entry_action action = entry_action::retry;
  entry_states states = all_entry_states;
  std::uint64_t seen = 0;
  std::vector<entry_target> targets{};
  command_traits traits() const {
    auto size = queue.size();
    for (const auto& t : targets) size += sizeof t.id + t.key.size() + (t.card ? bytes_of(*t.card) : 0);
    return {level_with::queue_control, sender::any_node, effect::changes_data, resubmit::if_asked,
            shared_entry(size, targets.size(), {"updates", queue})};
  }
};

/// Forgets an idempotency key. The answer's value is 1 if the key was in effect.
struct queue_release_key {
  std::string queue, key;
  static constexpr command_traits traits() {
    return {level_with::queue_control, sender::any_node, effect::changes_data, resubmit::if_asked, own_entry};
  }
};

using queue_commands = type_list<queue_set, queue_drop, queue_add, queue_work, queue_end, queue_load, queue_order,
                                 queue_forget_keys, queue_control, queue_tick, queue_progress, queue_change,
                                 queue_release_key, queue_confirm_stop, queue_set_delivery>;
template <listed_in<queue_commands> T>
struct command_list<T> : queue_commands {};
result<void> check(queue_commands, const command_body&, const limits&);

// ---- records --------------------------------------------------------------------------------------------------------

/// The cards of a lane from this order on begin here.
bytes lane_key(std::string_view queue, const lane_name&, std::uint64_t order);
bytes lane_key(std::string_view queue, const entry_card&);  ///< filing::in_lane
bytes card_key(std::string_view queue, std::uint64_t id);   ///< filing::by_id
bytes text_key(std::string_view queue, std::uint64_t id);
bytes attempt_key(std::string_view queue, std::uint64_t id, std::uint32_t number);
/// All keys of a queue with that class letter are in [first, second).
std::pair<bytes, bytes> queue_keys(char letter, std::string_view queue);

/// What memory knows of a lane's cards on the disk.
struct lane_record {
  std::uint64_t count = 0;
  std::uint64_t from = 0;     ///< none of them has a lower order
  std::uint64_t shrunk = 0;   ///< The queue's clock when the lane was last loaded, or `removed` if that is later.
  std::uint64_t removed = 0;  ///< The clock when the lane began, or when a card was removed from it below level 6.
  std::uint64_t loaded = 0;   ///< no card of this order, or a higher one, has ever been loaded
  bool blocked = false;       ///< its first card begins a group, and there were too many of them
  wall_time blocked_due{};    ///< when that card, or about the first of a group, became due; from level 5 on
};

struct queue_worker {
  std::uint32_t places = 0;
  std::uint64_t served = 0;  ///< the queue's clock when it last got an entry
  // These are set from level 5 on.
  wall_time served_at{}, succeeded_at{};
  std::string name{};
};

/// A delivery that outlasted its timeout, or whose entry was completed by a transaction, while its handler was still
/// running. It occupies a slot of its session until the worker reports an outcome, which is ignored.
struct detached_delivery {
  session_epoch session{};
  std::uint64_t id = 0;
  bool timed_out = false;
  log_index since{};
};

/// The deliveries of a tenth of the rate period. They count toward the rate limit until a period after the last one.
struct rate_bucket {
  wall_time last{};
  std::uint32_t count = 0;
};

/// Entries since the queue was made.
struct queue_totals {
  std::uint64_t added = 0, done = 0, failed = 0, expired = 0, cancelled = 0, timed_out = 0;
};

struct queue_record {
  std::string name;
  queue_options options{};
  /// Each tick is a fence, an order or a mark, larger than all before it: also than those of a dropped queue of this
  /// name, and of the cluster that this one was restored from.
  std::uint64_t clock = 0;
  std::uint64_t entries = 0, bytes = 0;  ///< These include dead letters, but not finished entries.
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
  queue_controls controls{};
  std::vector<rate_bucket> recent{};
  std::map<std::uint64_t, detached_delivery> detached{};  ///< By fencing token.
  lane_record finished{};
  std::uint64_t finished_bytes = 0, last_finished = 0;  ///< The latter is the highest order in that lane.
  // The remaining members are set from level 6 on.
  lane_record scheduled{};
  std::uint64_t scheduled_grown = 0, scheduled_lowest = ~0ull;  ///< These work like later_grown and later_lowest.
  std::uint64_t forgotten_removal = 0;  ///< The clock of the newest queue_removal that is no longer stored.
  log_index forgotten_key{};            ///< See journal_record::forgotten_key.
  std::uint64_t kept_attempts = 0;      ///< The number of entry_attempt records.
  /// The failed and lost deliveries since the last success. Only health reports use it. Earlier versions count it
  /// differently, so it is not part of the digest.
  std::uint64_t failure_streak = 0;

  static constexpr std::string_view key_classes = "u";
  coterie::bytes storage_key() const { return name_key('u', name); }
};

/// The entries that one command took from the disk other than by a load. Earlier reads of them are out of date.
struct queue_removal {
  std::string queue;
  std::uint64_t clock = 0;
  wall_time time{};
  std::vector<std::uint64_t> ids{};

  static constexpr std::string_view key_classes = "r";
  bytes storage_key() const { return name_number_key('r', queue, clock); }
};

/// A failure notice that waits for room in the queue's target.
struct queue_notice {
  std::string queue;
  std::uint64_t clock = 0;
  std::string message{};

  static constexpr std::string_view key_classes = "n";
  bytes storage_key() const { return name_number_key('n', queue, clock); }
};

/// A group with an entry in line, taken or waiting for its retry: its head. Without one the next is on the disk.
struct queue_group {
  std::string queue, name;
  std::uint64_t head = 0;
  lane_record behind{};

  static constexpr std::string_view key_classes = "p";
  bytes storage_key() const { return name_key('p', queue, name); }
};

struct queue_key {
  std::string queue, key;
  std::uint64_t id = 0;
  wall_time until{};
  log_index stored{};  ///< It is set from level 6 on.

  static constexpr std::string_view key_classes = "d";
  bytes storage_key() const { return name_key('d', queue, key); }
};

/// How a card is filed. One that is on the disk alone stands twice there.
enum class filing : std::uint8_t { in_memory, in_lane, by_id };
struct filed_card {
  std::string queue;
  filing how = filing::in_memory;
  entry_card card{};

  static constexpr std::string_view key_classes = "tLP";  // in the order of `filing`
  char key_class() const { return key_classes[static_cast<std::size_t>(how)]; }
  bytes storage_key() const {
    return how == filing::in_lane ? lane_key(queue, card) : name_number_key(key_class(), queue, card.id);
  }
};

/// What never changes of an entry.
struct entry_text {
  std::string queue;
  std::uint64_t id = 0;
  wall_time created{};
  std::string type{}, message{}, key{};
  milliseconds delay{0}, expires{0};
  std::string traceparent{};
  bool binary = false;
  std::string tracestate{};

  static constexpr std::string_view key_classes = "T";
  bytes storage_key() const { return text_key(queue, id); }
};

enum class attempt_outcome : std::uint8_t { failed, rejected, timed_out, lost };
inline constexpr std::array<std::string_view, 4> attempt_outcome_names{"failed", "rejected", "timed_out", "lost"};

/// An unsuccessful delivery. It is not part of the card, because cards are kept in memory and pass through the log.
struct entry_attempt {
  std::string queue;
  std::uint64_t id = 0;
  std::uint32_t number = 0, attempt = 1;
  attempt_outcome outcome = attempt_outcome::failed;
  wall_time started{}, finished{};  ///< These go by turn::stamp.
  std::string worker{}, error{};
  std::vector<failure_part> failure{};

  static constexpr std::string_view key_classes = "F";
  bytes storage_key() const { return attempt_key(queue, id, number); }
};

using queue_records =
    type_list<queue_record, queue_group, queue_key, queue_removal, filed_card, entry_text, entry_attempt, queue_notice>;
template <listed_in<queue_records> T>
struct record_list<T> : queue_records {};

// ---- happenings -----------------------------------------------------------------------------------------------------

/// The card names the session that got it.
struct entry_taken {
  std::string queue;
  entry_card card;
  std::shared_ptr<const entry_text> text;  ///< null: this node has it on its disk alone
};

struct entry_put_aside {
  std::string queue;
  std::uint64_t id = 0;
  std::string error;
};

/// The entry was cancelled or has timed out, so its handler should stop.
struct entry_stopped {
  std::string queue;
  session_epoch session;
  std::uint64_t fence = 0;
};

/// An entry has finished or was removed. Only queues that keep results report this.
struct entry_finished {
  std::uint64_t id = 0;
};

using queue_happenings = type_list<entry_taken, entry_put_aside, entry_stopped, entry_finished>;
template <listed_in<queue_happenings> T>
struct happening_list<T> : queue_happenings {};

}  // namespace coterie::machine
