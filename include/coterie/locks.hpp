// Cluster locks: one owner in the whole cluster at a time. docs/services/locks.md says what that is worth and what it
// costs.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "coterie/async.hpp"
#include "coterie/common.hpp"

namespace coterie {

namespace detail {
class lock_core;
struct lease_core;

/// Rounded up. A time without end, as hours::max(), is a very long one.
template <class Rep, class Period>
constexpr ms wait_of(const std::chrono::duration<Rep, Period>& d) {
  constexpr ms longest = std::chrono::hours(24 * 365 * 50);
  return std::chrono::duration<double>(d) < longest ? std::chrono::ceil<ms>(d) : longest;
}
}  // namespace detail

/// How a lock is asked for.
struct lock_options {
  std::string label{};  ///< shown to operators beside the owner: who or what holds it; at most 255 bytes
  /// If the owner loses the lock without releasing it, nobody gets the lock for at least this long (up to 60 s). This
  /// protects resources that may still be processing the owner's work. A released or broken lock is free at once.
  ms lock_delay{0};
};

/// One of those who share a lock, or have a permit of a semaphore.
struct lock_owner {
  std::string node;
  std::uint64_t fence = 0;
  wall_time acquired;
  std::string label;
};

/// A held lock, as the cluster sees it.
struct lock_info {
  std::string name;
  std::string owner_node;
  std::uint64_t fence = 0;
  wall_time acquired;         ///< by the clock of its node at that time
  std::uint32_t waiters = 0;  ///< waiters on its own node, plus one for each other node where threads wait
  std::string label;
  bool shared = false;               ///< the owner is the first of `owners`
  std::uint32_t permits = 0;         ///< a semaphore's permits; 0 = it is a lock
  std::uint32_t owners = 1;          ///< how many have it
  std::vector<lock_owner> others{};  ///< the other owners; in list() up to 9
  bool delayed = false;              ///< the owner's lease has ended, and lock_options::lock_delay not yet
};

/// Something that happened to a hold of this node without its owner asking for it.
struct lock_event {
  /// What can happen.
  enum class kind {
    lost,                        ///< its lease ended before it was released
    released_at_exit_of_thread,  ///< its thread ended while holding it
  };
  kind what = kind::lost;
  std::string name;
  std::uint64_t fence = 0;
};

/// A lock owned by this object instead of a thread: for coroutines, and for work that moves between threads. Move-only;
/// the destructor releases. Thread-safe but for moving.
class [[gnu::visibility("default"), nodiscard("it is given back with this object: keep it")]] lock_lease {
 public:
  /// Holds nothing.
  lock_lease() noexcept;
  lock_lease(lock_lease &&) noexcept;
  lock_lease& operator=(lock_lease&&) noexcept;
  ~lock_lease();

  /// The name of the lock or semaphore; empty when this object has held nothing.
  const std::string& name() const noexcept;
  /// As for cluster_mutex.
  std::uint64_t fence() const noexcept;
  held_lock guard() const;
  bool held() const noexcept;
  ms lease_left() const noexcept;
  std::stop_token lost() const;
  /// Gives it up; does not wait. Does nothing when it holds nothing.
  void release() noexcept;

 private:
  friend struct detail::maker;
  explicit lock_lease(std::shared_ptr<detail::lease_core>) noexcept;
  std::shared_ptr<detail::lease_core> core_;
};

/// The lock of one name. A handle: copies, and handles of the same name on the same node, are the same lock. The owner
/// is the thread (of this node); it may lock again and has to unlock as often. Meets TimedLockable, so that
/// std::lock_guard, std::unique_lock and std::scoped_lock work. Waiters are served in the order in which they asked,
/// the threads of a node together (docs/services/locks.md).
///
/// A hold lasts only as long as the node can renew its lease (node_options::session_ttl). Long work watches lost(), or
/// passes fence() to whatever it writes to. All functions are thread-safe, and speak of the calling thread's own hold.
/// Waiting calls fail with no_quorum after node_options::call_timeout without a majority, closed when the node stops,
/// and in_callback.
class [[gnu::visibility("default"), nodiscard("a handle holds nothing: lock it")]] cluster_mutex {
 public:
  /// Waits until this thread owns the lock. Locking again what the thread owns costs no message, and fails with
  /// lock_lost when that hold was lost.
  void lock();
  void lock(std::error_code&);
  /// The same, but gives up when a stop is requested, and then returns false. A grant that crosses with the stop is
  /// released at once.
  [[nodiscard("false: not locked")]] bool lock(std::stop_token);
  [[nodiscard("false: not locked")]] bool lock(std::stop_token, std::error_code&);

  /// One round trip. False: another thread or node owns it. Fails with indeterminate when the answer was lost on the
  /// way (whatever was granted is given back).
  [[nodiscard("false: not locked")]] bool try_lock();
  [[nodiscard("false: not locked")]] bool try_lock(std::error_code&);
  /// Waits at most so long, in steps of about 100 ms. False: another thread or node owns it.
  template <class Rep, class Period>
  [[nodiscard("false: not locked")]] bool try_lock_for(const std::chrono::duration<Rep, Period>& d) {
    return lock_within(detail::wait_of(d));
  }
  template <class Rep, class Period>
  [[nodiscard("false: not locked")]] bool try_lock_for(const std::chrono::duration<Rep, Period>& d,
                                                       std::error_code& ec) {
    return lock_within(detail::wait_of(d), ec);
  }
  /// The same, until a point in time.
  template <class Clock, class Duration>
  [[nodiscard("false: not locked")]] bool try_lock_until(const std::chrono::time_point<Clock, Duration>& t) {
    return try_lock_for(t - Clock::now());
  }
  template <class Clock, class Duration>
  [[nodiscard("false: not locked")]] bool try_lock_until(const std::chrono::time_point<Clock, Duration>& t,
                                                         std::error_code& ec) {
    return try_lock_for(t - Clock::now(), ec);
  }

  /// Gives it up; never throws and does not wait: the cluster hears of it in the background. That the lease was lost
  /// meanwhile is told by lost(), lock_service::on_event and the other form. Unlocking what this thread does not own is
  /// a programmer's error and ends the process.
  void unlock() noexcept;
  /// Sets lock_lost when the lease had ended before; not_owner, and does nothing, when this thread does not own it.
  void unlock(std::error_code&) noexcept;

  /// Shared with everybody who asks for it like this, while nobody owns it alone; meets SharedTimedMutex. Who waits to
  /// own it alone goes before those who come later to share it. Each waits for a majority. A thread that shares it
  /// can't own it alone before it has unlocked (bad_argument); one that owns it alone may lock it like this too.
  void lock_shared();
  void lock_shared(std::error_code&);
  [[nodiscard("false: not locked")]] bool try_lock_shared();
  [[nodiscard("false: not locked")]] bool try_lock_shared(std::error_code&);
  template <class Rep, class Period>
  [[nodiscard("false: not locked")]] bool try_lock_shared_for(const std::chrono::duration<Rep, Period>& d) {
    return lock_shared_within(detail::wait_of(d));
  }
  template <class Rep, class Period>
  [[nodiscard("false: not locked")]] bool try_lock_shared_for(const std::chrono::duration<Rep, Period>& d,
                                                              std::error_code& ec) {
    return lock_shared_within(detail::wait_of(d), ec);
  }
  template <class Clock, class Duration>
  [[nodiscard("false: not locked")]] bool try_lock_shared_until(const std::chrono::time_point<Clock, Duration>& t) {
    return try_lock_shared_for(t - Clock::now());
  }
  template <class Clock, class Duration>
  [[nodiscard("false: not locked")]] bool try_lock_shared_until(const std::chrono::time_point<Clock, Duration>& t,
                                                                std::error_code& ec) {
    return try_lock_shared_for(t - Clock::now(), ec);
  }
  void unlock_shared() noexcept { unlock(); }

  /// Larger for each new owner of this name, for ever. Readable until unlock(), also when the lock is lost; 0 when this
  /// thread has not locked it.
  std::uint64_t fence() const noexcept;
  /// For effects that only the present owner may have: journal::enqueue, kv_options::only_with and
  /// cache::invalidate_and_wait take it, and fail with lock_lost once this hold is over.
  held_lock guard() const;
  /// This thread owns it and the lease is provably valid at this moment.
  bool held() const noexcept;
  /// How long the lease is valid without a further renewal, by this machine's clocks; 0 when not held.
  ms lease_left() const noexcept;
  /// Stop is requested no later than another owner is possible. Without a hold: a token that is stopped already. A
  /// std::stop_callback on it runs on the node's lease thread, which ends the other holds, too: it must be quick, must
  /// not wait, and must not call what waits.
  std::stop_token lost() const;

  /// Who owns it now, in the whole cluster; nothing = nobody. Waits for a majority, then for the owner's node; when
  /// that does not answer within 300 ms, as of the time when it got the lock.
  std::optional<lock_info> info() const;
  std::optional<lock_info> info(std::error_code&) const;

  /// As given to lock_service::get.
  const std::string& name() const noexcept { return name_; }

  // ---- without a thread that waits (coterie/async.hpp)
  /// The lease owns the lock, and no thread does. So who asks again waits for it, as anybody does.
  async_call<lock_lease> async_lock();
  async_call<lock_lease> async_lock_shared();
  /// Nothing when others have it for longer than `wait`; of 0, now.
  async_call<std::optional<lock_lease>> async_try_lock(ms wait);
  async_call<std::optional<lock_lease>> async_try_lock_shared(ms wait);
  async_call<std::optional<lock_info>> async_info() const;
  /// The same with a completion token (coterie/asio.hpp).
  auto async_lock(auto token) { return async_lock()(std::move(token)); }
  auto async_lock_shared(auto token) { return async_lock_shared()(std::move(token)); }
  auto async_try_lock(ms wait, auto token) { return async_try_lock(wait)(std::move(token)); }
  auto async_try_lock_shared(ms wait, auto token) { return async_try_lock_shared(wait)(std::move(token)); }
  auto async_info(auto token) const { return async_info()(std::move(token)); }

 private:
  friend struct detail::maker;
  explicit cluster_mutex(std::shared_ptr<detail::lock_core>, std::string name, lock_options) noexcept;
  bool lock_within(ms);
  bool lock_within(ms, std::error_code&);
  bool lock_shared_within(ms);
  bool lock_shared_within(ms, std::error_code&);
  std::shared_ptr<detail::lock_core> core_;
  std::string name_;
  lock_options options_;
};

/// A lock for up to `permits` owners in the whole cluster. A handle; each permit is an object, whatever thread uses it.
/// All who use a name at a time give it as many permits, else bad_argument; a name is that of a lock or of a semaphore.
/// Errors as for cluster_mutex. Thread-safe.
class [[gnu::visibility("default"), nodiscard("a handle holds nothing: acquire a permit")]] cluster_semaphore {
 public:
  /// Waits for a permit, in the order in which all nodes asked.
  lock_lease acquire();
  lock_lease acquire(std::error_code&);
  /// Nothing when there is none within that time; of 0, now.
  [[nodiscard("an unkept permit is given back")]] std::optional<lock_lease> try_acquire(ms wait = ms(0));
  [[nodiscard("an unkept permit is given back")]] std::optional<lock_lease> try_acquire(ms wait, std::error_code&);

  /// As given to lock_service::semaphore.
  const std::string& name() const noexcept { return name_; }
  std::uint32_t permits() const noexcept { return permits_; }

  // ---- without a thread that waits (coterie/async.hpp)
  async_call<lock_lease> async_acquire();
  async_call<std::optional<lock_lease>> async_try_acquire(ms wait);
  /// The same with a completion token (coterie/asio.hpp).
  auto async_acquire(auto token) { return async_acquire()(std::move(token)); }
  auto async_try_acquire(ms wait, auto token) { return async_try_acquire(wait)(std::move(token)); }

 private:
  friend struct detail::maker;
  explicit cluster_semaphore(std::shared_ptr<detail::lock_core>, std::string name, std::uint32_t permits,
                             lock_options) noexcept;
  std::shared_ptr<detail::lock_core> core_;
  std::string name_;
  std::uint32_t permits_;
  lock_options options_;
};

/// The locks of a node. Thread-safe.
class [[gnu::visibility("default")]] lock_service {
 public:
  /// A handle, without any message. `name`: 1 to 255 bytes of printable UTF-8, else bad_name. Names that nobody uses
  /// cost nothing after a while, so they may be made up as needed.
  cluster_mutex get(std::string_view name, lock_options = {});

  /// The same for a semaphore of 1 to 1 000 permits.
  cluster_semaphore semaphore(std::string_view name, std::uint32_t permits, lock_options = {});

  using on_acquired = std::function<void(std::error_code, lock_lease)>;
  /// Queues for the lock without a waiting thread. The handler is called once, on the node's callback executor. It
  /// waits at most `wait` (then the error is errc::held), or without bound; other errors as for cluster_mutex::lock.
  /// If the node's callback thread has stopped, the handler runs on the calling thread, with errc::closed.
  void async_acquire(std::string_view name, lock_options, on_acquired, std::optional<ms> wait = {});
  /// To share it; with `permits`, one of that semaphore.
  void async_acquire_shared(std::string_view name, lock_options, on_acquired, std::optional<ms> wait = {},
                            std::uint32_t permits = 0);
  /// Takes a lock or permit away from the owner with that fence, on whatever node: not_found when there is none. The
  /// next one may get it before the owner has heard of that.
  void break_lock(std::string_view name, std::uint64_t fence);
  void break_lock(std::string_view name, std::uint64_t fence, std::error_code&);

  /// Every lock that somebody owns, in the whole cluster. Waits as cluster_mutex::info does.
  std::vector<lock_info> list() const;
  std::vector<lock_info> list(std::error_code&) const;
  /// As this node has it. Locks that a node only keeps for its next owner count as owned. Fails with `unavailable` when
  /// it may be older than max_age.
  stale<std::vector<lock_info>> stale_list(std::optional<ms> max_age = {}) const;
  stale<std::vector<lock_info>> stale_list(std::optional<ms> max_age, std::error_code&) const;

  /// What happens to this node's holds by themselves.
  subscription on_event(std::function<void(const lock_event&)>, executor = {});

  // ---- without a thread that waits (coterie/async.hpp)
  async_call<void> async_break_lock(std::string_view name, std::uint64_t fence);
  async_call<std::vector<lock_info>> async_list() const;
  async_call<stale<std::vector<lock_info>>> async_stale_list(std::optional<ms> max_age) const;
  /// The same with a completion token (coterie/asio.hpp).
  auto async_break_lock(std::string_view name, std::uint64_t fence, auto token) {
    return async_break_lock(name, fence)(std::move(token));
  }
  auto async_list(auto token) const { return async_list()(std::move(token)); }
  auto async_stale_list(std::optional<ms> max_age, auto token) const {
    return async_stale_list(max_age)(std::move(token));
  }

 private:
  friend struct detail::maker;
  explicit lock_service(std::shared_ptr<detail::lock_core>) noexcept;
  std::shared_ptr<detail::lock_core> core_;
};

}  // namespace coterie
