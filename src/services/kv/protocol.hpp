// Requests and responses for the key-value store. They are plain data, declared as wire/operation.hpp describes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "services/kv/types.hpp"
#include "wire/reading.hpp"
#include "wire/request.hpp"

namespace coterie::wire {

/// A node keeps at most this many watch_kv calls, and views of page_kv, open at once.
inline constexpr std::size_t max_kv_watches = 1'000, max_paged_lists = 32;
/// A view of page_kv is closed after this long without a request.
inline constexpr milliseconds view_lifetime{60'000};

struct kv_set {
  std::uint64_t revision = 0;  ///< as of machine::change_kv
  bool changed = false;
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

  std::size_t payload_size() const {
    std::size_t n = 0;
    for (const auto& v : values) n += item_overhead + v.key.size() + v.value.size();
    return n;
  }
};

struct kv_out {
  std::string key;
  std::optional<std::string> value;  ///< nullopt = removed
  std::uint64_t revision = 0;
  bool ended = false;  ///< with its session, or at its time
  bool more = false;   ///< this watch is told of further changes of that revision

  std::size_t payload_size() const { return value ? value->size() : 0; }
};

/// These let wire/parts.hpp read the list page by page.
inline auto& items(kv_list& l) { return l.values; }
inline const std::string& name_of(const kv_info& v) { return v.key; }

using kv_responses = type_list<kv_set, kv_list, kv_out>;
template <listed_in<kv_responses> T>
struct response_list<T> : kv_responses {};

// ---- requests ------------------------------------------------------------------------------------------------------

/// Puts or removes one key.
struct set_kv {
  machine::change_kv change;

  using response_type = kv_set;
  /// An application that is stopping may still remove its keys.
  operation traits() const {
    return {access_mode::write, prerequisite::log, change.value ? admitted::normally : admitted::while_stopping};
  }
  std::size_t payload_size() const { return change.key.size() + (change.value ? change.value->size() : 0); }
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
  static constexpr operation traits() { return {access_mode::read, prerequisite::log, admitted::normally}; }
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
    return {access_mode::read, view != 0 ? prerequisite::formed_cluster : prerequisite::log, admitted::normally};
  }
  std::size_t response_limit() const { return page_size_of(part.max, largest_item); }
};

/// Closes a view before its last page.
struct close_pages {
  std::uint64_t view = 0;

  using response_type = done;
  static constexpr operation traits() { return {access_mode::read, prerequisite::none, admitted::always}; }
};

/// Responds with an empty list that has the starting revision, and then streams kv_out. Fails with errc::retention_gap
/// if this node no longer has the changes after `after`.
struct watch_kv {
  std::string key;
  bool prefix = false;
  std::optional<std::uint64_t> after{};  ///< nullopt = from now on

  using response_type = kv_list;
  static constexpr operation traits() { return {access_mode::read, prerequisite::log, admitted::normally}; }
};

using kv_requests = type_list<set_kv, get_kv, page_kv, close_pages, watch_kv>;
template <listed_in<kv_requests> T>
struct request_list<T> : kv_requests {};

}  // namespace coterie::wire
