// Durable work queues. Each entry is delivered at least once, to one worker at a time. See docs/services/queues.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "coterie/async.hpp"
#include "coterie/common.hpp"

namespace coterie {

namespace detail {
class node_core;
}

/// The cluster-wide settings of a queue, passed to node::open_queue(). If nodes pass different settings, the most
/// recent call wins. Each duration can be up to 10 years.
struct queue_options {
  std::uint32_t attempts = 10;  ///< An entry is dead-lettered after this many failed attempts.
  /// The backoff before the first retry. It doubles with each retry, up to longest_pause, with 20% jitter either way.
  ms pause{10'000};
  ms longest_pause{3'600'000};  ///< The maximum backoff between retries.
  /// The deduplication window: how long an idempotency key is remembered, even after its entry is completed.
  ms key_window{600'000};
  ms warn_age{3'600'000};  ///< queue_info::warning is set if an entry has been ready for delivery for longer than this.
  /// The queue's capacity, as a number of entries (`most_entries`) and as their total size in bytes (`most_bytes`).
  /// Entries in progress and dead letters count toward both limits. queue::add() fails with errc::limit if it would
  /// exceed either.
  std::uint64_t most_entries = 1'000'000, most_bytes = 1U << 30;
  std::uint64_t warn_length = 100'000;  ///< queue_info::warning is set if more than this many entries are waiting.
  friend bool operator==(const queue_options&, const queue_options&) = default;
};

/// A unit of work to pass to queue::add(). `type` and `message` must be UTF-8. `key` and `group` are optional and hold
/// up to 255 bytes of printable UTF-8.
struct queue_item {
  std::string type{};     ///< An application-defined label for the kind of work.
  std::string message{};  ///< The payload, up to 1 MiB.
  /// The idempotency key. Adding an item with the same key within queue_options::key_window creates no new entry.
  std::string key{};
  /// An optional group name for ordered processing. Entries in the same group are delivered one at a time. Within a
  /// group, entries of equal priority are delivered in the order in which they became ready. While an entry waits for a
  /// retry, the rest of its group is blocked.
  std::string group{};
  /// The priority, from 0 to 9. Higher priorities are delivered first, but to prevent starvation every tenth delivery
  /// takes the entry that has been ready the longest.
  std::uint8_t priority = 4;
  ms delay{0};  ///< The entry is not delivered until this much time has passed.
  /// The entry's TTL, measured from when it was added. An expired entry is dropped instead of delivered. 0 means no
  /// expiry.
  ms expires{0};
};

/// A stored queue item with its delivery metadata.
struct queue_entry : queue_item {
  std::uint64_t id = 0;     ///< The id that queue::add() returned.
  std::uint64_t fence = 0;  ///< The fencing token, which increases with every delivery from this queue.
  /// The attempt number, which starts at 1 and increases with each failed attempt. It does not increase when the entry
  /// is redelivered because its worker stopped or its worker's node failed. For a dead-lettered entry, this is the
  /// number of its final attempt.
  std::uint64_t attempt = 1;
  wall_time created{};  ///< When the entry was added, according to the cluster's clock.
  std::string error{};  ///< The error message of the last failed attempt.
};

/// The outcome that a queue handler returns. Create it with done(), retry() or reject().
struct [[nodiscard("return this result from the handler")]] work_result {
  /// What happens to the queue entry: `done` acknowledges it, `failed` retries it (see retry()), and `refused`
  /// dead-letters it (see reject()).
  enum class kind { done, failed, refused };
  kind how = kind::done;
  std::string why{};          ///< The error message. Only the first 1,000 bytes are stored.
  std::optional<ms> pause{};  ///< Overrides the backoff before the next attempt. Negative values count as 0.
  /// Reports success, which acknowledges the entry and removes it from the queue. The entry is removed even if the
  /// handler was asked to stop, so return retry() instead if the work is unfinished.
  static work_result done() { return {}; }
  /// Reports that this attempt failed, with the error message `why`. The entry is retried after `backoff` (by default
  /// the queue's backoff), or dead-lettered if it has no attempts left. If the handler was asked to stop, the entry is
  /// requeued immediately and the attempt is not counted.
  static work_result retry(std::string why, std::optional<ms> backoff = {}) {
    return {kind::failed, std::move(why), backoff};
  }
  /// Dead-letters the entry immediately, with the error message `why`. Use it for permanent failures that a retry
  /// cannot fix.
  static work_result reject(std::string why) { return {kind::refused, std::move(why), {}}; }
  /// Older name of retry().
  static work_result failed(std::string why, std::optional<ms> backoff = {}) { return retry(std::move(why), backoff); }
  /// Older name of reject().
  static work_result refused(std::string why) { return reject(std::move(why)); }
};

/// A function that a queue handler calls to report its progress as a string of up to 255 bytes. The latest string
/// appears in queue_info::here, on this node only. The function is thread-safe and never blocks. Calls made after the
/// handler has returned are ignored.
using progress = std::function<void(std::string_view)>;

/// A callback that processes one queue entry. If it throws, the result is work_result::retry() with the exception's
/// message. It may make blocking calls, except that stop(), leave(), activate() and passivate() on its own node fail
/// with errc::in_callback.
///
/// The stop token is triggered when the node stops or is passivated, when the subscription returned by queue::work() is
/// destroyed, or when the node's lease expires. On lease expiry, the token is triggered before another worker can
/// receive the entry. A std::stop_callback on the token must neither block nor destroy the subscription.
using work_handler = std::function<work_result(const queue_entry&, std::stop_token, const progress&)>;

/// An entry that a handler on this node is processing.
struct running_entry {
  std::uint64_t id = 0, attempt = 1;
  wall_time began{};
  std::string progress{};  ///< The latest progress string that the handler reported.
};

/// The settings and statistics of a queue.
struct queue_info {
  queue_options options{};
  /// The total number of waiting entries: ready (`due`), blocked by their group (`behind`) or delayed (`later`).
  std::uint64_t length = 0;
  std::uint64_t due = 0;     ///< The number of entries that are ready for delivery.
  std::uint64_t behind = 0;  ///< The number of entries blocked by an earlier entry of their group.
  std::uint64_t later = 0;   ///< The number of entries that are delayed or waiting for a retry.
  /// The number of entries that workers are processing (`taken`) and the number of dead letters (`aside`).
  std::uint64_t taken = 0, aside = 0;
  std::uint64_t bytes = 0;   ///< The total size of the entries in bytes. The limit is queue_options::most_bytes.
  std::uint64_t places = 0;  ///< The total concurrency of the queue's workers on all nodes.
  ms oldest{0};              ///< How long the oldest ready entry has been waiting.
  double rate = 0;           ///< The recent throughput, in completed entries per second.
  /// The numbers of added entries, completed entries, failed attempts and expired entries since the queue was created.
  std::uint64_t added = 0, done = 0, failed = 0, expired = 0;
  /// A warning about the queue, or empty if there is none. It is set when the backlog exceeds
  /// queue_options::warn_length or queue_options::warn_age. It is also set when the queue has reached its limit of
  /// ordering groups in progress (see queue_item::group), or is close to its limit of idempotency keys.
  std::string warning{};
  std::vector<running_entry> here{};  ///< The entries that this node is processing.
};

/// A handle to a named queue, returned by node::open_queue(). Copies refer to the same queue. Thread-safe.
///
/// Unless documented otherwise, calls wait up to node_options::call_timeout for a quorum to respond. They can fail with
/// errc::no_quorum, errc::timeout, errc::indeterminate, errc::closed or errc::in_callback. They fail with
/// errc::unavailable until the cluster has been upgraded to support queues (feature level 4; see
/// docs/how-to/upgrade.md).
class [[gnu::visibility("default")]] queue {
 public:
  /// Adds an item to the queue and returns its id once it is durable on a quorum. If the item's idempotency key was
  /// already used within queue_options::key_window, nothing is added and the original id is returned. A call with a key
  /// is therefore safe to retry after errc::indeterminate.
  ///
  /// Fails with errc::limit if the queue is full or a string is too long, errc::bad_name for an invalid key or group,
  /// and errc::bad_argument for other invalid fields.
  std::uint64_t add(const queue_item&);
  std::uint64_t add(const queue_item&, std::error_code&);
  /// Atomically adds up to 10,000 items with a total size of up to 24 MiB. Returns one id per item.
  std::vector<std::uint64_t> add(std::span<const queue_item>);
  std::vector<std::uint64_t> add(std::span<const queue_item>, std::error_code&);

  /// Starts a worker that calls the handler for up to `concurrency` entries in parallel. Handlers run on the executor
  /// if one is given, and otherwise on threads that the node creates on demand. Starting a worker needs no quorum.
  /// However, it receives entries only while the node is active, a quorum is reachable, and the cluster's version
  /// supports queues (feature level 4; see docs/how-to/upgrade.md).
  ///
  /// Destroying the returned subscription asks the handlers to stop, waits for those running on other threads, and
  /// requeues unfinished entries. Fails with errc::bad_argument if the handler is empty or `concurrency` is 0, and with
  /// errc::limit if this node's total concurrency for the queue would exceed 1,000.
  subscription work(work_handler, std::uint32_t concurrency = 1, executor = {});
  subscription work(work_handler, std::uint32_t concurrency, executor, std::error_code&);

  /// Returns the queue's settings and statistics. The read is linearizable. A queue that does not exist appears empty.
  queue_info info() const;
  queue_info info(std::error_code&) const;
  /// Returns up to `max` dead-lettered entries with ids greater than `after`, sorted by id. If fewer than `max` entries
  /// are returned, this is the last page.
  std::vector<queue_entry> dead_letters(std::uint64_t after = 0, std::size_t max = 100) const {
    return aside(after, max);
  }
  std::vector<queue_entry> dead_letters(std::uint64_t after, std::size_t max, std::error_code & ec) const {
    return aside(after, max, ec);
  }
  /// Older name of dead_letters().
  std::vector<queue_entry> aside(std::uint64_t after = 0, std::size_t max = 100) const;
  std::vector<queue_entry> aside(std::uint64_t after, std::size_t max, std::error_code&) const;
  /// Moves a dead-lettered entry back into the queue and resets its attempt count. Returns false if there is no dead
  /// letter with this id.
  bool retry(std::uint64_t id);
  bool retry(std::uint64_t id, std::error_code&);
  /// Removes a waiting or dead-lettered entry. Returns false if it does not exist. Fails with errc::held if a worker is
  /// processing it.
  bool remove(std::uint64_t id);
  bool remove(std::uint64_t id, std::error_code&);
  /// Deletes the queue with its entries and options. Returns false if it did not exist. The handle remains valid and
  /// refers to a new, empty queue. Fails with errc::held if the queue has workers or entries in progress.
  bool drop();
  bool drop(std::error_code&);

  /// Returns the name of the queue.
  const std::string& name() const noexcept { return name_; }

  // ---- Asynchronous forms of the functions above (see coterie/async.hpp)
  async_call<std::uint64_t> async_add(const queue_item& item);
  async_call<std::vector<std::uint64_t>> async_add(std::span<const queue_item> items);
  async_call<queue_info> async_info() const;
  async_call<std::vector<queue_entry>> async_dead_letters(std::uint64_t after, std::size_t max) const {
    return async_aside(after, max);
  }
  async_call<bool> async_retry(std::uint64_t id);
  async_call<bool> async_remove(std::uint64_t id);
  async_call<bool> async_drop();
  /// Sets the queue's options for all nodes. This is the asynchronous form of node::open_queue() with options.
  async_call<void> async_declare(const queue_options& options);
  /// Adds an item asynchronously and delivers its id to an Asio completion token. Include coterie/asio.hpp to use any
  /// overload that takes a token.
  auto async_add(const queue_item& item, auto token) { return async_add(item)(std::move(token)); }
  auto async_add(std::span<const queue_item> items, auto token) { return async_add(items)(std::move(token)); }
  auto async_info(auto token) const { return async_info()(std::move(token)); }
  auto async_dead_letters(std::uint64_t after, std::size_t max, auto token) const {
    return async_dead_letters(after, max)(std::move(token));
  }
  auto async_retry(std::uint64_t id, auto token) { return async_retry(id)(std::move(token)); }
  auto async_remove(std::uint64_t id, auto token) { return async_remove(id)(std::move(token)); }
  auto async_drop(auto token) { return async_drop()(std::move(token)); }
  auto async_declare(const queue_options& options, auto token) { return async_declare(options)(std::move(token)); }
  /// Older name of async_dead_letters().
  async_call<std::vector<queue_entry>> async_aside(std::uint64_t after, std::size_t max) const;
  auto async_aside(std::uint64_t after, std::size_t max, auto token) const {
    return async_aside(after, max)(std::move(token));
  }

 private:
  friend struct detail::maker;
  explicit queue(std::shared_ptr<detail::node_core>, std::string name) noexcept;
  std::shared_ptr<detail::node_core> core_;
  std::string name_;
};

}  // namespace coterie
