// Queues: work that nodes share. Each entry is done by one node at a time, until it is done. docs/services/queues.md.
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

/// The same on all nodes: the last declaration counts. Spans are up to 10 years.
struct queue_options {
  std::uint32_t attempts = 10;  ///< an entry that has failed so often is put aside
  /// Before the second attempt; then twice as long each time, up to longest_pause; each give or take 20 %.
  ms pause{10'000};
  ms longest_pause{3'600'000};
  ms key_window{600'000};  ///< for how long a key is remembered, whether its entry is done or not
  ms warn_age{3'600'000};  ///< an entry that has been due for longer is a warning
  /// What the queue holds, with what is taken or aside; more is errc::limit. Bytes are those of the items' texts.
  std::uint64_t most_entries = 1'000'000, most_bytes = 1U << 30;
  std::uint64_t warn_length = 100'000;  ///< a larger queue_info::length is a warning
  friend bool operator==(const queue_options&, const queue_options&) = default;
};

/// What is to be done. `type` and `message` are UTF-8; `key` and `group` are empty, or up to 255 bytes of printable
/// UTF-8.
struct queue_item {
  std::string type{};
  std::string message{};  ///< up to 1 MiB
  std::string key{};      ///< within queue_options::key_window a second item with it adds nothing
  /// Never two entries of a group are taken at a time, and those of one priority go in the order in which they became
  /// due. While one waits for its retry, its group waits.
  std::string group{};
  std::uint8_t priority = 4;  ///< 0 to 9; higher ones go first, but each tenth taking is of what is due longest
  ms delay{0};                ///< it is not due before
  ms expires{0};              ///< when its turn comes later than this after it was added, it is dropped; 0 = never
};

/// An item in its queue.
struct queue_entry : queue_item {
  std::uint64_t id = 0;
  std::uint64_t fence = 0;    ///< larger than that of each earlier taking in this queue
  std::uint64_t attempt = 1;  ///< one more than it has failed; of an entry that is aside: its last
  wall_time created{};        ///< by the clocks of the voters
  std::string error{};        ///< the last one
};

/// How the work on an entry ended. Of `why` the first 1 000 bytes are kept.
struct [[nodiscard("the handler has to return it")]] work_result {
  enum class kind { done, failed, refused };
  kind how = kind::done;
  std::string why{};
  std::optional<ms> pause{};  ///< a negative one counts as 0
  /// The entry leaves its queue, also after a stop request: work that was cut off is failed().
  static work_result done() { return {}; }
  /// It is tried again after `pause`, or that of its queue; after its last attempt it is put aside. When its stop was
  /// requested this is no attempt, and the entry is due at once.
  static work_result retry(std::string why, std::optional<ms> backoff = {}) {
    return {kind::failed, std::move(why), backoff};
  }
  /// No further attempt would help: it is put aside now.
  static work_result reject(std::string why) { return {kind::refused, std::move(why), {}}; }
  /// Older name of retry().
  static work_result failed(std::string why, std::optional<ms> backoff = {}) { return retry(std::move(why), backoff); }
  /// Older name of reject().
  static work_result refused(std::string why) { return reject(std::move(why)); }
};

/// Tells people how far the work is, in up to 255 bytes: this node shows the last text, and nothing is replicated.
/// Never waits. Thread-safe; does nothing once the handler has returned.
using progress = std::function<void(std::string_view)>;

/// Does one entry. What it throws is failed(what()). It may make calls that wait, but not stop, leave, activate or
/// passivate its node (in_callback). Its stop is requested when the node's lease ends, before another worker can get
/// the entry, and when the node stops or is passivated, or the subscription ends. A std::stop_callback on the token
/// must be quick, as on cluster_mutex::lost(), and must not end the subscription.
using work_handler = std::function<work_result(const queue_entry&, std::stop_token, const progress&)>;

/// An entry that this node is doing.
struct running_entry {
  std::uint64_t id = 0, attempt = 1;
  wall_time began{};
  std::string progress{};  ///< what its handler told last
};

/// Where a queue stands.
struct queue_info {
  queue_options options{};
  std::uint64_t length = 0;  ///< the next three together
  std::uint64_t due = 0;     ///< wait for nothing but a worker
  std::uint64_t behind = 0;  ///< wait for an earlier entry of their group
  std::uint64_t later = 0;   ///< wait for their time, or their retry
  std::uint64_t taken = 0, aside = 0;
  std::uint64_t bytes = 0;   ///< as queue_options::most_bytes counts them
  std::uint64_t places = 0;  ///< how many entries the workers of all nodes do at a time
  ms oldest{0};              ///< for how long an entry has been due, at most
  double rate = 0;           ///< entries done in a second, lately
  /// Since the queue was made; `failed` counts attempts.
  std::uint64_t added = 0, done = 0, failed = 0, expired = 0;
  std::string warning{};              ///< for people: it is longer or older than its options allow
  std::vector<running_entry> here{};  ///< on this node
};

/// The queue of one name, from node::open_queue. A handle: copies are the same queue. Thread-safe. Calls wait for a
/// majority unless they say otherwise. They fail with closed, in_callback, unavailable below feature level 4, and with
/// no_quorum, timeout or indeterminate within node_options::call_timeout.
class [[gnu::visibility("default")]] queue {
 public:
  /// Returns the entry's id once it is durable on a majority; with a key that is remembered, the id that it got then.
  /// So with a key it is safe to repeat the call after indeterminate. Throws limit when the queue is full or a text is
  /// too long, bad_name for a key or group, bad_argument.
  std::uint64_t add(const queue_item&);
  std::uint64_t add(const queue_item&, std::error_code&);
  /// Several at once, at most 10 000 and 24 MiB: all or none. Returns an id for each.
  std::vector<std::uint64_t> add(std::span<const queue_item>);
  std::vector<std::uint64_t> add(std::span<const queue_item>, std::error_code&);

  /// Makes this node do up to `concurrency` entries at once, each by a call of the handler: on threads of the node,
  /// made when they are needed, or on the executor. Unlike other callbacks these calls overlap. Waits for the node
  /// alone: without a majority, below feature level 4, and while the node is passive, the worker just gets nothing.
  ///
  /// The end of the subscription requests the stops, waits for the handlers of other threads, and hands back what was
  /// not done. Throws bad_argument for no handler or no place, and limit when the workers of this queue on this node
  /// would have more than 1 000 places together.
  subscription work(work_handler, std::uint32_t concurrency = 1, executor = {});
  subscription work(work_handler, std::uint32_t concurrency, executor, std::error_code&);

  /// Linearizable. A queue that is not there is an empty one.
  queue_info info() const;
  queue_info info(std::error_code&) const;
  /// The entries that were put aside and have a larger id than `after`, by id; fewer than `max` when that is all.
  std::vector<queue_entry> dead_letters(std::uint64_t after = 0, std::size_t max = 100) const {
    return aside(after, max);
  }
  std::vector<queue_entry> dead_letters(std::uint64_t after, std::size_t max, std::error_code & ec) const {
    return aside(after, max, ec);
  }
  /// Older name of dead_letters().
  std::vector<queue_entry> aside(std::uint64_t after = 0, std::size_t max = 100) const;
  std::vector<queue_entry> aside(std::uint64_t after, std::size_t max, std::error_code&) const;
  /// Makes an entry that is aside due again, with all its attempts. False: no such entry is aside.
  bool retry(std::uint64_t id);
  bool retry(std::uint64_t id, std::error_code&);
  /// Removes an entry wherever it waits. False: there is none. Throws held while it is taken.
  bool remove(std::uint64_t id);
  bool remove(std::uint64_t id, std::error_code&);
  /// Removes the queue with its entries and options; the handle goes on with a new one. False: it was not there.
  /// Throws held while it has workers, or entries are taken.
  bool drop();
  bool drop(std::error_code&);

  /// As given to open_queue.
  const std::string& name() const noexcept { return name_; }

  // ---- without a thread that waits (coterie/async.hpp)
  async_call<std::uint64_t> async_add(const queue_item& item);
  async_call<std::vector<std::uint64_t>> async_add(std::span<const queue_item> items);
  async_call<queue_info> async_info() const;
  async_call<std::vector<queue_entry>> async_dead_letters(std::uint64_t after, std::size_t max) const {
    return async_aside(after, max);
  }
  async_call<bool> async_retry(std::uint64_t id);
  async_call<bool> async_remove(std::uint64_t id);
  async_call<bool> async_drop();
  /// As node::open_queue with options.
  async_call<void> async_declare(const queue_options& options);
  /// The same with a completion token (coterie/asio.hpp).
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
