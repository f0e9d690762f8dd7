// The kv store: values by key, the same on all nodes, each change at one moment for everybody.
// docs/services/key-value.md.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "coterie/async.hpp"
#include "coterie/common.hpp"

namespace coterie {

namespace detail {
class node_core;
class kv_reader;
struct kv_steps;
}  // namespace detail

/// A value as it stood. Revisions rise with each change of the kv store, whatever its key.
struct kv_entry {
  std::string key, value;
  std::uint64_t revision = 0;
  std::string node;  ///< it ends with the session of this node; empty = with none
};

/// What stood there, and where to watch from. More than 200 keys, or 8 MiB, are read in parts: the later ones may be
/// newer than `revision`, and a watch from there tells their changes again.
struct kv_list {
  std::vector<kv_entry> entries;  ///< by key
  std::uint64_t revision = 0;     ///< the kv store's revision: the entries miss no change up to it
};

/// How a value is put.
struct kv_options {
  /// It is removed when this node's session ends: when the node stops, or when its lease is over
  /// (node_options::session_ttl), also after a pause or a time without a majority. The host puts it again then, on a
  /// thread of its own: a watch of the key tells it.
  bool ends_with_node = false;
  std::optional<held_lock> only_with{};  ///< fails with lock_lost unless that lock is held by that fence
};

/// What a watch tells.
struct kv_change {
  /// What can happen.
  enum class kind {
    put,
    removed,
    ended,  ///< removed, since the session of its node ended, or its time came
    /// Changes were missed, for this node was away, or the callback fell behind by 10 000 of them or 64 MiB. It is the
    /// last call: list again, and watch from there.
    missed,
  };
  kind what = kind::put;
  std::string key, value;
  std::uint64_t revision = 0;
  bool more = false;  ///< further changes of this revision follow: they were one step
};

class kv_step;
/// Conditions and changes for kv_store::change: up to 1 000 together, with 8 MiB. Each change sees those before it.
using kv_transaction = kv_step;
/// Older name of kv_transaction.
class kv_step {
 public:
  /// Only while the key has this revision; 0 = while there is none.
  kv_transaction& if_revision(std::string_view key, std::uint64_t revision) {
    conditions_.push_back({std::string(key), revision});
    return *this;
  }
  /// Only while that lock is held by that fence; else the step fails with lock_lost.
  kv_transaction& only_with(held_lock lock) {
    lock_ = std::move(lock);
    return *this;
  }
  /// These are as the functions of kv_store. A span of 0 is for ever.
  kv_transaction& put(std::string_view key, std::string_view value, ms ttl = {}) {
    return with({action::put, std::string(key), std::string(value), 0, ttl});
  }
  kv_transaction& add(std::string_view key, std::int64_t amount, ms ttl = {}) {
    return with({action::add, std::string(key), {}, amount, ttl});
  }
  kv_transaction& touch(std::string_view key, ms ttl) { return with({action::touch, std::string(key), {}, 0, ttl}); }
  kv_transaction& remove(std::string_view key) { return with({action::remove, std::string(key), {}, 0, {}}); }
  /// Up to 10 000 keys in all; with more the step fails with limit.
  kv_transaction& remove_all(std::string_view prefix) {
    return with({action::remove_all, std::string(prefix), {}, 0, {}});
  }

 private:
  friend struct detail::kv_steps;
  enum class action { put, add, touch, remove, remove_all };
  struct condition {
    std::string key;
    std::uint64_t revision;
  };
  struct change {
    action what;
    std::string key, value;
    std::int64_t amount;
    ms lasts;
  };
  kv_transaction& with(change c) {
    changes_.push_back(std::move(c));
    return *this;
  }
  std::vector<condition> conditions_;
  std::vector<change> changes_;
  std::optional<held_lock> lock_;
};

/// A list that is read a page at a time. All pages show the kv store as it stood when the first was read. For one
/// thread at a time.
class [[gnu::visibility("default")]] kv_pages {
 public:
  /// By key; empty = there are no more. Fails with retention_gap when a minute has passed since the page before, and
  /// with limit when 32 lists are being read on this node.
  [[nodiscard("it is not given again")]] std::vector<kv_entry> next();
  [[nodiscard("it is not given again")]] std::vector<kv_entry> next(std::error_code&);
  /// One at a time, too. After a cancel the next call gives that page, or fails with retention_gap.
  async_call<std::vector<kv_entry>> async_next();
  auto async_next(auto token) { return async_next()(std::move(token)); }
  /// What the pages show, and where to watch from; 0 before the first of them.
  std::uint64_t revision() const noexcept;

 private:
  friend struct detail::maker;
  explicit kv_pages(std::shared_ptr<detail::kv_reader>) noexcept;
  std::shared_ptr<detail::kv_reader> reader_;
};

/// The kv store. Thread-safe. All functions wait for a majority, and fail with no_quorum, timeout or indeterminate in
/// the time of node_options::call_timeout, with closed (what was under way then may have happened), and with
/// in_callback. Keys have 1 to 255 bytes of printable UTF-8 (bad_name), values up to 1 MiB; there may be 2 million,
/// with 8 GiB together (limit). docs/services/key-value.md says what holds while members are of an earlier version.
class [[gnu::visibility("default")]] kv_store {
 public:
  /// As it stands now: what was acknowledged to anybody before the call is seen. Nothing = there is none.
  std::optional<kv_entry> get(std::string_view key) const;
  std::optional<kv_entry> get(std::string_view key, std::error_code&) const;
  /// All whose keys begin with the prefix, in memory at once.
  kv_list list(std::string_view prefix = {}) const;
  kv_list list(std::string_view prefix, std::error_code&) const;
  /// The same in pages of up to so many entries (1 to 1 000), or about 8 MiB. Does not wait.
  [[nodiscard("nothing is read before next()")]] kv_pages pages(std::string_view prefix = {}, std::size_t size = 1'000)
      const;
  /// How long the value lasts yet; nothing = for ever. Fails with not_found.
  std::optional<ms> time_left(std::string_view key) const;
  std::optional<ms> time_left(std::string_view key, std::error_code&) const;

  /// Returns its revision. After indeterminate it may be there, or come yet.
  std::uint64_t put(std::string_view key, std::string_view value, const kv_options& = {});
  std::uint64_t put(std::string_view key, std::string_view value, const kv_options&, std::error_code&);
  /// The same for a value that ends after that time, of 1 ms to ten years (bad_argument). A later put says anew how
  /// long it lasts.
  std::uint64_t put_with_ttl(std::string_view key, std::string_view value, ms ttl, const kv_options& how = {}) {
    return put_for(key, value, ttl, how);
  }
  std::uint64_t put_with_ttl(std::string_view key, std::string_view value, ms ttl, const kv_options& how,
                             std::error_code& ec) {
    return put_for(key, value, ttl, how, ec);
  }
  /// Older name of put_with_ttl().
  std::uint64_t put_for(std::string_view key, std::string_view value, ms ttl, const kv_options& = {});
  std::uint64_t put_for(std::string_view key, std::string_view value, ms ttl, const kv_options&, std::error_code&);
  /// The value lasts so long from now on; 0 = for ever. It keeps its revision, and watches are not told. False: there
  /// is none.
  bool touch(std::string_view key, ms ttl);
  bool touch(std::string_view key, ms ttl, std::error_code&);
  /// Adds to a decimal number of 64 bits, or to 0 when there is none, and returns the sum. A key that this makes ends
  /// after `ttl` (0 = never); one that was there keeps its end. Fails with bad_argument for another value.
  std::int64_t add(std::string_view key, std::int64_t amount = 1, ms ttl = {});
  std::int64_t add(std::string_view key, std::int64_t amount, ms ttl, std::error_code&);
  /// Only while the key has this revision (0 = while there is none): returns the new one, or nothing when it has
  /// another. Like put(), it removes the key's TTL: to set one, use a kv_transaction with if_revision() and put().
  [[nodiscard("nothing: it was not put")]] std::optional<std::uint64_t> compare_and_set(
      std::string_view key, std::uint64_t revision, std::string_view value, const kv_options& = {});
  [[nodiscard("nothing: it was not put")]] std::optional<std::uint64_t> compare_and_set(
      std::string_view key, std::uint64_t revision, std::string_view value, const kv_options&, std::error_code&);
  /// False: there was none.
  bool remove(std::string_view key, const std::optional<held_lock>& only_with = {});
  bool remove(std::string_view key, const std::optional<held_lock>& only_with, std::error_code&);
  /// Only while the key has this revision; false: it has another, or is not there.
  [[nodiscard("false: it was not removed")]] bool compare_and_remove(std::string_view key, std::uint64_t revision,
                                                                     const std::optional<held_lock>& only_with = {});
  [[nodiscard("false: it was not removed")]] bool compare_and_remove(
      std::string_view key, std::uint64_t revision, const std::optional<held_lock>& only_with, std::error_code&);
  /// All keys that begin with the prefix, which is not empty; returns how many. Up to 1 000 go in one step, more in
  /// several. After a failure some may be gone.
  std::uint64_t remove_all(std::string_view prefix);
  std::uint64_t remove_all(std::string_view prefix, std::error_code&);
  /// All changes at one moment and under one revision, which is returned; nothing when a condition does not hold.
  [[nodiscard("nothing: a condition did not hold")]] std::optional<std::uint64_t> commit(const kv_transaction& txn) {
    return change(txn);
  }
  [[nodiscard("nothing: a condition did not hold")]] std::optional<std::uint64_t> commit(const kv_transaction& txn,
                                                                                         std::error_code& ec) {
    return change(txn, ec);
  }
  /// Older name of commit().
  [[nodiscard("nothing: a condition did not hold")]] std::optional<std::uint64_t> change(const kv_transaction&);
  [[nodiscard("nothing: a condition did not hold")]] std::optional<std::uint64_t> change(const kv_transaction&,
                                                                                         std::error_code&);

  using handler = std::function<void(const kv_change&)>;
  /// Each change of a key, once and in the order of revisions: those after a revision, as of list() or get(), or from
  /// now on. Throws retention_gap_error when this node does not know the changes after it any more (it remembers the
  /// last 8 192, or 16 MiB) and the key has changed since or does not exist: read it again.
  subscription watch(std::string_view key, std::optional<std::uint64_t> after, handler, executor = {});
  /// The same for all keys that begin with the prefix.
  subscription watch_all(std::string_view prefix, std::optional<std::uint64_t> after, handler, executor = {});

  // ---- without a thread that waits (coterie/async.hpp)
  async_call<std::optional<kv_entry>> async_get(std::string_view key) const;
  async_call<kv_list> async_list(std::string_view prefix) const;
  async_call<std::optional<ms>> async_time_left(std::string_view key) const;
  async_call<std::uint64_t> async_put(std::string_view key, std::string_view value, const kv_options& how = {});
  async_call<std::uint64_t> async_put_with_ttl(std::string_view key, std::string_view value, ms ttl,
                                               const kv_options& how = {}) {
    return async_put_for(key, value, ttl, how);
  }
  async_call<bool> async_touch(std::string_view key, ms ttl);
  async_call<std::int64_t> async_add(std::string_view key, std::int64_t amount, ms ttl = {});
  async_call<std::optional<std::uint64_t>> async_compare_and_set(std::string_view key, std::uint64_t revision,
                                                                 std::string_view value, const kv_options& how = {});
  async_call<bool> async_remove(std::string_view key, const std::optional<held_lock>& only_with = {});
  async_call<bool> async_compare_and_remove(std::string_view key, std::uint64_t revision,
                                            const std::optional<held_lock>& only_with = {});
  async_call<std::uint64_t> async_remove_all(std::string_view prefix);
  async_call<std::optional<std::uint64_t>> async_commit(const kv_transaction& txn) { return async_change(txn); }
  /// The same with a completion token (coterie/asio.hpp).
  auto async_get(std::string_view key, auto token) const { return async_get(key)(std::move(token)); }
  auto async_list(std::string_view prefix, auto token) const { return async_list(prefix)(std::move(token)); }
  auto async_time_left(std::string_view key, auto token) const { return async_time_left(key)(std::move(token)); }
  auto async_put(std::string_view key, std::string_view value, detail::token_but<kv_options> auto token) {
    return async_put(key, value)(std::move(token));
  }
  auto async_put(std::string_view key, std::string_view value, const kv_options& how, auto token) {
    return async_put(key, value, how)(std::move(token));
  }
  auto async_put_with_ttl(std::string_view key, std::string_view value, ms ttl,
                          detail::token_but<kv_options> auto token) {
    return async_put_with_ttl(key, value, ttl)(std::move(token));
  }
  auto async_put_with_ttl(std::string_view key, std::string_view value, ms ttl, const kv_options& how, auto token) {
    return async_put_with_ttl(key, value, ttl, how)(std::move(token));
  }
  auto async_touch(std::string_view key, ms ttl, auto token) { return async_touch(key, ttl)(std::move(token)); }
  auto async_add(std::string_view key, std::int64_t amount, detail::token_but<ms> auto token) {
    return async_add(key, amount)(std::move(token));
  }
  auto async_add(std::string_view key, std::int64_t amount, ms ttl, auto token) {
    return async_add(key, amount, ttl)(std::move(token));
  }
  auto async_compare_and_set(std::string_view key, std::uint64_t revision, std::string_view value,
                             detail::token_but<kv_options> auto token) {
    return async_compare_and_set(key, revision, value)(std::move(token));
  }
  auto async_compare_and_set(std::string_view key, std::uint64_t revision, std::string_view value,
                             const kv_options& how, auto token) {
    return async_compare_and_set(key, revision, value, how)(std::move(token));
  }
  auto async_remove(std::string_view key, detail::token_but<std::optional<held_lock>> auto token) {
    return async_remove(key)(std::move(token));
  }
  auto async_remove(std::string_view key, const std::optional<held_lock>& only_with, auto token) {
    return async_remove(key, only_with)(std::move(token));
  }
  auto async_compare_and_remove(std::string_view key, std::uint64_t revision,
                                detail::token_but<std::optional<held_lock>> auto token) {
    return async_compare_and_remove(key, revision)(std::move(token));
  }
  auto async_compare_and_remove(std::string_view key, std::uint64_t revision, const std::optional<held_lock>& only_with,
                                auto token) {
    return async_compare_and_remove(key, revision, only_with)(std::move(token));
  }
  auto async_remove_all(std::string_view prefix, auto token) { return async_remove_all(prefix)(std::move(token)); }
  auto async_commit(const kv_transaction& txn, auto token) { return async_commit(txn)(std::move(token)); }
  /// Older name of async_put_with_ttl().
  async_call<std::uint64_t> async_put_for(std::string_view key, std::string_view value, ms ttl,
                                          const kv_options& how = {});
  auto async_put_for(std::string_view key, std::string_view value, ms ttl, detail::token_but<kv_options> auto token) {
    return async_put_for(key, value, ttl)(std::move(token));
  }
  auto async_put_for(std::string_view key, std::string_view value, ms ttl, const kv_options& how, auto token) {
    return async_put_for(key, value, ttl, how)(std::move(token));
  }
  /// Older name of async_commit().
  async_call<std::optional<std::uint64_t>> async_change(const kv_transaction&);
  auto async_change(const kv_transaction& txn, auto token) { return async_change(txn)(std::move(token)); }

 private:
  friend struct detail::maker;
  explicit kv_store(std::shared_ptr<detail::node_core>) noexcept;
  std::shared_ptr<detail::node_core> core_;
};

}  // namespace coterie
