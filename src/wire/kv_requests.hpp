// Requests and responses for the key-value store. They are plain data, declared as wire/operation.hpp describes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "machine/kv_types.hpp"
#include "wire/operation.hpp"
#include "wire/reading.hpp"

namespace coterie::wire {

/// A node keeps at most this many watch_kv calls, and views of page_kv, open at once.
inline constexpr std::size_t max_kv_watches = 1'000, max_paged_lists = 32;

struct kv_set {
  std::uint64_t revision = 0;  ///< as of machine::change_kv
  bool changed = false;
};

struct kv_stepped {
  bool done = false;
  std::uint64_t revision = 0;        ///< done: the store's then. Else that of the key whose condition failed
  std::int64_t gives = 0;            ///< done: what the last op gives. Else the place of that condition
  bool more = false;                 ///< a remove_some has left keys
  std::vector<std::uint64_t> ids{};  ///< Those of the queue entries, and then those of the journal entries.
};

struct kv_info {
  std::string key, value;
  std::uint32_t size = 0;  ///< bytes of the value, which is not there when only keys were asked for
  std::uint64_t revision = 0;
  std::string node;      ///< with whose session it ends; empty = with none
  milliseconds left{0};  ///< until it ends; 0 = it has no such end
};

struct kv_list {
  std::vector<kv_info> values;
  std::uint64_t revision = 0;  ///< the whole kv store's revision, no later than what is listed
  std::optional<wire::as_of> as_of{};
  bool more = false;
  std::uint64_t view = 0;  ///< of page_kv
};

struct kv_out {
  std::string key;
  std::optional<std::string> value;  ///< nullopt = removed
  std::uint64_t revision = 0;
  bool ended = false;  ///< with its session, or at its time
  bool more = false;   ///< this watch is told of further changes of that revision
};

using kv_responses = type_list<kv_set, kv_stepped, kv_list, kv_out>;

// ---- requests ------------------------------------------------------------------------------------------------------

/// Puts or removes one key.
struct set_kv {
  machine::change_kv change;

  using response_type = kv_set;
  /// An application that is stopping may still remove its keys.
  operation traits() const {
    return {.access = access_mode::write, .level = level_with::kv, .while_stopping = !change.value};
  }
  std::size_t payload_size() const { return change.key.size() + (change.value ? change.value->size() : 0); }
};

/// Executes a transaction.
struct step_kv {
  machine::step_kv step;

  using response_type = kv_stepped;
  operation traits() const { return {.access = access_mode::write, .level = step.traits().level}; }
  std::size_t payload_size() const {
    return bytes_of(step) + step.conditions.size() * sizeof(machine::kv_condition) +
           step.ops.size() * sizeof(machine::kv_op) + step.additions() * sizeof(machine::transaction_entry);
  }
};

/// Reads a key or a prefix. The read is linearizable unless `stale` is set.
struct get_kv {
  std::string key;
  bool prefix = false;  ///< all whose keys begin like that
  bool keys_only = false;
  std::optional<staleness> stale{};
  page part{};
  /// If not 0, a larger response is not built: the call fails with limit_kind::response_too_large.
  std::uint32_t max_bytes = 0;

  using response_type = kv_list;
  static constexpr operation traits() { return {.access = access_mode::read, .level = level_with::kv}; }
  std::size_t response_limit() const {
    return page_size_of(prefix ? part.max : 1, keys_only ? described_item : largest_item);
  }
};

/// Reads one page of a view that the first, linearizable request froze. A page with `more` is never empty. Fails with
/// errc::retention_gap if the view was closed.
struct page_kv {
  std::string prefix;
  std::uint64_t view = 0;  ///< as the first answer had it; 0 = this is the first
  page part{};

  using response_type = kv_list;
  operation traits() const {
    return {.access = access_mode::read,
            .needs = view != 0 ? prerequisite::formed_cluster : prerequisite::log,
            .level = level_with::kv};
  }
  std::size_t response_limit() const { return page_size_of(part.max, largest_item); }
};

/// Closes a view before its last page.
struct close_pages {
  std::uint64_t view = 0;

  using response_type = done;
  static constexpr operation traits() {
    return {.access = access_mode::read, .needs = prerequisite::none, .while_stopping = true, .releases = true};
  }
};

/// Responds with an empty list that has the starting revision, and then streams kv_out. Fails with errc::retention_gap
/// if this node no longer has the changes after `after`.
struct watch_kv {
  std::string key;
  bool prefix = false;
  std::optional<std::uint64_t> after{};  ///< nullopt = from now on

  using response_type = kv_list;
  static constexpr operation traits() { return {.access = access_mode::read, .level = level_with::kv}; }
};

using kv_requests = type_list<set_kv, step_kv, get_kv, page_kv, close_pages, watch_kv>;

}  // namespace coterie::wire
