// Requests and responses for the key-value store. They are plain data, declared as wire/operation.hpp describes.
#pragma once

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/result.hpp"
#include "services/kv/types.hpp"
#include "wire/reading.hpp"
#include "wire/request.hpp"

namespace coterie::wire {

/// A node keeps at most this many watch_kv calls, and views that page_kv has opened, at once.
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
  std::uint64_t view = 0;  ///< for the next page_kv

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

/// Reads a key or a prefix. The read is linearizable unless `stale` is set. A prefix without `part.max` is a whole
/// list: if it exceeds one page, the response names a view for the rest (see whole_kv_list).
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

/// Sets the store's quotas for the whole cluster.
struct set_kv_quotas {
  machine::set_kv_quotas change;

  using response_type = done;
  static constexpr operation traits() { return operation(access_mode::write, prerequisite::log, admitted::normally); }
};

using kv_requests = type_list<set_kv, get_kv, page_kv, close_pages, watch_kv, set_kv_quotas>;
template <listed_in<kv_requests> T>
struct request_list<T> : kv_requests {};

/// Collects the pages of a whole list, which all have one revision. It does not know how requests are sent.
class whole_kv_list {
 public:
  using step = std::variant<get_kv, page_kv>;

  explicit whole_kv_list(get_kv first) : first_(std::move(first)), next_(first_) {}
  const step& next() const { return next_; }

  /// Takes the response to next(), and returns true if there is more. The age of the first page is that of the list.
  bool add(kv_list page) {
    const bool more = std::exchange(page.more, false);
    if (more) next_ = page_kv{first_.key, page.view, {page.values.back().key}};
    if (whole_)
      std::ranges::move(page.values, std::back_inserter(whole_->values));
    else
      whole_ = std::move(page);
    return more;
  }

  /// Takes the error of next(). Returns true if the list has lost its view, and starts again.
  bool restart_after(errc code) {
    if (code != errc::retention_gap || restarts_ == max_restarts) return false;
    ++restarts_;
    next_ = first_;
    whole_.reset();
    return true;
  }

  kv_list take() { return std::move(whole_).value(); }

 private:
  static constexpr int max_restarts = 3;

  get_kv first_;
  step next_;
  std::optional<kv_list> whole_;
  int restarts_ = 0;
};

}  // namespace coterie::wire
