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
struct append_options_state;
struct config_journal;
}  // namespace detail

/// The contents of an entry to pass to journal::append() or kv_transaction::append_to_journal(). Both are UTF-8.
struct journal_item {
  std::string type{};     ///< An application-defined label of up to 255 characters.
  std::string message{};  ///< The payload, up to 2,047 characters unless journal::set_max_message_length() allows more.
};

/// The settings of one call of journal::append():
///
///     orders.append({.type = "paid", .message = "17"}, coterie::append_options().only_with(mutex.guard()));
///
/// The layout of this class never changes. Copies are independent. An object must be modified by one thread at a time.
class [[gnu::visibility("default")]] append_options {
 public:
  /// Sets an idempotency key for the whole call, which makes it safe to retry after errc::indeterminate. The journal
  /// remembers the last 4,096 keys, but forgets a key once retention deletes its entry. A key identifies one batch: a
  /// call with another number of entries fails with errc::exists (thrown as duplicate_entry_error).
  append_options& idempotency_key(std::string);
  /// Makes the call conditional on a lock, as returned by cluster_mutex::guard(). The call fails with errc::lock_lost
  /// if the lock has been lost or has passed to another owner, even one on this node. A call can depend on one lock, so
  /// passing a second, different one fails with errc::bad_argument.
  append_options& only_with(held_lock);

 private:
  friend struct detail::append_options_state;
  std::shared_ptr<const detail::append_options_state> state_;
};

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
  std::uint64_t next = 0;    ///< To get the next page, pass this value to journal::read() as `after`.
  std::uint64_t behind = 0;  ///< The number of journal entries that followed this page when it was read.
  /// True if entries are missing between the requested position and this page, because retention removed them or the
  /// cluster was restored from an older backup.
  bool gap = false;
};

/// The return value of a journal::process() handler. It states which entries of the batch were processed, and the
/// journal's read cursor advances past those entries.
struct [[nodiscard("return this result from the handler")]] processed {
  /// How much of the batch was processed.
  enum class kind { all, partial, failure };
  kind how = kind::all;
  std::uint64_t id = 0;
  /// Acknowledges the whole batch.
  static processed all() noexcept { return {}; }
  /// Acknowledges the entries up to and including the id `last_done`. Later entries are delivered again.
  static processed partial(std::uint64_t last_done) noexcept { return {kind::partial, last_done}; }
  /// Reports that the entry with the id `failed` could not be processed. Earlier entries are acknowledged. The failed
  /// entry and all later ones are delivered again.
  static processed failure(std::uint64_t failed) noexcept { return {kind::failure, failed}; }
};

/// A batch of entries returned by journal::async_take(). No other batch can be taken from the same read cursor until
/// you call async_finish() or destroy this batch. If you destroy it without calling async_finish(), its entries are
/// delivered again. Move-only.
class [[gnu::visibility("default")]] journal_batch {
 public:
  journal_batch() noexcept = default;
  journal_batch(journal_batch &&) noexcept = default;
  journal_batch& operator=(journal_batch&&) noexcept = default;
  ~journal_batch() = default;

  /// Returns the entries of the batch. The vector is empty if the journal had no unprocessed entries.
  const std::vector<journal_entry>& entries() const noexcept { return entries_; }
  /// Acknowledges the entries that `how` marks as processed, and durably moves the journal's read cursor past them.
  /// Completes with the number of entries acknowledged. Call it only once, because it empties the batch.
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

/// A handle to a journal, which is a named, replicated, append-only log. The journal is created when its first entry is
/// appended. The handle tracks processed entries with a durable read position (cursor). Each node has one default
/// cursor per journal, and consumer() provides additional ones. Thread-safe.
///
/// Blocking calls can fail with errc::closed or errc::in_callback. Calls that need a quorum wait up to
/// the call timeout and can also fail with errc::no_quorum, errc::timeout or errc::indeterminate.
class [[gnu::visibility("default")]] journal {
 public:
  /// Appends an entry and returns its id once it is durable on a quorum. Fails with errc::limit if the item's type or
  /// message is too long.
  std::uint64_t append(const journal_item&, const append_options& = {});
  std::uint64_t append(const journal_item&, const append_options&, std::error_code&);
  /// Atomically appends up to 10,000 entries with a total size of up to 24 MiB, and returns their consecutive ids.
  std::vector<std::uint64_t> append(std::span<const journal_item>, const append_options& = {});
  std::vector<std::uint64_t> append(std::span<const journal_item>, const append_options&, std::error_code&);
  /// A braced list is not a batch. Pass a `std::vector<journal_item>` or an array.
  void append(detail::pass_a_vector_of_items, const append_options& = {}) = delete;
  void append(detail::pass_a_vector_of_items, const append_options&, std::error_code&) = delete;

  /// A function that processes a batch of entries and returns how much of it succeeded.
  using handler = std::function<processed(std::span<const journal_entry>)>;
  /// Passes the next batch of unprocessed entries to the handler, on the calling thread. A batch has at most `max`
  /// entries (1 to 10,000) and at most 8 MiB. The call then durably moves the read cursor past the entries that the
  /// handler acknowledged, and returns how many there were. If there are no new entries, it returns 0 without calling
  /// the handler. Concurrent calls on one cursor wait for each other without a timeout. Needs no quorum.
  ///
  /// Handlers must be idempotent, because the batch is delivered again if the node crashes before the cursor is saved.
  ///
  /// If the handler throws, the exception propagates to the caller. If it returns an id outside the batch, the call
  /// fails with errc::bad_argument. The cursor does not move in either case. If retention has deleted unprocessed
  /// entries, the call throws retention_gap_error. Rebuild your data before any thread of this process calls again,
  /// because that call passes the gap. If the process exits or crashes first, the gap is reported again.
  std::size_t process(std::size_t max, const handler&);
  std::size_t process(std::size_t max, const handler&, std::error_code&);

  /// Passes up to `max` unprocessed entries to the handler, as process() does, and returns a value that the handler
  /// computes. The handler must return std::pair<T, processed>. This function returns the T, or a default-constructed T
  /// if there was nothing to process.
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

  /// Returns up to `max` unprocessed entries without marking them as processed. Needs no quorum.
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
  /// Blocks until this node can read every entry that any node successfully appended before this call. Returns false if
  /// `timeout` elapses first. Needs a quorum.
  [[nodiscard("false means that the wait timed out")]] bool wait_visible(ms timeout);
  [[nodiscard("false means that the wait timed out")]] bool wait_visible(ms timeout, std::error_code&);

  /// Sets how long all nodes retain the journal's entries, from 1 s to 10 years. Needs a quorum.
  void set_retention(any_duration retention);
  void set_retention(any_duration retention, std::error_code&);
  /// Sets this journal's maximum message length, from 2,047 to 1,048,576 characters, on all nodes. Regardless of this
  /// setting, a message cannot exceed 1 MiB in bytes. Existing entries are not affected. Needs a quorum.
  void set_max_message_length(std::size_t characters);
  void set_max_message_length(std::size_t characters, std::error_code&);

  /// Returns a handle that reads this journal as the named consumer. Each consumer has its own durable read cursor on
  /// this node, which starts at the oldest entry. The returned handle uses that cursor for peek(), process(), count(),
  /// cursor(), reset() and on_ready().
  ///
  /// Fails with errc::bad_name unless `name` follows the rules for journal names. A node can have up to 1,000 consumers
  /// across all journals. Beyond that limit, a new consumer's process() call fails with errc::limit.
  [[nodiscard("only the returned handle uses the consumer")]] journal consumer(std::string_view name) const;
  [[nodiscard("only the returned handle uses the consumer")]] journal consumer(std::string_view name, std::error_code&)
      const;
  /// Returns the names of this journal's consumers, sorted. Only consumers with a saved cursor on this node are listed.
  std::vector<std::string> consumers() const;
  std::vector<std::string> consumers(std::error_code&) const;
  /// Deletes a consumer's cursor. Fails with errc::not_found if the consumer does not exist, or with errc::unavailable
  /// while the consumer is processing entries.
  void remove_consumer(std::string_view name);
  void remove_consumer(std::string_view name, std::error_code&);

  /// Pass this as `after` to read() or follow() to skip the entries that this node has already received.
  static constexpr std::uint64_t from_now = ~std::uint64_t{0};
  /// Returns a page of at most `max` entries (1 to 10,000) and at most 8 MiB, starting after the entry whose id is
  /// `after`. Pass 0 to start at the oldest retained entry, or from_now to skip all existing entries. The call does not
  /// move any cursor and needs no quorum.
  journal_page read(std::uint64_t after, std::size_t max = 100) const;
  journal_page read(std::uint64_t after, std::size_t max, std::error_code&) const;
  /// Streams the journal to the callback `f`, in order, starting after the entry whose id is `after`. New entries are
  /// delivered as they arrive, until the returned subscription is destroyed. The next page is read only after `f`
  /// returns.
  subscription follow(std::uint64_t after, std::function<void(const journal_page&)> f, executor = {}) const;

  /// Registers a callback that is called whenever entries arrive, and also right away if there are unprocessed entries.
  /// Several arrivals may cause a single call. By default, the callback runs on the node's callback thread, where
  /// process() is not allowed. To call process(), pass your own executor or wake another thread.
  subscription on_ready(std::function<void()>, executor = {});

  /// Returns the name of the journal.
  const std::string& name() const noexcept { return name_; }
  /// Returns the name of the consumer, or an empty string if this handle uses the node's default cursor.
  const std::string& consumer_name() const noexcept { return consumer_; }

  // ---- Asynchronous forms of the functions above (see coterie/async.hpp)
  async_call<std::uint64_t> async_append(const journal_item& item, const append_options& options = {});
  async_call<std::vector<std::uint64_t>> async_append(std::span<const journal_item> list,
                                                      const append_options& options = {});
  /// Fetches the next batch of up to `max` unprocessed entries asynchronously. If another batch from the same cursor is
  /// still being processed, the call waits for it first. Acknowledge the entries with journal_batch::async_finish().
  async_call<journal_batch> async_take(std::size_t max);
  async_call<std::vector<journal_entry>> async_peek(std::size_t max) const;
  async_call<journal_page> async_read(std::uint64_t after, std::size_t max) const;
  async_call<std::uint64_t> async_count() const;
  async_call<std::uint64_t> async_size() const;
  async_call<std::uint64_t> async_cursor() const;
  async_call<void> async_reset();
  async_call<bool> async_wait_visible(ms timeout);
  async_call<void> async_set_retention(any_duration retention);
  async_call<void> async_set_max_message_length(std::size_t characters);
  async_call<std::vector<std::string>> async_consumers() const;
  async_call<void> async_remove_consumer(std::string_view name);
  /// Appends an entry asynchronously and delivers its id to an Asio completion token. Include coterie/asio.hpp to use
  /// any overload that takes a token.
  auto async_append(const journal_item& item, detail::token_but<append_options> auto token) {
    return async_append(item)(std::move(token));
  }
  auto async_append(const journal_item& item, const append_options& options, auto token) {
    return async_append(item, options)(std::move(token));
  }
  auto async_append(std::span<const journal_item> list, detail::token_but<append_options> auto token) {
    return async_append(list)(std::move(token));
  }
  auto async_append(std::span<const journal_item> list, const append_options& options, auto token) {
    return async_append(list, options)(std::move(token));
  }
  template <class Options = append_options>
  void async_append(detail::pass_a_vector_of_items, Options&& = {}, auto&&...) = delete;
  auto async_take(std::size_t max, auto token) { return async_take(max)(std::move(token)); }
  auto async_peek(std::size_t max, auto token) const { return async_peek(max)(std::move(token)); }
  auto async_read(std::uint64_t after, std::size_t max, auto token) const {
    return async_read(after, max)(std::move(token));
  }
  auto async_count(auto token) const { return async_count()(std::move(token)); }
  auto async_size(auto token) const { return async_size()(std::move(token)); }
  auto async_cursor(auto token) const { return async_cursor()(std::move(token)); }
  auto async_reset(auto token) { return async_reset()(std::move(token)); }
  auto async_wait_visible(any_duration timeout, auto token) { return async_wait_visible(timeout)(std::move(token)); }
  auto async_set_retention(any_duration retention, auto token) {
    return async_set_retention(retention)(std::move(token));
  }
  auto async_set_max_message_length(std::size_t characters, auto token) {
    return async_set_max_message_length(characters)(std::move(token));
  }
  auto async_consumers(auto token) const { return async_consumers()(std::move(token)); }
  auto async_remove_consumer(std::string_view name, auto token) {
    return async_remove_consumer(name)(std::move(token));
  }

  // ---- Overloads that round other durations (see coterie/chrono.hpp)
  [[nodiscard("false means that the wait timed out")]] bool wait_visible(detail::inexact_duration timeout) {
    return wait_visible(timeout.rounded);
  }
  [[nodiscard("false means that the wait timed out")]] bool wait_visible(detail::inexact_duration timeout,
                                                                         std::error_code & ec) {
    return wait_visible(timeout.rounded, ec);
  }
  async_call<bool> async_wait_visible(detail::inexact_duration timeout) { return async_wait_visible(timeout.rounded); }

 private:
  friend class index_feed;
  friend struct detail::config_journal;
  friend struct detail::maker;
  explicit journal(std::shared_ptr<detail::node_core>, std::string name) noexcept;
  subscription on_config_change(std::function<void()>) const;
  std::shared_ptr<detail::node_core> core_;
  std::string name_, consumer_;
};

}  // namespace coterie
