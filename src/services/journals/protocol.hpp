// Requests and responses for journals. They are plain data, declared as wire/operation.hpp describes.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "services/journals/types.hpp"
#include "wire/reading.hpp"
#include "wire/request.hpp"

namespace coterie::wire {

/// As a position: behind the last entry that this node knows.
inline constexpr std::uint64_t from_now = ~0ull;

inline std::size_t response_size(const std::vector<machine::journal_entry>& list) {
  std::size_t n = 0;
  for (const auto& e : list) n += item_overhead + e.type.size() + e.message.size();
  return n;
}

struct entries {
  std::vector<machine::journal_entry> list;
  std::uint64_t token = 0;
  std::optional<wire::as_of> as_of{};
  // Only read_journal is told these.
  std::uint64_t next = 0;     ///< where to go on: read_journal::after
  std::uint64_t behind = 0;   ///< entries after that
  bool gap = false;           ///< entries before these were removed, or the cluster was restored from an older state
  std::uint64_t trimmed = 0;  ///< The id of the last entry that the journal has removed.
  // These are set only for read_journal::for_index.
  bool replaying = false;     ///< The next read must set read_journal::replaying.
  std::uint64_t history = 0;  ///< It identifies the cluster.

  std::size_t payload_size() const { return response_size(list); }
};

struct journal_counts {
  std::uint64_t count = 0, retained = 0, cursor = 0;
  std::optional<wire::as_of> as_of{};
  std::uint64_t last = 0;     ///< This is the ID of the journal's newest entry.
  std::uint64_t history = 0;  ///< It identifies the cluster, as in `entries`.
};

struct journal_ready {};

/// A gap that is delivered like a batch. The two ids are those of a failure with errc::retention_gap.
struct journal_gap {
  std::uint64_t token = 0, first_lost = 0, first_available = 0;
};

/// Returns the last id of a reported gap. Passing the gap up to this id passes no entry that has expired since.
constexpr std::uint64_t last_of_gap(std::uint64_t first_lost, std::uint64_t first_available) {
  return std::max(first_lost, first_available) - 1;
}

struct consumer_info {
  std::string name;
  std::uint64_t cursor = 0, count = 0;  ///< as of journal_counts
};

struct consumer_list {
  std::vector<consumer_info> consumers;

  static constexpr std::size_t payload_size() { return 0; }
};

using journal_responses = type_list<entries, journal_counts, journal_ready, journal_gap, consumer_list>;
template <listed_in<journal_responses> T>
struct response_list<T> : journal_responses {};

// ---- requests ------------------------------------------------------------------------------------------------------

/// Appends entries atomically.
struct append_journal {
  std::string journal, key;
  std::vector<machine::journal_item> items;
  std::optional<machine::lock_guard> guard{};
  log_index resent_after{};  ///< See machine::journal_append::resent_after.

  using response_type = appended;
  static constexpr operation traits() { return {access_mode::write, prerequisite::log, admitted::normally}; }
  std::size_t payload_size() const {
    std::size_t n = 0;
    for (const auto& i : items) n += sizeof i + i.type.size() + i.message.size();
    return n;
  }
};

/// Returns the entries after a cursor from this node's local state, without moving the cursor. In all journal requests,
/// an empty `consumer` means the node's own cursor.
struct peek_journal {
  std::string journal;
  std::uint32_t max = 100;
  staleness stale{};
  std::string consumer{};

  using response_type = entries;
  static constexpr operation traits() { return {access_mode::read, prerequisite::formed_cluster, admitted::normally}; }
  std::size_t response_limit() const { return page_size_of(max, largest_item); }
};

/// Counts the entries after a cursor, in this node's local state.
struct count_journal {
  std::string journal;
  staleness stale{};
  std::string consumer{};

  using response_type = journal_counts;
  static constexpr operation traits() { return {access_mode::read, prerequisite::formed_cluster, admitted::normally}; }
};

/// Moves a cursor past the last entry.
struct reset_journal {
  std::string journal;
  std::string consumer{};

  using response_type = done;
  static constexpr operation traits() { return {access_mode::write, prerequisite::log, admitted::normally}; }
};

/// Returns the entries after an id (0 means from the oldest) from this node's local state. It uses no cursor.
struct read_journal {
  std::string journal;
  std::uint64_t after = 0;
  std::uint32_t max = 100;
  bool wait = false;  ///< answered when there is one, or a gap
  /// If not 0, a larger response is not built: the call fails with limit_kind::response_too_large.
  std::uint32_t max_bytes = 0;
  /// The caller feeds an index. There is then also a gap if `after` cannot prove that the index is complete, and
  /// from_now returns the position for a rebuild.
  bool for_index = false;
  /// `after` continues a replay that began with a rebuild in this cluster, so it needs no proof.
  bool replaying = false;

  using response_type = entries;
  static constexpr operation traits() {
    return {access_mode::read, prerequisite::formed_cluster, admitted::while_stopping};
  }
  std::size_t response_limit() const { return page_size_of(max, largest_item); }
};

/// Lists this node's consumers that have a cursor in the journal.
struct list_consumers {
  std::string journal;

  using response_type = consumer_list;
  static constexpr operation traits() { return {access_mode::read, prerequisite::formed_cluster, admitted::normally}; }
};

/// Moves a cursor past its gap, to the oldest retained entry. Without a gap, it changes nothing.
struct skip_gap {
  std::string journal;
  std::string consumer{};

  using response_type = done;
  static constexpr operation traits() {
    return {access_mode::write, prerequisite::formed_cluster, admitted::normally,
            "a consumer acknowledges a gap on its stream"};
  }
};

/// Deletes a cursor.
struct remove_consumer {
  std::string journal, consumer;

  using response_type = done;
  static constexpr operation traits() { return {access_mode::write, prerequisite::formed_cluster, admitted::normally}; }
};

/// What begin_process does if entries after the cursor have expired.
enum class on_gap : std::uint8_t {
  pass,     ///< It fails with errc::retention_gap, and moves the cursor past the gap.
  fail,     ///< It fails likewise, but leaves the cursor. The caller goes on with begin_process::handled_gap.
  deliver,  ///< It responds with journal_gap, which the caller completes like a batch.
};

/// Waits for exclusive use of a cursor and returns a batch. The caller must then send end_process or cancel.
struct begin_process {
  std::string journal;
  std::uint32_t max = 100;
  std::string consumer{};
  wire::on_gap on_gap = on_gap::pass;
  std::uint64_t handled_gap = 0;  ///< The cursor first passes the part of its gap that ends at this id.

  using response_type = entries;
  static constexpr operation traits() { return {access_mode::write, prerequisite::formed_cluster, admitted::normally}; }
  /// A consumer may wait long for its turn, so it reserves a typical batch instead of the largest one.
  std::size_t response_limit() const { return std::min(page_size_of(max, described_item), largest_item); }
};

/// Completes a batch and moves the cursor, unless `cursor` is 0.
struct end_process {
  std::string journal;
  std::uint64_t token = 0;
  std::uint64_t cursor = 0;
  std::string consumer{};

  using response_type = done;
  static constexpr operation traits() { return {access_mode::write, prerequisite::formed_cluster, admitted::always}; }
};

/// Waits until this node has applied everything that was committed before the request.
struct wait_visible {
  using response_type = done;
  static constexpr operation traits() { return {access_mode::read, prerequisite::log, admitted::normally}; }
};

/// Subscribes, and then streams journal_ready whenever there are entries after the cursor.
struct watch_journal {
  std::string journal;
  std::string consumer{};
  std::string client_id{};  ///< It lets the node notice that several clients share the cursor.
  /// The journal stores a coterie::config, which reads it without a cursor. The node deletes its default cursor.
  bool for_config = false;

  using response_type = done;
  static constexpr operation traits() {
    return {access_mode::privileged_read, prerequisite::formed_cluster, admitted::normally};
  }
};

/// Sets how long a journal retains its entries.
struct keep_journal {
  std::string journal;
  milliseconds keep{0};

  using response_type = done;
  static constexpr operation traits() { return {access_mode::write, prerequisite::log, admitted::normally}; }
};

/// Sets how many characters a journal's messages may have.
struct limit_messages {
  std::string journal;
  std::uint32_t points = 0;

  using response_type = done;
  static constexpr operation traits() { return {access_mode::write, prerequisite::log, admitted::normally}; }
};

using journal_requests =
    type_list<append_journal, peek_journal, count_journal, reset_journal, read_journal, list_consumers, remove_consumer,
              begin_process, end_process, wait_visible, watch_journal, keep_journal, limit_messages, skip_gap>;
template <listed_in<journal_requests> T>
struct request_list<T> : journal_requests {};

struct journal_cursor {
  std::string journal;
  std::uint64_t id = 0, ordinal = 0;
  std::string consumer{};
};

}  // namespace coterie::wire
