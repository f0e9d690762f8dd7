// Requests and responses for queues. They are plain data, declared as wire/operation.hpp describes.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/limit_kind.hpp"
#include "services/queues/types.hpp"
#include "wire/request.hpp"

namespace coterie::wire {

struct working {
  std::uint64_t worker = 0;  ///< names it in end_work
};

struct queue_entry {
  machine::queue_item item{};
  std::uint64_t id = 0, fence = 0;
  std::uint32_t attempt = 1;  ///< of one that is aside: its last
  wall_time created{};
  std::string error{};  ///< the last one
  /// This is unset before the first delivery, and if the last one was stored below level 6.
  std::optional<std::uint32_t> postponements{};
};

/// Begin it now, and end it by end_entry. Epoch and deadlines are as of lock_granted.
struct entry_given {
  queue_entry entry{};
  session_epoch epoch{};
  std::int64_t deadline_raw_ns = 0, deadline_boot_ns = 0;

  std::size_t payload_size() const { return entry.item.message.size(); }
};

/// The lease is over, the node stops or passivates, or the entry was cancelled or has timed out. The handler should
/// stop. If the lease is over or the node stops, another worker may get the entry at the last deadline.
struct stop_entry {
  std::uint64_t fence = 0;
};

struct running_entry {
  std::uint64_t id = 0;
  std::uint32_t attempt = 1;
  wall_time began{};
  std::string progress{};
};

struct worker_info {
  std::string name;  ///< A node's name, or APPLICATION/INSTANCE.
  std::uint32_t concurrency = 0, active = 0;
  std::uint32_t stopping = 0;  ///< Handlers that were cancelled or have timed out, and have not returned yet.
};

struct queue_info {
  std::string name;
  machine::queue_options options{};
  std::uint64_t due = 0;     ///< wait for nothing but a worker
  std::uint64_t behind = 0;  ///< wait for an earlier entry of their group
  std::uint64_t later = 0;   ///< wait for their time, or their retry
  std::uint64_t taken = 0, aside = 0, bytes = 0;
  std::uint64_t places = 0;             ///< of all workers that get entries
  std::chrono::milliseconds oldest{0};  ///< The longest time for which an entry has been ready or blocked.
  double rate = 0;                      ///< done in a second, lately
  machine::queue_totals totals{};
  std::string warning{};              ///< See warning_of() in queue_conditions.hpp.
  std::vector<running_entry> here{};  ///< on the answering node; only when the queue was asked for by name
  machine::queue_controls controls{};
  std::uint64_t finished = 0;          ///< Entries that are kept for the result TTL.
  std::vector<worker_info> workers{};  ///< The first 100; only when the queue was asked for by name.
  std::uint64_t failure_streak = 0;    ///< The failed and lost deliveries since the last success.

  std::uint64_t length() const { return due + behind + later; }
};

struct queue_list {
  std::vector<queue_info> queues{};

  std::size_t payload_size() const { return queues.size() * described_item; }
};

struct entry_list {
  std::vector<queue_entry> entries{};
  bool more = false;       ///< others follow: a page has at most 1 000 entries, and about 8 MiB
  std::uint64_t next = 0;  ///< then: list_aside::after of the next page

  std::size_t payload_size() const {
    std::size_t n = 0;
    for (const auto& e : entries) n += item_overhead + e.item.message.size();
    return n;
  }
};

struct queue_changed {
  bool is = false;  ///< false: there was nothing to do it to
};

/// The entries with after < id < before. A response returns the part of the range that it has not covered.
struct entry_range {
  std::uint64_t after = 0, before = ~0ull;

  static entry_range of(std::uint64_t id) { return {id - 1, id + 1}; }
  bool empty() const { return after >= before || after + 1 == before; }
};

/// Selects the entries that meet all conditions.
struct entry_filter {
  entry_range range{};
  machine::entry_states states = machine::all_entry_states;
  bool failed = false;  ///< The entry has an error.
  std::string group{}, type{};
  std::string search{};  ///< A substring of the type, message, key, group, error or worker, ignoring ASCII case.
};

/// An entry in any state. A time that does not apply is zero.
struct entry_status {
  queue_entry entry{};
  machine::entry_state state = machine::entry_state::ready;
  bool stopping = false;  ///< It is active, but was cancelled or has timed out.
  std::uint32_t losses = 0;
  wall_time due{}, started{}, finished{};
  std::string worker{}, progress{}, result{};
  bool has_history = false;  ///< get_entry_history has something to return.
};

/// Returns the failure of a wait for this entry if its result was discarded, which is the only error that a completed
/// entry can have.
inline std::optional<failure> discarded_result(const std::string& queue, const entry_status& s) {
  if (s.state != machine::entry_state::completed || s.entry.error.empty()) return std::nullopt;
  return limit_failure(limit_kind::stored_data,
                       "entry " + std::to_string(s.entry.id) + " of the queue '" + queue + "' completed, but " +
                           s.entry.error +
                           ": let the handler store large results elsewhere, and return their location");
}

struct entry_history {
  std::vector<machine::entry_attempt> attempts{};  ///< The oldest one is first.

  std::size_t payload_size() const { return attempts.size() * machine::limits().failure_bytes; }
};

/// A page may be short or empty although more entries match. The listing is complete when `rest` is empty.
struct entry_page {
  std::vector<entry_status> entries{};
  entry_range rest{};

  std::size_t payload_size() const {
    std::size_t n = 0;
    for (const auto& e : entries) n += described_item + e.entry.item.message.size() + e.result.size();
    return n;
  }
};

struct entries_changed {
  std::vector<std::uint64_t> ids{};
  entry_range rest{};

  static constexpr std::size_t payload_size() { return 0; }
};

using queue_responses = type_list<working, entry_given, stop_entry, queue_list, entry_list, queue_changed, entry_page,
                                  entries_changed, entry_history>;
template <listed_in<queue_responses> T>
struct response_list<T> : queue_responses {};

// ---- requests ------------------------------------------------------------------------------------------------------

/// Creates a queue or changes its options.
struct set_queue {
  std::string queue;
  machine::queue_options options{};

  using response_type = done;
  static constexpr operation traits() { return {access_mode::write, prerequisite::log, admitted::normally}; }
};

/// Removes a queue with all its entries. Fails with errc::held while it has workers or active entries.
struct drop_queue {
  std::string queue;

  using response_type = queue_changed;
  static constexpr operation traits() { return {access_mode::write, prerequisite::log, admitted::normally}; }
};

/// Adds entries atomically, and returns an id for each.
struct add_entries {
  std::string queue;
  std::vector<machine::queue_item> items{};
  log_index resent_after{};  ///< See machine::journal_append::resent_after.

  using response_type = appended;
  static constexpr operation traits() { return {access_mode::write, prerequisite::log, admitted::normally}; }
  std::size_t payload_size() const {
    std::size_t n = 0;
    for (const auto& i : items) n += sizeof i + bytes_of(i);
    return n;
  }
};

/// Registers a worker, and then streams entry_given, stop_entry, and lock_renewed while it has entries. The stream ends
/// with `done` after end_work, or with a failure. A worker that disconnects loses its entries at the last deadline that
/// it was sent.
struct work_queue {
  std::string queue;
  std::uint32_t at_a_time = 1;
  /// If not 0, deliveries pause while this many bytes of messages have not been acknowledged by add_credit.
  std::uint32_t window = 0;

  using response_type = working;
  static constexpr operation traits() { return {access_mode::write, prerequisite::log, admitted::normally}; }
};

/// Acknowledges this many bytes of the messages that were delivered to a worker with a window.
struct add_credit {
  std::uint64_t worker = 0, message_bytes = 0;

  using response_type = done;
  static constexpr operation traits() { return {access_mode::write, prerequisite::log, admitted::always}; }
};

/// Stops deliveries to a worker, except for those in flight. An entry that fails from now on is requeued. The worker's
/// stream ends with its last entry.
struct end_work {
  std::uint64_t worker = 0;

  using response_type = done;
  static constexpr operation traits() { return {access_mode::write, prerequisite::log, admitted::always}; }
};

/// Reports an entry's outcome (`fence`, `what`, `message` and `pause`), and responds before it is committed. Fails with
/// errc::lock_lost if the caller no longer has the entry. A failure after stop_entry does not count as an attempt.
struct end_entry {
  std::string queue;
  machine::entry_end end{};

  using response_type = done;
  static constexpr operation traits() { return {access_mode::write, prerequisite::log, admitted::always}; }
};

/// Reports the progress of an entry that this node delivered, and responds at once. The node replicates it shortly.
struct tell_progress {
  std::string queue;
  std::uint64_t fence = 0;
  std::string text{};

  using response_type = done;
  static constexpr operation traits() {
    return {access_mode::write, prerequisite::log, admitted::while_stopping,
            "HTTP workers use set_progress, which works at any node"};
  }
  std::size_t payload_size() const { return text.size(); }
};

/// Describes one queue, if it exists, or all queues. The read is linearizable.
struct list_queues {
  std::string queue{};  ///< empty = all

  using response_type = queue_list;
  static constexpr operation traits() { return {access_mode::read, prerequisite::log, admitted::normally}; }
  std::size_t response_limit() const { return page_size_of(queue.empty() ? 1'000 : 1, described_item); }
};

/// Lists dead-lettered entries in the order of their ids. The read is linearizable.
struct list_aside {
  std::string queue;
  std::uint64_t after = 0;
  std::uint32_t max = 100;

  using response_type = entry_list;
  static constexpr operation traits() { return {access_mode::read, prerequisite::log, admitted::normally}; }
  std::size_t response_limit() const { return page_size_of(max, largest_item); }
};

/// Retries or removes one entry. Removing an active entry fails with errc::held.
struct order_entry {
  std::string queue;
  std::uint64_t id = 0;
  machine::entry_order what = machine::entry_order::retry;

  using response_type = queue_changed;
  static constexpr operation traits() { return {access_mode::write, prerequisite::log, admitted::normally}; }
};

struct control_queue {
  machine::queue_control change;

  using response_type = done;
  static constexpr operation traits() { return {access_mode::write, prerequisite::log, admitted::normally}; }
};

struct set_delivery {
  machine::queue_set_delivery change;

  using response_type = done;
  static constexpr operation traits() { return {access_mode::write, prerequisite::log, admitted::normally}; }
};

/// Lists entries in the order of their ids. Each entry is read linearizably, but a page is not a snapshot.
struct list_entries {
  std::string queue;
  entry_filter filter{};
  std::uint32_t max = 100;  ///< A page has at most 1,000 entries.
  bool newest_first = false;

  using response_type = entry_page;
  static constexpr operation traits() { return {access_mode::read, prerequisite::log, admitted::normally}; }
  std::size_t response_limit() const { return page_size_of(max, largest_item); }
};

/// Returns the last unsuccessful deliveries of an entry. It reads the node's own state, so list_entries must precede
/// it.
struct get_entry_history {
  std::string queue;
  std::uint64_t id = 0;

  using response_type = entry_history;
  static constexpr operation traits() { return {access_mode::read, prerequisite::formed_cluster, admitted::normally}; }
  static constexpr std::size_t response_limit() {
    return machine::limits().attempts_kept * machine::limits().failure_bytes;
  }
};

/// Responds when the entry is in a final state or does not exist, or after `wait`, which the call's timeout does not
/// limit. Fails with errc::bad_argument if the queue keeps no results.
struct wait_entry {
  std::string queue;
  std::uint64_t id = 0;
  std::chrono::milliseconds wait{0};

  using response_type = done;
  static constexpr operation traits() { return {access_mode::read, prerequisite::log, admitted::normally}; }
};

/// Applies an action to one page of the matching entries, in one commit. Repeat it with `rest` until that is empty,
/// which leaves out entries that were added after the first page. A range of one id needs no repetition.
struct change_entries {
  std::string queue;
  machine::entry_action action = machine::entry_action::retry;
  entry_filter filter{};
  bool release_keys = false;

  using response_type = entries_changed;
  static constexpr operation traits() { return {access_mode::write, prerequisite::log, admitted::normally}; }
};

struct release_queue_key {
  std::string queue, key;

  using response_type = queue_changed;
  static constexpr operation traits() { return {access_mode::write, prerequisite::log, admitted::normally}; }
};

/// Commits the progress of any delivery. Fails with errc::lock_lost unless its fencing token is current.
struct set_progress {
  std::string queue;
  machine::entry_progress report{};

  using response_type = done;
  static constexpr operation traits() { return {access_mode::write, prerequisite::log, admitted::normally}; }
  std::size_t payload_size() const { return report.text.size(); }
};

using queue_requests =
    type_list<set_queue, drop_queue, add_entries, work_queue, add_credit, end_work, end_entry, tell_progress,
              list_queues, list_aside, order_entry, control_queue, list_entries, wait_entry, change_entries,
              release_queue_key, set_progress, get_entry_history, set_delivery>;
template <listed_in<queue_requests> T>
struct request_list<T> : queue_requests {};

}  // namespace coterie::wire
