// Durable work queues. Each entry is delivered at least once, to one worker at a time. See docs/services/queues.md.
#pragma once

#include <concepts>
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
struct add_options_state;
}  // namespace detail

/// The cluster-wide settings of a queue, passed to node::open_queue(). If nodes pass different settings, the most
/// recent call wins. Each duration can be up to 10 years.
struct queue_options {
  std::uint32_t attempts = 10;  ///< An entry is dead-lettered after this many failed attempts.
  /// The backoff before the first retry. It doubles with each retry, up to longest_pause, with 20% jitter either way.
  ms pause{10'000};
  /// The maximum backoff between retries. A longer `pause` raises the default maximum. Any other maximum below `pause`
  /// causes errc::bad_argument, unless `pause` has its default value.
  ms longest_pause{3'600'000};
  /// The deduplication window: how long an idempotency key is remembered, even after its entry is completed.
  ms key_window{600'000};
  ms warn_age{3'600'000};  ///< queue_info::warning is set if an entry has been ready or blocked for longer than this.
  /// The queue's capacity, as a number of entries (`most_entries`) and as their total size in bytes (`most_bytes`).
  /// Entries in progress and dead letters count toward both limits. queue::add() fails with errc::limit if it would
  /// exceed either.
  std::uint64_t most_entries = 1'000'000, most_bytes = 1U << 30;
  std::uint64_t warn_length = 100'000;  ///< queue_info::warning is set if more than this many entries are waiting.
  friend bool operator==(const queue_options&, const queue_options&) = default;
};

/// The cluster-wide controls of a queue, which queue::set_controls(), queue::pause() and queue::resume() change.
/// Declaring queue_options does not reset them. A limit, timeout or TTL of 0 is switched off.
struct queue_controls {
  bool paused = false;                ///< If true, no entries are delivered.
  std::uint32_t max_concurrency = 0;  ///< The maximum number of active entries on all workers together.
  std::uint32_t rate_limit = 0;       ///< The maximum number of deliveries in any `rate_period`.
  ms rate_period{1'000};              ///< The period of the rate limit, at least 1 ms.
  /// A handler that runs for longer than this is asked to stop, its outcome is ignored, and the attempt counts as
  /// failed. If it has not returned 5 seconds later, the entry is retried regardless, so two handlers can then run for
  /// the same entry. The late handler occupies a slot of its worker until it returns. The entry of a worker that has
  /// crashed is lost instead, which uses no attempt.
  ms handler_timeout{0};
  /// How long completed, cancelled and expired entries are kept with their results. Beyond a million such entries or
  /// 1 GiB, the oldest are evicted early.
  ms result_ttl{0};
  friend bool operator==(const queue_controls&, const queue_controls&) = default;
};

/// The members of queue_controls that queue::set_controls() changes. A control that is not set keeps its value.
struct queue_controls_update {
  std::optional<std::uint32_t> max_concurrency{}, rate_limit{};
  std::optional<ms> rate_period{}, handler_timeout{}, result_ttl{};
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
  /// The entry is not delivered until the cluster has been running for this long. For an absolute time, use
  /// add_options::not_before(), and read it back from entry_status::due.
  ms delay{0};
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

/// The settings for the entries that one call of queue::add() or kv_transaction::add_to_queue() creates:
///
///     mail.add({.type = "welcome"}, coterie::add_options().attempts(3).handler_timeout(30s));
///
/// The call that adds the entries validates the values. The layout of this class never changes. Copies are independent.
/// An object must be modified by one thread at a time.
class [[gnu::visibility("default")]] add_options {
 public:
  /// Overrides queue_options::attempts with 1 to 1,000,000, or with 0 uses the queue's.
  add_options& attempts(std::uint32_t);
  /// Makes the entries ready at this time, however long the cluster is down meanwhile. A time in the past means now,
  /// and the time must be before the year 2200. The items must have no `delay`.
  add_options& not_before(wall_time);
  /// Overrides queue_controls::handler_timeout, unless the timeout is 0.
  add_options& handler_timeout(ms);
  /// Sets a W3C trace context, which is passed on to the handler.
  add_options& traceparent(std::string);
  /// If true, queue_item::message may contain arbitrary bytes instead of UTF-8.
  add_options& binary(bool = true);
  /// If true, a transaction whose item has an idempotency key that is in use skips that item instead of failing.
  /// queue::add() always skips such an item.
  add_options& skip_if_duplicate(bool = true);

 private:
  friend struct detail::add_options_state;
  std::shared_ptr<const detail::add_options_state> state_;
};

/// The result of queue::add_if_absent().
struct added_entry {
  std::uint64_t id = 0;    ///< The id of the new entry, or of the one that first used the idempotency key.
  bool duplicate = false;  ///< True if the key was in use, so that nothing was added.
};

/// A queue entry with its queue's name and its add_options. A handler that takes this type can pass it to
/// kv_transaction::complete() and kv_transaction::if_current().
struct queue_delivery : queue_entry {
  std::string queue_name{};   ///< The name of the entry's queue.
  ms handler_timeout{0};      ///< The entry's own handler timeout, or 0 if the queue's applies.
  std::string traceparent{};  ///< The producer's W3C trace context, or empty if there is none.
  bool binary = false;        ///< If true, `message` may contain arbitrary bytes.
};

/// The state of a queue entry. Entries in the last three states are kept only for queue_controls::result_ttl.
enum class entry_state {
  ready,      ///< The entry is waiting for a worker.
  blocked,    ///< The entry is waiting for an earlier entry of its group.
  delayed,    ///< The entry is waiting for its delay or backoff to pass.
  active,     ///< The entry has been delivered to a worker.
  dead,       ///< The entry was dead-lettered.
  completed,  ///< A handler or a transaction completed the entry.
  cancelled,  ///< The entry was cancelled.
  expired,    ///< The entry was not delivered within queue_item::expires.
};

/// Returns the name of the enumerator.
template <class = void>
constexpr const char* to_string(entry_state value) noexcept {
  return detail::enumerator_name(
      value, {"ready", "blocked", "delayed", "active", "dead", "completed", "cancelled", "expired"});
}

/// A queue entry in any state, as returned by queue::entry(), queue::entries() and queue::wait().
struct entry_status : queue_delivery {
  entry_state state = entry_state::ready;
  bool stopping = false;                ///< True if the entry is still active, but was cancelled or has timed out.
  std::uint32_t losses = 0;             ///< How many times a worker was lost while it had the entry.
  std::optional<wall_time> due{};       ///< When the entry became or becomes ready.
  std::optional<wall_time> started{};   ///< When the entry was last delivered.
  std::optional<wall_time> finished{};  ///< When the entry reached its final state.
  std::string worker{};                 ///< The name of the worker of the last delivery.
  std::string progress{};               ///< The latest progress string of the last delivery.
  std::string result{};                 ///< The result of a completed entry.
};

/// An exception that a handler threw, in any language.
class [[gnu::visibility("default")]] exception_info : public detail::opaque_result {
 public:
  /// Returns the name of the exception's type, such as "std::runtime_error".
  std::string type() const;
  std::string message() const;
  /// Returns the stack trace as text. It is empty for C++ exceptions.
  std::string stack() const;
};

/// How an unsuccessful delivery ended. Later versions may add outcomes; treat an unknown one like `failed`.
enum class delivery_outcome : std::uint8_t {
  failed,     ///< The handler threw or returned work_result::retry().
  rejected,   ///< The handler returned work_result::reject().
  timed_out,  ///< The handler timeout passed.
  lost,       ///< The worker crashed or lost its session.
};

/// Returns the name of the enumerator.
template <class = void>
constexpr const char* to_string(delivery_outcome value) noexcept {
  return detail::enumerator_name(value, {"failed", "rejected", "timed_out", "lost"});
}

/// An unsuccessful delivery of a queue entry.
class [[gnu::visibility("default")]] failed_delivery : public detail::opaque_result {
 public:
  /// Returns the delivery's queue_entry::attempt.
  std::uint64_t attempt() const;
  delivery_outcome outcome() const;
  wall_time started() const;
  wall_time finished() const;
  /// Returns the name of the worker.
  std::string worker() const;
  /// Returns the error message.
  std::string error() const;
  /// Returns the exception that the handler threw, followed by its causes, or nothing if it did not throw. The causes
  /// of a C++ exception are those that std::throw_with_nested() has attached.
  std::vector<exception_info> failure() const;
};

/// What has happened to a queue entry so far, as returned by queue::history().
class [[gnu::visibility("default")]] delivery_history : public detail::opaque_result {
 public:
  /// Returns the last ten unsuccessful deliveries, with the oldest first.
  std::vector<failed_delivery> deliveries() const;
  /// Returns the entry's own limit from add_options::attempts(), or nullopt if the queue's applies.
  std::optional<std::uint32_t> attempts() const;
  /// Returns how many times the entry was postponed since it was added or retried as a dead letter.
  std::uint32_t postponements() const;
};

/// Selects the queue entries that meet all given conditions. A string that is set but empty causes
/// errc::bad_argument, so that a missing value cannot select the whole queue.
struct entry_filter {
  std::vector<entry_state> states{};           ///< Selects entries in any of these states, if any are given.
  bool failed = false;                         ///< If true, selects only entries that have an error.
  std::optional<std::string> group{}, type{};  ///< Selects entries with exactly this group or type.
  /// Selects entries whose type, message, key, group, worker, error or one of its causes contains this string, ignoring
  /// ASCII case.
  std::optional<std::string> search{};
  bool newest_first = false;  ///< If true, queue::entries() returns the highest ids first.
};

/// The outcome that a queue handler returns. Create it with done(), done_with(), retry(), postpone() or reject(). The
/// outcome is ignored if the entry was cancelled, has timed out, or was completed by kv_transaction::complete().
struct [[nodiscard("return this result from the handler")]] work_result {
  /// What happens to the queue entry: `done` acknowledges it, `failed` retries it (see retry()), `refused`
  /// dead-letters it (see reject()), and `postponed` delays it (see postpone()).
  enum class kind { done, failed, refused, postponed };
  kind how = kind::done;
  std::string why{};          ///< The result, or the error message, of which the first 1,000 bytes are stored.
  std::optional<ms> pause{};  ///< Overrides the backoff before the next attempt. Negative values count as 0.
  /// Reports success, which completes the entry. This also applies while the worker is stopping, so return retry()
  /// instead if the work is unfinished.
  static work_result done() { return {}; }
  /// Reports success with a result of arbitrary bytes, which is kept for queue_controls::result_ttl. A result larger
  /// than 64 KiB is discarded. The entry is still completed, but queue::wait() fails with errc::limit.
  static work_result done_with(std::string result) { return {kind::done, std::move(result), {}}; }
  /// Reports that this attempt failed, with the error message `why`. The entry is retried after `backoff` (by default
  /// the queue's backoff), or dead-lettered if it has no attempts left. If the worker is stopping, the entry is
  /// requeued immediately and the attempt is not counted.
  static work_result retry(std::string why, std::optional<ms> backoff = {}) {
    return {kind::failed, std::move(why), backoff};
  }
  /// Delivers the entry again after `delay` without using an attempt, for example when an external service is busy. A
  /// `reason` that is not empty replaces queue_entry::error.
  [[gnu::visibility("default")]] static work_result postpone(ms delay, std::string reason = {});
  /// Dead-letters the entry immediately, with the error message `why`. Use it for permanent failures that a retry
  /// cannot fix.
  static work_result reject(std::string why) { return {kind::refused, std::move(why), {}}; }
};

/// A function that a queue handler calls to report its progress as a string of up to 255 bytes. The latest string
/// appears in queue_info::here on this node, and shortly afterwards in entry_status::progress on all nodes. The
/// function is thread-safe and never blocks. Calls made after the handler has returned are ignored.
using progress = std::function<void(std::string_view)>;

/// A callback that processes one queue entry. If it throws, the result is work_result::retry() with the exception's
/// message, and queue::history() records the exception. It may make blocking calls, except that stop(), leave(),
/// activate() and passivate() on its own node fail with errc::in_callback.
///
/// The stop token is triggered when the entry is cancelled or times out, when the node stops or is passivated, when the
/// subscription returned by queue::work() is destroyed, or when the node's lease expires. On lease expiry, the token is
/// triggered before another worker can receive the entry. A std::stop_callback on the token must neither block nor
/// destroy the subscription.
using work_handler = std::function<work_result(const queue_entry&, std::stop_token, const progress&)>;
/// Like work_handler, but the callback receives a queue_delivery.
using delivery_handler = std::function<work_result(const queue_delivery&, std::stop_token, const progress&)>;

namespace detail {
// work_handler is tested first, so that a generic handler is never instantiated with a queue_delivery.
template <class F>
concept needs_delivery = !std::convertible_to<F, work_handler> && std::convertible_to<F, delivery_handler>;
}  // namespace detail

/// An entry that a handler on this node is processing.
struct running_entry {
  std::uint64_t id = 0, attempt = 1;
  wall_time began{};
  std::string progress{};  ///< The latest progress string that the handler reported.
};

/// A node or client session that works on a queue.
struct queue_worker_info {
  std::string name{};             ///< A node's name, or APPLICATION/INSTANCE.
  std::uint32_t concurrency = 0;  ///< The number of entries that it can process in parallel.
  std::uint32_t active = 0;       ///< The number of entries that it is processing.
  std::uint32_t stopping = 0;     ///< The number of handlers that were cancelled or timed out and have not returned.
};

/// The settings and statistics of a queue, which are part of queue_details.
struct queue_info {
  queue_options options{};
  std::uint64_t length = 0;  ///< The total number of waiting entries, which are ready, blocked or delayed.
  // Only the functions below read these counts. They are public so that the struct remains an aggregate.
  std::uint64_t ready_ = 0, blocked_ = 0, delayed_ = 0, active_ = 0, dead_ = 0;
  std::uint64_t bytes = 0;   ///< The total size of the entries in bytes. The limit is queue_options::most_bytes.
  std::uint64_t places = 0;  ///< The total concurrency of the queue's workers on all nodes.
  ms oldest{0};              ///< How long the oldest ready or blocked entry has been waiting.
  double rate = 0;           ///< The recent throughput, in completed entries per second.
  /// The numbers of added entries, completed entries, failed attempts and expired entries since the queue was created.
  std::uint64_t added = 0, done = 0, failed = 0, expired = 0;
  /// A warning about the queue, or empty if there is none. It is set when the backlog exceeds
  /// queue_options::warn_length or queue_options::warn_age. It is also set when the queue has reached its limit of
  /// ordering groups in progress (see queue_item::group), or is close to its limit of idempotency keys.
  std::string warning{};
  std::vector<running_entry> here{};  ///< The entries that this node is processing.

  /// These return the number of entries in each entry_state.
  std::uint64_t ready() const noexcept { return ready_; }
  std::uint64_t blocked() const noexcept { return blocked_; }
  std::uint64_t delayed() const noexcept { return delayed_; }
  std::uint64_t active() const noexcept { return active_; }
  std::uint64_t dead() const noexcept { return dead_; }
};

/// The settings and statistics of a queue with its controls and workers, as returned by queue::details().
struct queue_details : queue_info {
  queue_controls controls{};
  std::uint64_t finished = 0;  ///< The number of entries that are kept for queue_controls::result_ttl.
  /// The numbers of cancelled entries and of handler timeouts since the queue was created.
  std::uint64_t cancelled = 0, timed_out = 0;
  std::vector<queue_worker_info> workers{};  ///< Up to 100 of the queue's workers.
};

/// A handle to a named queue, returned by node::open_queue(). Copies refer to the same queue. Thread-safe.
///
/// Unless documented otherwise, calls wait up to the call timeout for a quorum to respond. They can fail with
/// errc::no_quorum, errc::timeout, errc::indeterminate, errc::closed or errc::in_callback.
class [[gnu::visibility("default")]] queue {
 public:
  /// Adds an item to the queue and returns its id once it is durable on a quorum. If the item's idempotency key was
  /// already used within queue_options::key_window, nothing is added and the original id is returned. A call with a key
  /// is therefore safe to retry after errc::indeterminate, as long as that window has not passed.
  ///
  /// Fails with errc::limit if the queue is full or a string is too long, errc::bad_name for an invalid key or group,
  /// and errc::bad_argument for other invalid fields.
  std::uint64_t add(const queue_item&);
  std::uint64_t add(const queue_item&, std::error_code&);
  /// Atomically adds up to 10,000 items with a total size of up to 24 MiB. Returns one id per item.
  std::vector<std::uint64_t> add(std::span<const queue_item>);
  std::vector<std::uint64_t> add(std::span<const queue_item>, std::error_code&);
  /// Adds one or several items with add_options.
  std::uint64_t add(const queue_item&, const add_options&);
  std::uint64_t add(const queue_item&, const add_options&, std::error_code&);
  std::vector<std::uint64_t> add(std::span<const queue_item>, const add_options&);
  std::vector<std::uint64_t> add(std::span<const queue_item>, const add_options&, std::error_code&);
  /// A braced list is not a batch. Pass a `std::vector<queue_item>` or an array.
  template <class Options = add_options>
  void add(detail::pass_a_vector_of_items, Options&& = {}, auto&&...) = delete;
  /// Adds an item as add() does, and also returns whether its idempotency key was already in use.
  added_entry add_if_absent(const queue_item&, const add_options& = {});
  added_entry add_if_absent(const queue_item&, const add_options&, std::error_code&);

  /// Starts a worker that calls the handler for up to `concurrency` entries in parallel. Handlers run on the executor
  /// if one is given, and otherwise on threads that the node creates on demand. Starting a worker needs no quorum.
  /// However, it receives entries only while the node is active and a quorum is reachable. An exception of the handler
  /// counts as work_result::retry().
  ///
  /// Destroying the returned subscription asks the handlers to stop, waits for those running on other threads, and
  /// requeues unfinished entries. Fails with errc::bad_argument if the handler is empty or `concurrency` is 0, and with
  /// errc::limit if this node's total concurrency for the queue would exceed 1,000.
  subscription work(work_handler, std::uint32_t concurrency = 1, executor = {});
  subscription work(work_handler, std::uint32_t concurrency, executor, std::error_code&);
  /// Starts a worker whose handler takes a queue_delivery (see delivery_handler). A handler that can also take a
  /// queue_entry, such as a generic lambda, receives a queue_entry.
  template <detail::needs_delivery Handler>
  subscription work(Handler handler, std::uint32_t concurrency = 1, executor on = {}) {
    return start_worker(std::move(handler), concurrency, std::move(on));
  }
  template <detail::needs_delivery Handler>
  subscription work(Handler handler, std::uint32_t concurrency, executor on, std::error_code & ec) {
    return start_worker(std::move(handler), concurrency, std::move(on), ec);
  }

  /// Returns the queue's settings, statistics, controls and workers. The read is linearizable. A queue that does not
  /// exist appears empty.
  queue_details details() const;
  queue_details details(std::error_code&) const;
  /// Returns the number of failed or lost deliveries since the queue last completed an entry. The read is linearizable.
  std::uint64_t failure_streak() const;
  std::uint64_t failure_streak(std::error_code&) const;
  /// Returns up to `max` dead-lettered entries with ids greater than `after`, sorted by id. If fewer than `max` entries
  /// are returned, this is the last page.
  std::vector<queue_entry> dead_letters(std::uint64_t after = 0, std::size_t max = 100) const;
  std::vector<queue_entry> dead_letters(std::uint64_t after, std::size_t max, std::error_code&) const;
  /// Removes a waiting or dead-lettered entry. Returns false if it does not exist. Fails with errc::held if a worker is
  /// processing it; use cancel() for such an entry.
  bool remove(std::uint64_t id);
  bool remove(std::uint64_t id, std::error_code&);
  /// Deletes the queue with its entries and options. Returns false if it did not exist. The handle remains valid and
  /// refers to a new, empty queue. Fails with errc::held if the queue has workers or entries in progress, or
  /// receives the failure notices of another.
  bool drop();
  bool drop(std::error_code&);

  /// Stops deliveries on all nodes until resume() is called. Running handlers continue, and entries can still be added.
  void pause();
  void pause(std::error_code&);
  /// Resumes deliveries after pause().
  void resume();
  void resume(std::error_code&);
  /// Changes the controls that are set in `update`, and creates the queue if necessary. Fails with errc::bad_argument
  /// if a duration is out of range.
  void set_controls(const queue_controls_update& update);
  void set_controls(const queue_controls_update& update, std::error_code&);
  /// Names the queue that receives a notice whenever an entry of this one is dead-lettered or expires, and creates both
  /// queues if necessary. An empty name switches the notices off. A notice has the type "coterie.failure" and a JSON
  /// message (see docs/services/queues.md). Fails with errc::bad_argument if the notices would return to this queue.
  void set_on_failure(std::string_view target);
  void set_on_failure(std::string_view target, std::error_code&);
  /// Returns the name of the queue that receives the failure notices, or an empty string. The read is linearizable.
  std::string on_failure() const;
  std::string on_failure(std::error_code&) const;

  /// Returns up to `max` matching entries, sorted by id. To read the next page, pass the id of the last returned entry
  /// as `after`, also with entry_filter::newest_first. If fewer than `max` entries are returned, this is the last page.
  /// Each entry is read linearizably, but a page is not a snapshot.
  std::vector<entry_status> entries(const entry_filter& filter = {}, std::uint64_t after = 0, std::size_t max = 100)
      const;
  std::vector<entry_status> entries(const entry_filter& filter, std::uint64_t after, std::size_t max, std::error_code&)
      const;
  /// Returns an entry's status, or nullopt if the entry does not exist. A completed, cancelled or expired entry is kept
  /// only for queue_controls::result_ttl.
  std::optional<entry_status> entry(std::uint64_t id) const;
  std::optional<entry_status> entry(std::uint64_t id, std::error_code&) const;
  /// Returns an entry's history, or nullopt if the entry does not exist.
  std::optional<delivery_history> history(std::uint64_t id) const;
  std::optional<delivery_history> history(std::uint64_t id, std::error_code&) const;
  /// Blocks until the entry is completed, dead-lettered, cancelled or expired, and returns its status. Fails with
  /// errc::timeout if that takes longer than `timeout`, errc::not_found if the entry does not exist or is deleted, and
  /// errc::bad_argument if the queue has no queue_controls::result_ttl. Time spent waiting for a quorum can extend the
  /// call beyond `timeout`. Fails with errc::limit if the entry has completed, but its result was discarded for its
  /// size; entry() still returns its status.
  entry_status wait(std::uint64_t id, ms timeout) const;
  entry_status wait(std::uint64_t id, ms timeout, std::error_code&) const;

  /// Makes a delayed or dead-lettered entry ready, and resets a dead letter's attempt count. Returns false if there is
  /// no such entry in either state.
  bool retry_now(std::uint64_t id);
  bool retry_now(std::uint64_t id, std::error_code&);
  /// Cancels a waiting or active entry. Returns false if there is no such entry or it was already cancelled. An active
  /// entry's handler is asked to stop, and its outcome is ignored. That entry stays active, and blocks its group, until
  /// the handler returns, its session expires, or its handler timeout and the grace period of 5 seconds have passed.
  bool cancel(std::uint64_t id);
  bool cancel(std::uint64_t id, std::error_code&);
  /// Applies retry_now() to all matching entries and returns their number. A filter without states selects dead
  /// letters. Entries are changed in commits of up to 1,000, each with its own timeout, so a failed call may have
  /// changed some of them. Entries that are added after the first commit are not affected.
  std::uint64_t retry_all(const entry_filter& filter = {});
  std::uint64_t retry_all(const entry_filter& filter, std::error_code&);
  /// Applies cancel() to all matching entries and returns their number. Like retry_all(), it is not atomic.
  std::uint64_t cancel_all(const entry_filter& filter = {});
  std::uint64_t cancel_all(const entry_filter& filter, std::error_code&);
  /// Deletes all matching entries and returns their number. Active entries are cancelled instead, as by cancel(). If
  /// `release_keys` is true, the idempotency keys of the entries are released too. Like retry_all(), it is not atomic.
  std::uint64_t purge(const entry_filter& filter = {}, bool release_keys = false);
  std::uint64_t purge(const entry_filter& filter, bool release_keys, std::error_code&);
  /// Releases an idempotency key, so that the next add() with this key creates a new entry. Returns false if the key
  /// was not in use.
  bool release_key(std::string_view key);
  bool release_key(std::string_view key, std::error_code&);

  /// Returns the name of the queue.
  const std::string& name() const noexcept { return name_; }

  // ---- Asynchronous forms of the functions above (see coterie/async.hpp)
  async_call<std::uint64_t> async_add(const queue_item& item);
  async_call<std::vector<std::uint64_t>> async_add(std::span<const queue_item> items);
  async_call<std::uint64_t> async_add(const queue_item& item, const add_options& options);
  async_call<std::vector<std::uint64_t>> async_add(std::span<const queue_item> items, const add_options& options);
  async_call<queue_details> async_details() const;
  async_call<std::uint64_t> async_failure_streak() const;
  async_call<std::vector<queue_entry>> async_dead_letters(std::uint64_t after, std::size_t max) const;
  async_call<bool> async_remove(std::uint64_t id);
  async_call<bool> async_drop();
  async_call<void> async_pause();
  async_call<void> async_resume();
  async_call<void> async_set_controls(const queue_controls_update& update);
  async_call<void> async_set_on_failure(std::string_view target);
  async_call<std::string> async_on_failure() const;
  async_call<std::vector<entry_status>> async_entries(const entry_filter& filter, std::uint64_t after, std::size_t max)
      const;
  async_call<std::optional<entry_status>> async_entry(std::uint64_t id) const;
  async_call<std::optional<delivery_history>> async_history(std::uint64_t id) const;
  async_call<entry_status> async_wait(std::uint64_t id, ms timeout) const;
  async_call<bool> async_retry_now(std::uint64_t id);
  async_call<bool> async_cancel(std::uint64_t id);
  async_call<std::uint64_t> async_retry_all(const entry_filter& filter);
  async_call<std::uint64_t> async_cancel_all(const entry_filter& filter);
  async_call<std::uint64_t> async_purge(const entry_filter& filter, bool release_keys);
  async_call<bool> async_release_key(std::string_view key);
  async_call<added_entry> async_add_if_absent(const queue_item& item, const add_options& options = {});
  /// Sets the queue's options for all nodes. This is the asynchronous form of node::open_queue() with options.
  async_call<void> async_declare(const queue_options& options);
  /// Adds an item asynchronously and delivers its id to an Asio completion token. Include coterie/asio.hpp to use any
  /// overload that takes a token.
  auto async_add(const queue_item& item, detail::token_but<add_options> auto token) {
    return async_add(item)(std::move(token));
  }
  auto async_add(std::span<const queue_item> items, detail::token_but<add_options> auto token) {
    return async_add(items)(std::move(token));
  }
  auto async_add(const queue_item& item, const add_options& options, auto token) {
    return async_add(item, options)(std::move(token));
  }
  auto async_add(std::span<const queue_item> items, const add_options& options, auto token) {
    return async_add(items, options)(std::move(token));
  }
  template <class Options = add_options>
  void async_add(detail::pass_a_vector_of_items, Options&& = {}, auto&&...) = delete;
  auto async_add_if_absent(const queue_item& item, const add_options& options, auto token) {
    return async_add_if_absent(item, options)(std::move(token));
  }
  auto async_details(auto token) const { return async_details()(std::move(token)); }
  auto async_failure_streak(auto token) const { return async_failure_streak()(std::move(token)); }
  auto async_dead_letters(std::uint64_t after, std::size_t max, auto token) const {
    return async_dead_letters(after, max)(std::move(token));
  }
  auto async_remove(std::uint64_t id, auto token) { return async_remove(id)(std::move(token)); }
  auto async_drop(auto token) { return async_drop()(std::move(token)); }
  auto async_pause(auto token) { return async_pause()(std::move(token)); }
  auto async_resume(auto token) { return async_resume()(std::move(token)); }
  auto async_set_controls(const queue_controls_update& update, auto token) {
    return async_set_controls(update)(std::move(token));
  }
  auto async_set_on_failure(std::string_view target, auto token) {
    return async_set_on_failure(target)(std::move(token));
  }
  auto async_on_failure(auto token) const { return async_on_failure()(std::move(token)); }
  auto async_entries(const entry_filter& filter, std::uint64_t after, std::size_t max, auto token) const {
    return async_entries(filter, after, max)(std::move(token));
  }
  auto async_entry(std::uint64_t id, auto token) const { return async_entry(id)(std::move(token)); }
  auto async_history(std::uint64_t id, auto token) const { return async_history(id)(std::move(token)); }
  auto async_wait(std::uint64_t id, any_duration timeout, auto token) const {
    return async_wait(id, timeout)(std::move(token));
  }
  auto async_retry_now(std::uint64_t id, auto token) { return async_retry_now(id)(std::move(token)); }
  auto async_cancel(std::uint64_t id, auto token) { return async_cancel(id)(std::move(token)); }
  auto async_retry_all(const entry_filter& filter, auto token) { return async_retry_all(filter)(std::move(token)); }
  auto async_cancel_all(const entry_filter& filter, auto token) { return async_cancel_all(filter)(std::move(token)); }
  auto async_purge(const entry_filter& filter, bool release_keys, auto token) {
    return async_purge(filter, release_keys)(std::move(token));
  }
  auto async_release_key(std::string_view key, auto token) { return async_release_key(key)(std::move(token)); }
  auto async_declare(const queue_options& options, auto token) { return async_declare(options)(std::move(token)); }

  // ---- Overloads that round other durations (see coterie/chrono.hpp)
  entry_status wait(std::uint64_t id, detail::inexact_duration timeout) const { return wait(id, timeout.rounded); }
  entry_status wait(std::uint64_t id, detail::inexact_duration timeout, std::error_code & ec) const {
    return wait(id, timeout.rounded, ec);
  }
  async_call<entry_status> async_wait(std::uint64_t id, detail::inexact_duration timeout) const {
    return async_wait(id, timeout.rounded);
  }

 private:
  friend struct detail::maker;
  explicit queue(std::shared_ptr<detail::node_core>, std::string name) noexcept;
  subscription start_worker(delivery_handler, std::uint32_t concurrency, executor);
  subscription start_worker(delivery_handler, std::uint32_t concurrency, executor, std::error_code&);
  std::shared_ptr<detail::node_core> core_;
  std::string name_;
};

}  // namespace coterie
