// Journals: durable, append-only logs that every node reads in the same order and at its own pace. See
// docs/services/journals.md.
#pragma once

#include <cstdint>
#include <exception>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "coterie/async.hpp"
#include "coterie/common.hpp"

namespace coterie {

namespace detail {
class node_core;
class journal_turn;
}  // namespace detail

/// A journal entry. Ids increase in the order in which entries were appended.
struct journal_entry {
  std::uint64_t id = 0;
  std::string journal;
  wall_time created;  ///< When the entry was appended, by the cluster's clock. Never decreases within a journal.
  std::string type, message;
};

/// A range of entries, as returned by journal::read() and delivered by journal::follow().
struct journal_page {
  std::vector<journal_entry> entries;
  std::uint64_t next = 0;    ///< The position to pass as `after` to read the next page.
  std::uint64_t behind = 0;  ///< The number of entries that remained after this page.
  /// True if entries are missing between the requested position and this page, because retention removed them or the
  /// cluster was restored from an older backup.
  bool gap = false;
};

/// The result of a journal handler, which determines how far the cursor advances.
struct [[nodiscard("return this result from the handler")]] processed {
  /// How much of the batch was processed.
  enum class kind { all, partial, failure };
  kind how = kind::all;
  std::uint64_t id = 0;
  /// Acknowledges the whole batch.
  static processed all() noexcept { return {}; }
  /// Acknowledges the entries up to and including the id `last_done`. Later entries are delivered again.
  static processed partial(std::uint64_t last_done) noexcept { return {kind::partial, last_done}; }
  /// Acknowledges the entries before the id `failed`. That entry and later ones are delivered again.
  static processed failure(std::uint64_t failed) noexcept { return {kind::failure, failed}; }
};

/// A batch of entries returned by journal::async_take(). It has exclusive use of the cursor until it is finished or
/// destroyed. Destroying it without async_finish() leaves the cursor unchanged. Move-only.
class [[gnu::visibility("default")]] journal_batch {
 public:
  journal_batch() noexcept = default;
  journal_batch(journal_batch &&) noexcept = default;
  journal_batch& operator=(journal_batch&&) noexcept = default;
  ~journal_batch() = default;

  /// Returns the entries of the batch, which is empty if there was nothing to process.
  const std::vector<journal_entry>& entries() const noexcept { return entries_; }
  /// Durably advances the cursor according to `how` and completes with the number of entries consumed. Call it once;
  /// the batch is empty afterwards.
  async_call<std::size_t> async_finish(processed how);
  auto async_finish(processed how, auto token) { return async_finish(how)(std::move(token)); }

 private:
  friend struct detail::maker;
  journal_batch(std::shared_ptr<detail::node_core>, std::shared_ptr<detail::journal_turn>,
                std::vector<journal_entry>) noexcept;
  std::shared_ptr<detail::node_core> core_;
  std::shared_ptr<detail::journal_turn> turn_;
  std::vector<journal_entry> entries_;
};

/// A handle to a named journal and to a read position (cursor) in it. The cursor belongs to this node or to one of its
/// named consumers. The journal is created by its first entry. Thread-safe.
///
/// Blocking calls can fail with errc::closed or errc::in_callback. Those that need a quorum can also fail with
/// errc::no_quorum, errc::timeout or errc::indeterminate within node_options::call_timeout.
class [[gnu::visibility("default")]] journal {
 public:
  /// Appends an entry and returns its id once it is durable on a quorum. `type` can have up to 255 UTF-8 characters and
  /// `message` up to 2,047 (allow() raises this limit); longer strings fail with errc::limit.
  ///
  /// `key` is an optional idempotency key, which makes it safe to retry after errc::indeterminate. A duplicate is
  /// detected while the original entry is retained and is among the last 4,096 entries with a key.
  std::uint64_t enqueue(std::string_view type, std::string_view message, std::string_view key = {});
  std::uint64_t enqueue(std::string_view type, std::string_view message, std::string_view key, std::error_code&);
  /// A batch of (type, message) pairs to append.
  using items = std::span<const std::pair<std::string, std::string>>;
  /// Atomically appends up to 10,000 entries with a total size of up to 24 MiB, and returns their consecutive ids.
  std::vector<std::uint64_t> enqueue(items, std::string_view key = {});
  std::vector<std::uint64_t> enqueue(items, std::string_view key, std::error_code&);

  /// Appends an entry as a fenced write: it fails with errc::lock_lost unless the lock is still held with this fencing
  /// token. The entry is never appended after the next owner has acquired the lock, even if that owner is on this node.
  std::uint64_t enqueue(const held_lock&, std::string_view type, std::string_view message, std::string_view key = {});
  std::uint64_t enqueue(const held_lock&, std::string_view type, std::string_view message, std::string_view key,
                        std::error_code&);

  /// A function that processes a batch of entries and returns how much of it succeeded.
  using handler = std::function<processed(std::span<const journal_entry>)>;
  /// Calls the handler on this thread with the entries after the cursor, up to `max` (1 to 10,000) and 8 MiB. It then
  /// durably advances the cursor according to the handler's result and returns the number of entries consumed. If there
  /// are no new entries, returns 0 without calling the handler. Concurrent calls on one cursor wait for each other
  /// without a timeout. Needs no quorum.
  ///
  /// An exception from the handler propagates to the caller, and a result with an id outside the batch fails with
  /// errc::bad_argument; the cursor does not move in either case. Handlers must be idempotent, because a crash before
  /// the cursor is saved delivers the batch again. Throws retention_gap_error once if unprocessed entries were removed.
  std::size_t process(std::size_t max, const handler&);
  std::size_t process(std::size_t max, const handler&, std::error_code&);

  /// Like process(), for a handler that returns std::pair<T, processed>. Returns the handler's T, or a
  /// default-constructed T if there was nothing to process.
  template <class Handler>
  auto process_as(std::size_t max, Handler && h) {
    using value = typename decltype(h(std::span<const journal_entry>{}))::first_type;
    value result{};
    process(max, [&](std::span<const journal_entry> batch) {
      auto [v, how] = h(batch);
      result = std::move(v);
      return how;
    });
    return result;
  }

  /// Returns up to `max` entries after the cursor without moving it. Needs no quorum.
  std::vector<journal_entry> peek(std::size_t max = 100) const;
  std::vector<journal_entry> peek(std::size_t max, std::error_code&) const;
  /// Returns the number of unprocessed entries after the cursor. Needs no quorum.
  std::uint64_t count() const;
  std::uint64_t count(std::error_code&) const;
  /// Returns the total number of retained entries. Needs no quorum.
  std::uint64_t size() const;
  std::uint64_t size(std::error_code&) const;
  /// Returns the id of the last processed entry, or 0 if there is none. Needs no quorum.
  std::uint64_t cursor() const;
  std::uint64_t cursor(std::error_code&) const;

  /// Moves the cursor to the current end of the journal, skipping all existing entries. Needs a quorum.
  void reset();
  void reset(std::error_code&);
  /// Blocks until this node can read every entry that was acknowledged on any node before this call. Returns false if
  /// `timeout` elapses first. Needs a quorum.
  [[nodiscard("false means that the wait timed out")]] bool wait_visible(ms timeout);
  [[nodiscard("false means that the wait timed out")]] bool wait_visible(ms timeout, std::error_code&);

  /// Sets how long all nodes retain the journal's entries, from 1 s to 10 years. Needs a quorum.
  void keep(ms retention);
  void keep(ms retention, std::error_code&);
  /// Sets the maximum message length for all nodes, from 2,047 to 1,048,576 characters. A message can never exceed 1
  /// MiB. Existing entries are not affected. Needs a quorum. Fails with errc::unavailable while a member runs version
  /// 0.1.0.
  void allow(std::size_t characters);
  void allow(std::size_t characters, std::error_code&);

  /// Returns a handle for a named consumer, which has its own durable cursor on this node. peek(), process(), count(),
  /// cursor(), reset() and on_ready() on that handle use this cursor. A new consumer starts at the oldest entry.
  ///
  /// Fails with errc::bad_name unless `name` is a valid journal name. A node can have 1,000 consumers across all
  /// journals; process() fails with errc::limit for a consumer beyond that number.
  [[nodiscard("only the returned handle uses the consumer")]] journal consumer(std::string_view name) const;
  [[nodiscard("only the returned handle uses the consumer")]] journal consumer(std::string_view name, std::error_code&)
      const;
  /// Returns the sorted names of the consumers that have a cursor in this journal on this node.
  std::vector<std::string> consumers() const;
  std::vector<std::string> consumers(std::error_code&) const;
  /// Deletes a consumer's cursor. Fails with errc::not_found if the consumer does not exist, or with errc::unavailable
  /// while the consumer is processing entries.
  void remove_consumer(std::string_view name);
  void remove_consumer(std::string_view name, std::error_code&);

  /// A position for read() and follow() that skips all entries that this node already has.
  static constexpr std::uint64_t from_now = ~std::uint64_t{0};
  /// Returns the entries after the position `after`, up to `max` (1 to 10,000) and 8 MiB. `after` is an entry id, 0 to
  /// start at the oldest retained entry, or from_now. The call moves no cursor and needs no quorum.
  journal_page read(std::uint64_t after, std::size_t max = 100) const;
  journal_page read(std::uint64_t after, std::size_t max, std::error_code&) const;
  /// Calls `f` with the entries after the position `after`, and then with new entries as they arrive, in order, until
  /// the subscription is destroyed. The next page is read only after `f` returns.
  subscription follow(std::uint64_t after, std::function<void(const journal_page&)> f, executor = {}) const;

  /// Calls the function now if there are unprocessed entries, and again whenever entries arrive. Notifications may be
  /// coalesced. process() cannot be called on the node's callback thread, so pass an executor or wake another thread.
  subscription on_ready(std::function<void()>, executor = {});

  /// Returns the name of the journal.
  const std::string& name() const noexcept { return name_; }
  /// Returns the name of the consumer, or an empty string if this handle uses the node's default cursor.
  const std::string& consumer_name() const noexcept { return consumer_; }

  // ---- Asynchronous forms of the functions above (see coterie/async.hpp)
  async_call<std::uint64_t> async_enqueue(std::string_view type, std::string_view message, std::string_view key = {});
  async_call<std::vector<std::uint64_t>> async_enqueue_all(items list, std::string_view key = {});
  async_call<std::uint64_t> async_enqueue(const held_lock& by, std::string_view type, std::string_view message,
                                          std::string_view key = {});
  /// Waits for exclusive use of the cursor and completes with the next batch. Together with
  /// journal_batch::async_finish(), this is the asynchronous form of process().
  async_call<journal_batch> async_take(std::size_t max);
  async_call<std::vector<journal_entry>> async_peek(std::size_t max) const;
  async_call<journal_page> async_read(std::uint64_t after, std::size_t max) const;
  async_call<std::uint64_t> async_count() const;
  async_call<std::uint64_t> async_size() const;
  async_call<std::uint64_t> async_cursor() const;
  async_call<void> async_reset();
  async_call<bool> async_wait_visible(ms timeout);
  async_call<void> async_keep(ms retention);
  async_call<void> async_allow(std::size_t characters);
  async_call<std::vector<std::string>> async_consumers() const;
  async_call<void> async_remove_consumer(std::string_view name);
  /// These overloads start the call with an Asio completion token. They require coterie/asio.hpp.
  auto async_enqueue(std::string_view type, std::string_view message, detail::token_but<std::string_view> auto token) {
    return async_enqueue(type, message)(std::move(token));
  }
  auto async_enqueue(std::string_view type, std::string_view message, std::string_view key, auto token) {
    return async_enqueue(type, message, key)(std::move(token));
  }
  auto async_enqueue_all(items list, detail::token_but<std::string_view> auto token) {
    return async_enqueue_all(list)(std::move(token));
  }
  auto async_enqueue_all(items list, std::string_view key, auto token) {
    return async_enqueue_all(list, key)(std::move(token));
  }
  auto async_enqueue(const held_lock& by, std::string_view type, std::string_view message,
                     detail::token_but<std::string_view> auto token) {
    return async_enqueue(by, type, message)(std::move(token));
  }
  auto async_enqueue(const held_lock& by, std::string_view type, std::string_view message, std::string_view key,
                     auto token) {
    return async_enqueue(by, type, message, key)(std::move(token));
  }
  auto async_take(std::size_t max, auto token) { return async_take(max)(std::move(token)); }
  auto async_peek(std::size_t max, auto token) const { return async_peek(max)(std::move(token)); }
  auto async_read(std::uint64_t after, std::size_t max, auto token) const {
    return async_read(after, max)(std::move(token));
  }
  auto async_count(auto token) const { return async_count()(std::move(token)); }
  auto async_size(auto token) const { return async_size()(std::move(token)); }
  auto async_cursor(auto token) const { return async_cursor()(std::move(token)); }
  auto async_reset(auto token) { return async_reset()(std::move(token)); }
  auto async_wait_visible(ms timeout, auto token) { return async_wait_visible(timeout)(std::move(token)); }
  auto async_keep(ms retention, auto token) { return async_keep(retention)(std::move(token)); }
  auto async_allow(std::size_t characters, auto token) { return async_allow(characters)(std::move(token)); }
  auto async_consumers(auto token) const { return async_consumers()(std::move(token)); }
  auto async_remove_consumer(std::string_view name, auto token) {
    return async_remove_consumer(name)(std::move(token));
  }

 private:
  friend class index_feed;
  friend struct detail::maker;
  explicit journal(std::shared_ptr<detail::node_core>, std::string name) noexcept;
  std::shared_ptr<detail::node_core> core_;
  std::string name_, consumer_;
};

}  // namespace coterie
