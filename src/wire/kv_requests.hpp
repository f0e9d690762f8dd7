// What a client of a node asks and is told about the kv store (docs/services/key-value.md). Plain data;
// wire/request.hpp has all else.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "machine/kv_types.hpp"
#include "wire/reading.hpp"

namespace coterie::wire {

/// A node keeps at most this many watch_kv calls, and views of page_kv, open at once.
inline constexpr std::size_t max_kv_watches = 1'000, max_paged_lists = 32;

// ---- requests ------------------------------------------------------------------------------------------------------

/// Puts or removes a value by key. Answer: kv_set.
struct set_kv {
  machine::change_kv change;
};

/// Answer: kv_stepped.
struct step_kv {
  machine::step_kv step;
};

/// Answer: kv_list; linearizable unless stale.
struct get_kv {
  std::string key;
  bool prefix = false;  ///< all whose keys begin like that
  bool keys_only = false;
  std::optional<staleness> stale{};
  page part{};
  /// If not 0, a larger response is not built: the call fails with limit_kind::response_too_large.
  std::uint32_t max_bytes = 0;
};

/// A part of the values as they stood when the first part was asked for, which is linearizable. Answer: kv_list, which
/// is not empty when it says that there is more. Fails with errc::retention_gap when the view is not open any more.
struct page_kv {
  std::string prefix;
  std::uint64_t view = 0;  ///< as the first answer had it; 0 = this is the first
  page part{};
};

/// Gives up a view before its last part.
struct close_pages {
  std::uint64_t view = 0;
};

/// Streams kv_out, after one kv_list that has nothing but the revision from which on. Fails with
/// errc::retention_gap when this node does not know any more what came after the revision.
struct watch_kv {
  std::string key;
  bool prefix = false;
  std::optional<std::uint64_t> after{};  ///< nullopt = from now on
};

// ---- answers -------------------------------------------------------------------------------------------------------

struct kv_set {
  std::uint64_t revision = 0;  ///< as of machine::change_kv
  bool changed = false;
};

struct kv_stepped {
  bool done = false;
  std::uint64_t revision = 0;  ///< done: the store's then. Else that of the key whose condition failed
  std::int64_t gives = 0;      ///< done: what the last op gives. Else the place of that condition
  bool more = false;           ///< a remove_some has left keys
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

}  // namespace coterie::wire
