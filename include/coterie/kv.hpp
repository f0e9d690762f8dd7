// A replicated, linearizable key-value store. See docs/services/key-value.md.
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
#include "coterie/journal.hpp"
#include "coterie/queue.hpp"

namespace coterie {

namespace detail {
class node_core;
class kv_reader;
struct kv_commit;
}  // namespace detail

/// A key and its value at the time of a read.
struct kv_entry {
  std::string key, value;
  /// The revision of the key's last change. Revisions are store-wide and increase with every change to any key.
  std::uint64_t revision = 0;
  std::string node;  ///< For an ephemeral key, the node whose session owns it. Otherwise empty.
};

/// The result of kv_store::list().
struct kv_list {
  std::vector<kv_entry> entries;  ///< The entries, sorted by key.
  /// The store revision that all entries reflect. Pass it to kv_store::watch_all() to receive every later change.
  std::uint64_t revision = 0;
};

/// Options for writing a key.
struct kv_options {
  /// If true, the key is ephemeral: it is deleted when this node stops or fails to renew its session within
  /// the setting `session-ttl`, for example during a process pause or a loss of quorum. To restore the key after such
  /// an expiry, watch it and put it again from your own thread, not from the watch callback.
  bool ends_with_node = false;
  /// A lock that must still be held for the write to succeed, as returned by cluster_mutex::guard(). If the lock has
  /// been released or lost since then, the write fails with errc::lock_lost.
  std::optional<held_lock> only_with{};
};

/// An event that a key-value watch delivers.
struct kv_change {
  /// The type of the event.
  enum class kind {
    put,      ///< The key was created or updated.
    removed,  ///< The key was deleted.
    ended,    ///< The key expired: its TTL elapsed, or it was ephemeral and its node's session ended.
    /// The watch missed changes because the node was disconnected or the callback fell behind by 10,000 events or 64
    /// MiB. No more events follow. List the keys again and start a new watch at the list's revision.
    missed,
  };
  kind what = kind::put;
  std::string key, value;
  std::uint64_t revision = 0;
  /// True if the next event belongs to the same transaction, and therefore has the same revision.
  bool more = false;
};

/// Returns the name of the enumerator.
template <class = void>
constexpr const char* to_string(kv_change::kind value) noexcept {
  return detail::enumerator_name(value, {"put", "removed", "ended", "missed"});
}

/// The outcome of a committed transaction.
struct transaction_result {
  std::uint64_t revision = 0;             ///< The store revision after the transaction.
  std::vector<std::uint64_t> enqueued{};  ///< The entry id for each kv_transaction::add_to_queue(), in order.
  std::vector<std::uint64_t> appended{};  ///< The entry id for each kv_transaction::append_to_journal(), in order.
};

/// Builds an atomic transaction for kv_store::commit(). It can hold up to 1,000 conditions and operations with a total
/// size of 8 MiB. Each operation sees the effects of the earlier ones. The builder is not thread-safe.
///
/// A transaction can span keys, queues and journals.
class kv_transaction {
 public:
  kv_transaction() = default;

  /// Adds the condition that the key has this revision. Revision 0 requires that the key does not exist.
  kv_transaction& if_revision(std::string_view key, std::uint64_t revision) {
    conditions_.push_back({std::string(key), revision});
    return *this;
  }
  /// Makes the transaction conditional on the key's existence, whatever its revision.
  kv_transaction& if_exists(std::string_view key) { return if_revision(key, ~std::uint64_t{0}); }
  /// Makes the transaction conditional on a lock, as returned by cluster_mutex::guard(). If the lock has been released
  /// or lost since then, the commit fails with errc::lock_lost. A transaction can depend on one lock: a second call
  /// with another name or fencing token throws coterie::error with errc::bad_argument.
  [[gnu::visibility("default")]] kv_transaction& only_with(held_lock lock);
  /// Sets the key's value and TTL. A `ttl` of 0 means no expiry.
  kv_transaction& put(std::string_view key, std::string_view value, ms ttl = {}) {
    operations_.push_back({action::put, std::string(key), std::string(value), 0, ttl});
    return *this;
  }
  /// Adds `amount` to the counter stored at `key`, like kv_store::add(). `ttl` applies only if the operation creates
  /// the key.
  kv_transaction& add(std::string_view key, std::int64_t amount, ms ttl = {}) {
    operations_.push_back({action::add, std::string(key), {}, amount, ttl});
    return *this;
  }
  /// Resets the key's TTL, like kv_store::touch(). A `ttl` of 0 removes the expiry.
  kv_transaction& touch(std::string_view key, ms ttl) {
    operations_.push_back({action::touch, std::string(key), {}, 0, ttl});
    return *this;
  }
  /// Deletes the key.
  kv_transaction& remove(std::string_view key) {
    operations_.push_back({action::remove, std::string(key), {}, 0, {}});
    return *this;
  }
  /// Adds an operation that deletes all keys that start with `prefix`. The commit fails with errc::limit if the
  /// transaction's remove_all() operations match more than 10,000 keys in total.
  kv_transaction& remove_all(std::string_view prefix) {
    operations_.push_back({action::remove_all, std::string(prefix), {}, 0, {}});
    return *this;
  }
  /// Adds an item to a queue, like queue::add(). If its idempotency key is in use, the commit changes nothing and fails
  /// with errc::exists (thrown as duplicate_entry_error), unless you set add_options::skip_if_duplicate().
  kv_transaction& add_to_queue(std::string_view queue_name, queue_item item, const add_options& options = {}) {
    entries_.push_back({std::string(queue_name), std::move(item), options});
    return *this;
  }
  /// Appends an entry to a journal, like journal::append(). Instead of append_options, use the transaction's own
  /// conditions: only_with() for a lock, and if_revision() to make a retry safe.
  kv_transaction& append_to_journal(std::string_view journal_name, journal_item item) {
    appends_.push_back({std::string(journal_name), std::move(item.type), std::move(item.message)});
    return *this;
  }
  /// Makes the transaction conditional on the delivery that a queue handler received. The commit fails with
  /// errc::lock_lost if the entry has since been completed, cancelled or requeued, or has timed out. It fails with
  /// errc::bad_argument if the transaction refers to more than one delivery.
  kv_transaction& if_current(const queue_delivery& delivery) {
    deliveries_.push_back({delivery.queue_name, delivery.id, delivery.fence, std::nullopt});
    return *this;
  }
  /// Completes the entry under the condition of if_current(), so only one such transaction is applied however often the
  /// entry is delivered. After the commit, the handler's own outcome is ignored. The commit fails with errc::limit if
  /// `result` is larger than 64 KiB.
  kv_transaction& complete(const queue_delivery& delivery, std::string_view result = {}) {
    deliveries_.push_back({delivery.queue_name, delivery.id, delivery.fence, std::string(result)});
    return *this;
  }

 private:
  friend struct detail::kv_commit;
  enum class action { put, add, touch, remove, remove_all };
  struct revision_condition {
    std::string key;
    std::uint64_t revision;
  };
  struct key_operation {
    action what;
    std::string key, value;
    std::int64_t amount;
    ms ttl;
  };
  struct queue_addition {
    std::string queue_name;
    queue_item item;
    add_options options;
  };
  struct journal_addition {
    std::string journal_name, type, message;
  };
  struct delivery_condition {
    std::string queue_name;
    std::uint64_t id, fence;
    std::optional<std::string> result;  // Set if the transaction completes the entry.
  };
  std::vector<revision_condition> conditions_;
  std::optional<held_lock> lock_;
  std::vector<key_operation> operations_;
  std::vector<queue_addition> entries_;
  std::vector<journal_addition> appends_;
  std::vector<delivery_condition> deliveries_;
};

/// A paginated listing, returned by kv_store::pages(). All pages show a consistent snapshot that is taken when the
/// first page is read. Not thread-safe.
class [[gnu::visibility("default")]] kv_pages {
 public:
  /// Returns the next page, sorted by key, or an empty vector at the end. Fails with errc::retention_gap if more than a
  /// minute has passed since the previous page, and with errc::limit if 32 listings are already open on this node.
  [[nodiscard("each page is returned only once")]] std::vector<kv_entry> next();
  [[nodiscard("each page is returned only once")]] std::vector<kv_entry> next(std::error_code&);
  /// Reads the next page asynchronously. Only one call may be in progress at a time. If you cancel a call, the next
  /// call either returns the page that you did not receive or fails with errc::retention_gap.
  async_call<std::vector<kv_entry>> async_next();
  auto async_next(auto token) { return async_next()(std::move(token)); }
  /// Returns the store revision that all pages reflect, or 0 if no page has been read yet. Pass it to
  /// kv_store::watch_all() to receive every later change.
  std::uint64_t revision() const noexcept;

 private:
  friend struct detail::maker;
  explicit kv_pages(std::shared_ptr<detail::kv_reader>) noexcept;
  std::shared_ptr<detail::kv_reader> reader_;
};

/// The key-value store. Obtain it from node::kv(). Thread-safe.
///
/// Except for the stale reads, calls block until a quorum responds, or fail with errc::no_quorum, errc::timeout or
/// errc::indeterminate within the call timeout. They can also fail with errc::in_callback or errc::closed; a write that
/// was in progress when the node stopped may have been applied.
///
/// Keys must be 1 to 255 bytes of printable UTF-8, or the call fails with errc::bad_name. Writes fail with errc::limit
/// beyond 1 MiB per value, or beyond the store's quotas, which are 2 million keys and 8 GiB by default.
class [[gnu::visibility("default")]] kv_store {
 public:
  /// Returns the key's entry, or nullopt if the key does not exist. The read sees every write that was acknowledged on
  /// any node before the call.
  std::optional<kv_entry> get(std::string_view key) const;
  std::optional<kv_entry> get(std::string_view key, std::error_code&) const;
  /// Returns all entries whose keys start with `prefix`, as they were at one revision. The whole result is held in
  /// memory; use pages() for large results.
  kv_list list(std::string_view prefix = {}) const;
  kv_list list(std::string_view prefix, std::error_code&) const;
  /// Returns a reader that lists the keys with `prefix` in pages of up to `size` entries (1 to 1,000) or about 8 MiB.
  /// Does not block.
  [[nodiscard("call next() to read the pages")]] kv_pages pages(std::string_view prefix = {}, std::size_t size = 1'000)
      const;
  /// Returns the key's remaining TTL, or nullopt if it has none. Fails with errc::not_found if the key does not exist.
  std::optional<ms> time_left(std::string_view key) const;
  std::optional<ms> time_left(std::string_view key, std::error_code&) const;
  /// Reads a key from this node's local replica, which needs no quorum but may be out of date. Fails with
  /// errc::unavailable if the replica may be more than `max_age` out of date. If `max_age` is omitted, any age is
  /// accepted, and the result may be a key that has expired.
  stale<std::optional<kv_entry>> stale_get(std::string_view key, std::optional<any_duration> max_age = {}) const;
  stale<std::optional<kv_entry>> stale_get(std::string_view key, std::optional<any_duration> max_age, std::error_code&)
      const;
  /// Lists keys like list(), but from this node's local replica. `max_age` works as in stale_get().
  stale<kv_list> stale_list(std::string_view prefix = {}, std::optional<any_duration> max_age = {}) const;
  stale<kv_list> stale_list(std::string_view prefix, std::optional<any_duration> max_age, std::error_code&) const;

  /// Sets the key's value, removes any TTL, and returns the new revision. After errc::indeterminate, the write may have
  /// been applied or may still be applied later. The options make the key ephemeral, or the write depend on a lock.
  std::uint64_t put(std::string_view key, std::string_view value, const kv_options& = {});
  std::uint64_t put(std::string_view key, std::string_view value, const kv_options&, std::error_code&);
  std::uint64_t put(std::string_view key, std::string_view value, std::error_code & ec) {
    return put(key, value, {}, ec);
  }
  /// Sets the key's value, makes it expire after `ttl`, and returns the new revision. A later put() of the key removes
  /// the TTL. Fails with errc::bad_argument unless `ttl` is between 1 ms and ten years.
  std::uint64_t put_with_ttl(std::string_view key, std::string_view value, ms ttl, const kv_options& how = {});
  std::uint64_t put_with_ttl(std::string_view key, std::string_view value, ms ttl, const kv_options& how,
                             std::error_code&);
  std::uint64_t put_with_ttl(std::string_view key, std::string_view value, ms ttl, std::error_code & ec) {
    return put_with_ttl(key, value, ttl, {}, ec);
  }
  /// Makes the key expire `ttl` from now, or never if `ttl` is 0. The revision does not change, and watches are not
  /// notified. Returns false if the key does not exist.
  bool touch(std::string_view key, ms ttl);
  bool touch(std::string_view key, ms ttl, std::error_code&);
  /// Atomically adds `amount` to a counter and returns the new value. A missing key counts as 0. `ttl` applies only if
  /// this call creates the key (0 means no expiry); an existing key keeps its expiry. Fails with errc::bad_argument if
  /// the stored value is not a 64-bit decimal integer.
  std::int64_t add(std::string_view key, std::int64_t amount = 1, ms ttl = {});
  std::int64_t add(std::string_view key, std::int64_t amount, ms ttl, std::error_code&);
  std::int64_t add(std::string_view key, std::int64_t amount, std::error_code & ec) { return add(key, amount, {}, ec); }
  /// Sets the value only if the key has the given revision; revision 0 requires that the key does not exist. Returns
  /// the new revision, or nullopt on a revision mismatch. Like put(), it removes the key's TTL. To set a TTL
  /// conditionally, use a kv_transaction with if_revision() and put().
  [[nodiscard("check whether the value was written")]] std::optional<std::uint64_t> compare_and_set(
      std::string_view key, std::uint64_t revision, std::string_view value, const kv_options& = {});
  [[nodiscard("check whether the value was written")]] std::optional<std::uint64_t> compare_and_set(
      std::string_view key, std::uint64_t revision, std::string_view value, const kv_options&, std::error_code&);
  [[nodiscard("check whether the value was written")]] std::optional<std::uint64_t> compare_and_set(
      std::string_view key, std::uint64_t revision, std::string_view value, std::error_code & ec) {
    return compare_and_set(key, revision, value, {}, ec);
  }
  /// Deletes the key. Returns false if it did not exist. If `only_with` is given, fails with errc::lock_lost unless
  /// that lock is still held.
  bool remove(std::string_view key, const std::optional<held_lock>& only_with = {});
  bool remove(std::string_view key, const std::optional<held_lock>& only_with, std::error_code&);
  bool remove(std::string_view key, std::error_code & ec) { return remove(key, {}, ec); }
  /// Deletes the key only if it has the given revision. Returns false if the revision differs or the key does not
  /// exist. If `only_with` is given, fails with errc::lock_lost unless that lock is still held.
  [[nodiscard("check whether the key was removed")]] bool compare_and_remove(
      std::string_view key, std::uint64_t revision, const std::optional<held_lock>& only_with = {});
  [[nodiscard("check whether the key was removed")]] bool compare_and_remove(
      std::string_view key, std::uint64_t revision, const std::optional<held_lock>& only_with, std::error_code&);
  [[nodiscard("check whether the key was removed")]] bool compare_and_remove(
      std::string_view key, std::uint64_t revision, std::error_code & ec) {
    return compare_and_remove(key, revision, {}, ec);
  }
  /// Deletes all keys that start with `prefix`, which must not be empty, and returns how many were deleted. Keys are
  /// deleted in transactions of up to 1,000, so a failed call may have deleted some of them.
  std::uint64_t remove_all(std::string_view prefix);
  std::uint64_t remove_all(std::string_view prefix, std::error_code&);
  /// Applies all operations of the transaction atomically, and returns the store revision and the ids of the new
  /// entries. If an if_revision() or if_exists() condition is not met, the call changes nothing and returns nullopt,
  /// so the result must be used. If only_with(), if_current() or complete() is not met, it fails with errc::lock_lost.
  [[nodiscard("check whether the transaction was applied")]] std::optional<transaction_result> commit(
      const kv_transaction&);
  [[nodiscard("check whether the transaction was applied")]] std::optional<transaction_result> commit(
      const kv_transaction&, std::error_code&);

  /// A callback that receives the events of a watch.
  using handler = std::function<void(const kv_change&)>;
  /// Watches a key and calls the handler once for each change, in revision order. The watch reports changes newer than
  /// the revision `after`, which typically comes from get() or list(). If `after` is nullopt, it reports only future
  /// changes.
  ///
  /// Each node keeps a history of the last 8,192 changes, up to 16 MiB. If `after` predates that history, the call
  /// throws retention_gap_error, unless the key exists and has not changed since `after`. To recover, read the key
  /// again and start a new watch.
  subscription watch(std::string_view key, std::optional<std::uint64_t> after, handler, executor = {});
  /// Watches all keys that start with `prefix`, and calls the handler for each change newer than the revision `after`.
  /// If `after` is nullopt, only future changes are reported. See watch() for ordering and errors.
  subscription watch_all(std::string_view prefix, std::optional<std::uint64_t> after, handler, executor = {});

  // ---- Asynchronous forms of the functions above (see coterie/async.hpp)
  async_call<std::optional<kv_entry>> async_get(std::string_view key) const;
  async_call<kv_list> async_list(std::string_view prefix) const;
  async_call<std::optional<ms>> async_time_left(std::string_view key) const;
  async_call<stale<std::optional<kv_entry>>> async_stale_get(std::string_view key, std::optional<any_duration> max_age)
      const;
  async_call<stale<kv_list>> async_stale_list(std::string_view prefix, std::optional<any_duration> max_age) const;
  async_call<std::uint64_t> async_put(std::string_view key, std::string_view value, const kv_options& how = {});
  async_call<std::uint64_t> async_put_with_ttl(std::string_view key, std::string_view value, ms ttl,
                                               const kv_options& how = {});
  async_call<bool> async_touch(std::string_view key, ms ttl);
  async_call<std::int64_t> async_add(std::string_view key, std::int64_t amount, ms ttl = {});
  async_call<std::optional<std::uint64_t>> async_compare_and_set(std::string_view key, std::uint64_t revision,
                                                                 std::string_view value, const kv_options& how = {});
  async_call<bool> async_remove(std::string_view key, const std::optional<held_lock>& only_with = {});
  async_call<bool> async_compare_and_remove(std::string_view key, std::uint64_t revision,
                                            const std::optional<held_lock>& only_with = {});
  async_call<std::uint64_t> async_remove_all(std::string_view prefix);
  async_call<std::optional<transaction_result>> async_commit(const kv_transaction&);
  /// Starts async_get() with an Asio completion token, such as asio::use_awaitable. Include coterie/asio.hpp to use any
  /// overload that takes a token.
  auto async_get(std::string_view key, auto token) const { return async_get(key)(std::move(token)); }
  auto async_list(std::string_view prefix, auto token) const { return async_list(prefix)(std::move(token)); }
  auto async_time_left(std::string_view key, auto token) const { return async_time_left(key)(std::move(token)); }
  auto async_stale_get(std::string_view key, std::optional<any_duration> max_age, auto token) const {
    return async_stale_get(key, max_age)(std::move(token));
  }
  auto async_stale_list(std::string_view prefix, std::optional<any_duration> max_age, auto token) const {
    return async_stale_list(prefix, max_age)(std::move(token));
  }
  auto async_put(std::string_view key, std::string_view value, detail::token_but<kv_options> auto token) {
    return async_put(key, value)(std::move(token));
  }
  auto async_put(std::string_view key, std::string_view value, const kv_options& how, auto token) {
    return async_put(key, value, how)(std::move(token));
  }
  auto async_put_with_ttl(std::string_view key, std::string_view value, any_duration ttl,
                          detail::token_but<kv_options> auto token) {
    return async_put_with_ttl(key, value, ttl)(std::move(token));
  }
  auto async_put_with_ttl(std::string_view key, std::string_view value, any_duration ttl, const kv_options& how,
                          auto token) {
    return async_put_with_ttl(key, value, ttl, how)(std::move(token));
  }
  auto async_touch(std::string_view key, any_duration ttl, auto token) {
    return async_touch(key, ttl)(std::move(token));
  }
  auto async_add(std::string_view key, std::int64_t amount, detail::token_but<any_duration> auto token) {
    return async_add(key, amount)(std::move(token));
  }
  auto async_add(std::string_view key, std::int64_t amount, any_duration ttl, auto token) {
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

  // ---- Overloads that round other durations (see coterie/chrono.hpp)
  std::uint64_t put_with_ttl(std::string_view key, std::string_view value, detail::inexact_duration ttl,
                             const kv_options& how = {}) {
    return put_with_ttl(key, value, ttl.rounded, how);
  }
  std::uint64_t put_with_ttl(std::string_view key, std::string_view value, detail::inexact_duration ttl,
                             const kv_options& how, std::error_code& ec) {
    return put_with_ttl(key, value, ttl.rounded, how, ec);
  }
  std::uint64_t put_with_ttl(std::string_view key, std::string_view value, detail::inexact_duration ttl,
                             std::error_code & ec) {
    return put_with_ttl(key, value, ttl.rounded, ec);
  }
  bool touch(std::string_view key, detail::inexact_duration ttl) { return touch(key, ttl.rounded); }
  bool touch(std::string_view key, detail::inexact_duration ttl, std::error_code & ec) {
    return touch(key, ttl.rounded, ec);
  }
  std::int64_t add(std::string_view key, std::int64_t amount, detail::inexact_duration ttl) {
    return add(key, amount, ttl.rounded);
  }
  std::int64_t add(std::string_view key, std::int64_t amount, detail::inexact_duration ttl, std::error_code & ec) {
    return add(key, amount, ttl.rounded, ec);
  }
  async_call<std::uint64_t> async_put_with_ttl(std::string_view key, std::string_view value,
                                               detail::inexact_duration ttl, const kv_options& how = {}) {
    return async_put_with_ttl(key, value, ttl.rounded, how);
  }
  async_call<bool> async_touch(std::string_view key, detail::inexact_duration ttl) {
    return async_touch(key, ttl.rounded);
  }
  async_call<std::int64_t> async_add(std::string_view key, std::int64_t amount, detail::inexact_duration ttl) {
    return async_add(key, amount, ttl.rounded);
  }

 private:
  friend struct detail::maker;
  explicit kv_store(std::shared_ptr<detail::node_core>) noexcept;
  std::shared_ptr<detail::node_core> core_;
};

}  // namespace coterie
