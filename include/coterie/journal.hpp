// Journals: durable queues of entries that every node processes in the same order, each at its own pace.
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

/// One entry. Ids rise with the order of the log; a larger id happened after.
struct journal_entry {
  std::uint64_t id = 0;
  std::string journal;
  wall_time created;  ///< by the clocks of the voters; never falls as ids rise
  std::string type, message;
};

/// A part of a journal.
struct journal_page {
  std::vector<journal_entry> entries;
  std::uint64_t next = 0;    ///< the position behind them, where to read on
  std::uint64_t behind = 0;  ///< how many entries there were after that
  /// Entries between the position that was asked for and these are gone: removed by age, or lost when the cluster was
  /// restored from an older state.
  bool gap = false;
};

/// What a handler did with its batch.
struct [[nodiscard("the handler has to return it")]] processed {
  /// How far it came.
  enum class kind { all, partial, failure };
  kind how = kind::all;
  std::uint64_t id = 0;
  /// Everything: none of it comes again.
  static processed all() noexcept { return {}; }
  /// Up to this id: what is larger comes again.
  static processed partial(std::uint64_t last_done) noexcept { return {kind::partial, last_done}; }
  /// Up to the entry before this one: it, and what is larger, comes again.
  static processed failure(std::uint64_t failed) noexcept { return {kind::failure, failed}; }
};

/// The next entries of a cursor, from journal::async_take. Nobody else processes by that cursor until it is finished or
/// destroyed; then, without async_finish, the cursor stays. Move-only.
class [[gnu::visibility("default")]] journal_batch {
 public:
  journal_batch() noexcept = default;
  journal_batch(journal_batch &&) noexcept = default;
  journal_batch& operator=(journal_batch&&) noexcept = default;
  ~journal_batch() = default;

  /// Empty = there was nothing.
  const std::vector<journal_entry>& entries() const noexcept { return entries_; }
  /// What journal::process does after its handler; gives how many were consumed. Once: then the batch is empty.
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

/// The journal of one name, and a place (cursor) in it: this node's, or that of one of its consumers. A handle; it
/// comes into being with its first entry. Thread-safe. Calls that wait fail with closed, in_callback, and, those that
/// need a majority, with no_quorum, timeout or indeterminate within node_options::call_timeout.
class [[gnu::visibility("default")]] journal {
 public:
  /// Appends an entry and returns its id once it is durable on a majority. `type` has at most 255 characters, `message`
  /// 2 047 (see allow), of UTF-8, else limit. With a `key` repeating the call is safe after indeterminate: the entry is
  /// there once, as long as it is retained and among the last 4 096 with a key.
  std::uint64_t enqueue(std::string_view type, std::string_view message, std::string_view key = {});
  std::uint64_t enqueue(std::string_view type, std::string_view message, std::string_view key, std::error_code&);
  /// Several at once (type, message), at most 10 000 and 24 MiB: all or none, with consecutive ids.
  using items = std::span<const std::pair<std::string, std::string>>;
  std::vector<std::uint64_t> enqueue(items, std::string_view key = {});
  std::vector<std::uint64_t> enqueue(items, std::string_view key, std::error_code&);

  /// Only while a lock is held by that fence, else lock_lost. Its next owner gets it from the cluster, on this node
  /// too: so nothing that was still under way comes behind him.
  std::uint64_t enqueue(const held_lock&, std::string_view type, std::string_view message, std::string_view key = {});
  std::uint64_t enqueue(const held_lock&, std::string_view type, std::string_view message, std::string_view key,
                        std::error_code&);

  using handler = std::function<processed(std::span<const journal_entry>)>;
  /// Calls the handler, on this thread, with the next entries (at most `max`, 1 to 10 000, and 8 MiB), moves this
  /// node's cursor by what it returns, durably, and returns how many were consumed; 0 without a call when there is
  /// nothing. One at a time for each cursor: others wait without bound. Needs no majority.
  ///
  /// What the handler throws is thrown on, and the cursor stays. An id that is not in the batch is bad_argument, and
  /// the cursor stays. After a crash between the handler and the cursor the same entries come again: handlers are
  /// idempotent. Throws retention_gap_error once when entries were removed before this node came to them.
  std::size_t process(std::size_t max, const handler&);
  std::size_t process(std::size_t max, const handler&, std::error_code&);

  /// The same for a handler that returns a std::pair of its own value and processed; returns that value, or a default
  /// one when there was nothing to process.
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

  /// The next entries, without moving the cursor. Needs no majority, as the three below.
  std::vector<journal_entry> peek(std::size_t max = 100) const;
  std::vector<journal_entry> peek(std::size_t max, std::error_code&) const;
  /// Entries after this node's cursor.
  std::uint64_t count() const;
  std::uint64_t count(std::error_code&) const;
  /// Entries that are retained.
  std::uint64_t size() const;
  std::uint64_t size(std::error_code&) const;
  /// The last id that this node has processed; 0 = none.
  std::uint64_t cursor() const;
  std::uint64_t cursor(std::error_code&) const;

  /// Moves this node's cursor past all entries that there are in the cluster now. Waits for a majority.
  void reset();
  void reset(std::error_code&);
  /// After it, every entry that was acknowledged before the call, anywhere, is readable here; false when that took
  /// longer than `timeout`. Waits for a majority.
  [[nodiscard("false: entries may be missing yet")]] bool wait_visible(ms timeout);
  [[nodiscard("false: entries may be missing yet")]] bool wait_visible(ms timeout, std::error_code&);

  /// For how long all nodes keep its entries, 1 s to 10 years. Waits for a majority.
  void keep(ms retention);
  void keep(ms retention, std::error_code&);
  /// How many characters a message may have, on all nodes: 2 047 to 1 048 576, of at most 1 MiB. What is there stays.
  /// Waits for a majority; unavailable while a member is of the first release.
  void allow(std::size_t characters);
  void allow(std::size_t characters, std::error_code&);

  /// The same journal for one of several consumers on this node, each with a cursor of its own, durable as the node's:
  /// peek, process, count, cursor, reset and on_ready go by it. A new one begins at the oldest entry. `name`: as of a
  /// journal, else bad_name. Up to 1 000 on a node, of all journals; one more fails with limit when it processes.
  [[nodiscard("this handle stays as it is: use the new one")]] journal consumer(std::string_view name) const;
  [[nodiscard("this handle stays as it is: use the new one")]] journal consumer(std::string_view name, std::error_code&)
      const;
  /// Those that have a cursor here, by name.
  std::vector<std::string> consumers() const;
  std::vector<std::string> consumers(std::error_code&) const;
  /// Forgets its cursor. Throws not_found, and unavailable while it processes.
  void remove_consumer(std::string_view name);
  void remove_consumer(std::string_view name, std::error_code&);

  /// As a position: behind the last entry that this node knows.
  static constexpr std::uint64_t from_now = ~std::uint64_t{0};
  /// The entries after a position that the caller keeps himself: an id, 0 for the oldest entry that is there, or
  /// from_now. At most `max` (1 to 10 000) and 8 MiB. Moves no cursor, and needs no majority.
  journal_page read(std::uint64_t after, std::size_t max = 100) const;
  journal_page read(std::uint64_t after, std::size_t max, std::error_code&) const;
  /// Calls `f` with the entries after a position, and then with what comes, in order, until the subscription ends. The
  /// next page is read when `f` is done with the last one.
  subscription follow(std::uint64_t after, std::function<void(const journal_page&)> f, executor = {}) const;

  /// Called when there is something to process: now, if so, and whenever entries come; several may be told as one. It
  /// is a callback, so without an executor it wakes a thread that processes instead of processing itself.
  subscription on_ready(std::function<void()>, executor = {});

  /// As given to open_journal.
  const std::string& name() const noexcept { return name_; }
  /// As given to consumer(); empty = the node itself.
  const std::string& consumer_name() const noexcept { return consumer_; }

  // ---- without a thread that waits (coterie/async.hpp)
  async_call<std::uint64_t> async_enqueue(std::string_view type, std::string_view message, std::string_view key = {});
  async_call<std::vector<std::uint64_t>> async_enqueue_all(items list, std::string_view key = {});
  async_call<std::uint64_t> async_enqueue(const held_lock& by, std::string_view type, std::string_view message,
                                          std::string_view key = {});
  /// What process() does before its handler: waits for its turn, and takes the next entries.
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
  /// The same with a completion token (coterie/asio.hpp).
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
