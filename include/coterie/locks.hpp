// Distributed locks and semaphores. See docs/services/locks.md for their guarantees and cost.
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

/// Converts a duration to milliseconds, rounding up. Very large values such as hours::max() are capped at 50 years.
template <class Rep, class Period>
constexpr ms wait_of(const std::chrono::duration<Rep, Period>& d) {
  constexpr ms longest = std::chrono::hours(24 * 365 * 50);
  return std::chrono::duration<double>(d) < longest ? std::chrono::ceil<ms>(d) : longest;
}
}  // namespace detail

/// Options for acquiring a lock or a semaphore permit.
struct lock_options {
  std::string label{};  ///< Describes the holder to operators, for example in lock lists. Up to 255 bytes.
  /// If the owner loses the lock without releasing it, nobody gets the lock for at least this long (up to 60 s). This
  /// protects resources that may still be processing the owner's work. A released or broken lock is free at once.
  ms lock_delay{0};
};

/// One holder of a shared lock or of a semaphore permit.
struct lock_owner {
  std::string node;
  std::uint64_t fence = 0;
  wall_time acquired;
  std::string label;
};

/// The cluster-wide status of a held lock or semaphore.
struct lock_info {
  std::string name;
  std::string owner_node;
  std::uint64_t fence = 0;  ///< The owner's fencing token.
  wall_time acquired;       ///< When the lock was acquired, according to the owner's clock.
  /// The number of waiters on the owner's node, plus one for each other node that has waiters.
  std::uint32_t waiters = 0;
  std::string label;
  bool shared = false;               ///< True if the lock is shared. The fields above then describe the first holder.
  std::uint32_t permits = 0;         ///< The semaphore's total number of permits, or 0 for a lock.
  std::uint32_t owners = 1;          ///< The number of current holders.
  std::vector<lock_owner> others{};  ///< The holders after the first. lock_service::list() returns at most 9.
  bool delayed = false;              ///< True if the lease has expired but the lock delay is still running.
};

/// Reports that a holder on this node lost a lock without unlocking it.
struct lock_event {
  /// The reason why the lock is no longer held.
  enum class kind {
    lost,                        ///< The lease expired before the lock was released.
    released_at_exit_of_thread,  ///< The owning thread exited while it held the lock.
  };
  kind what = kind::lost;
  std::string name;
  std::uint64_t fence = 0;
};

/// A held lock or permit that belongs to this object rather than to a thread. Use it in coroutines and for work that
/// moves between threads. The destructor releases the lock. Move-only. All operations except moving are thread-safe.
class [[gnu::visibility("default"), nodiscard("discarding the lease releases the lock")]] lock_lease {
 public:
  /// Creates an empty lease that holds no lock.
  lock_lease() noexcept;
  lock_lease(lock_lease &&) noexcept;
  lock_lease& operator=(lock_lease&&) noexcept;
  ~lock_lease();

  /// Returns the name of the lock or semaphore, or an empty string if this object never held one.
  const std::string& name() const noexcept;
  /// Returns the fencing token, which increases with each new owner of the lock.
  std::uint64_t fence() const noexcept;
  /// Returns the lock's name and fencing token for use in fenced writes. See cluster_mutex::guard().
  held_lock guard() const;
  /// Returns true if this object holds the lock and its lease is still valid.
  bool held() const noexcept;
  /// Returns how long the lease stays valid without another renewal, or 0 if the lock is not held.
  ms lease_left() const noexcept;
  /// Returns a stop token that is triggered when the lock is lost. See cluster_mutex::lost().
  std::stop_token lost() const;
  /// Releases the lock without blocking. Does nothing if no lock is held.
  void release() noexcept;

 private:
  friend struct detail::maker;
  explicit lock_lease(std::shared_ptr<detail::lease_core>) noexcept;
  std::shared_ptr<detail::lease_core> core_;
};

/// A handle to a named, cluster-wide lock. All handles with the same name refer to the same lock. The lock is owned by
/// a thread and is recursive: each lock() needs a matching unlock(). It meets the TimedLockable requirements, so it
/// works with std::lock_guard, std::unique_lock and std::scoped_lock. Waiters are served in arrival order, with the
/// threads of one node grouped together (see docs/services/locks.md).
///
/// The lock is held only while the node can renew its lease (node_options::session_ttl). Long-running work should watch
/// lost() or pass fence() to the resource that it writes to.
///
/// All functions are thread-safe and refer to the calling thread's ownership. Blocking calls fail with errc::no_quorum
/// after node_options::call_timeout without a quorum, with errc::passive on a passive node, with errc::closed if the
/// node stops, and with errc::in_callback on the node's callback thread.
class [[gnu::visibility("default"), nodiscard("the handle does not hold the lock: call lock()")]] cluster_mutex {
 public:
  /// Blocks until this thread owns the lock. A recursive call needs no network traffic, and fails with errc::lock_lost
  /// if the thread has lost the lock in the meantime.
  void lock();
  void lock(std::error_code&);
  /// Blocks until this thread owns the lock and returns true, or returns false if the token is triggered first. A lock
  /// that is granted concurrently with the stop request is released immediately.
  [[nodiscard("check whether the lock was acquired")]] bool lock(std::stop_token);
  [[nodiscard("check whether the lock was acquired")]] bool lock(std::stop_token, std::error_code&);

  /// Tries to acquire the lock in one round trip. Returns false if another thread or node owns it. Fails with
  /// errc::indeterminate if the response is lost; if the lock was granted, it is then released automatically.
  [[nodiscard("check whether the lock was acquired")]] bool try_lock();
  [[nodiscard("check whether the lock was acquired")]] bool try_lock(std::error_code&);
  /// Waits up to `d` for the lock, with a precision of about 100 ms. Returns false if another owner still holds it.
  template <class Rep, class Period>
  [[nodiscard("check whether the lock was acquired")]] bool try_lock_for(const std::chrono::duration<Rep, Period>& d) {
    return lock_within(detail::wait_of(d));
  }
  template <class Rep, class Period>
  [[nodiscard("check whether the lock was acquired")]] bool try_lock_for(const std::chrono::duration<Rep, Period>& d,
                                                                         std::error_code& ec) {
    return lock_within(detail::wait_of(d), ec);
  }
  /// Waits for the lock until the deadline `t`. Returns false if another owner still holds it.
  template <class Clock, class Duration>
  [[nodiscard("check whether the lock was acquired")]] bool try_lock_until(
      const std::chrono::time_point<Clock, Duration>& t) {
    return try_lock_for(t - Clock::now());
  }
  template <class Clock, class Duration>
  [[nodiscard("check whether the lock was acquired")]] bool try_lock_until(
      const std::chrono::time_point<Clock, Duration>& t, std::error_code& ec) {
    return try_lock_for(t - Clock::now(), ec);
  }

  /// Releases the lock without blocking; the cluster is notified in the background. To find out whether the lease had
  /// already expired, use lost(), lock_service::on_event() or the error_code overload. Unlocking a lock that this
  /// thread does not own is a programming error and aborts the process.
  void unlock() noexcept;
  /// Releases the lock, and sets errc::lock_lost if its lease had already expired. If this thread does not own the
  /// lock, sets errc::not_owner and does nothing.
  void unlock(std::error_code&) noexcept;

  /// Blocks until this thread holds the lock in shared (reader) mode, as SharedTimedMutex specifies. A waiting writer
  /// has priority over readers that arrive later. Each acquisition needs a quorum. A shared lock cannot be upgraded:
  /// lock() then fails with errc::bad_argument. A thread that holds the lock exclusively may also call lock_shared().
  void lock_shared();
  void lock_shared(std::error_code&);
  /// The shared-mode forms of try_lock(), try_lock_for() and try_lock_until(). They return true if the lock was
  /// acquired.
  [[nodiscard("check whether the lock was acquired")]] bool try_lock_shared();
  [[nodiscard("check whether the lock was acquired")]] bool try_lock_shared(std::error_code&);
  template <class Rep, class Period>
  [[nodiscard("check whether the lock was acquired")]] bool try_lock_shared_for(
      const std::chrono::duration<Rep, Period>& d) {
    return lock_shared_within(detail::wait_of(d));
  }
  template <class Rep, class Period>
  [[nodiscard("check whether the lock was acquired")]] bool try_lock_shared_for(
      const std::chrono::duration<Rep, Period>& d, std::error_code& ec) {
    return lock_shared_within(detail::wait_of(d), ec);
  }
  template <class Clock, class Duration>
  [[nodiscard("check whether the lock was acquired")]] bool try_lock_shared_until(
      const std::chrono::time_point<Clock, Duration>& t) {
    return try_lock_shared_for(t - Clock::now());
  }
  template <class Clock, class Duration>
  [[nodiscard("check whether the lock was acquired")]] bool try_lock_shared_until(
      const std::chrono::time_point<Clock, Duration>& t, std::error_code& ec) {
    return try_lock_shared_for(t - Clock::now(), ec);
  }
  /// Releases a shared lock. Equivalent to unlock().
  void unlock_shared() noexcept { unlock(); }

  /// Returns the fencing token, which increases with each new owner of the lock. It remains available until unlock(),
  /// even if the lock is lost. Returns 0 if this thread has not acquired the lock.
  std::uint64_t fence() const noexcept;
  /// Returns the lock's name and fencing token for use in fenced writes. journal::enqueue(), kv_options::only_with and
  /// cache::invalidate_and_wait() accept it, and fail with errc::lock_lost once the lock has been released or lost.
  held_lock guard() const;
  /// Returns true if this thread owns the lock and its lease is still valid.
  bool held() const noexcept;
  /// Returns how long the lease stays valid without another renewal, by the local clock, or 0 if the lock is not held.
  ms lease_left() const noexcept;
  /// Returns a stop token that is triggered when the lock is lost. That happens before another owner can acquire it,
  /// unless this process was paused or the lock was broken with lock_service::break_lock(). If this thread does not
  /// hold the lock, the token is already triggered. A std::stop_callback on the token must return quickly and must not
  /// block, because it runs on the thread that expires all of the node's leases.
  std::stop_token lost() const;

  /// Returns the lock's current owner, or nullopt if the lock is free. The call needs a quorum and then queries the
  /// owner's node. If that node does not respond within 300 ms, the result describes the lock as it was when that node
  /// acquired it.
  std::optional<lock_info> info() const;
  std::optional<lock_info> info(std::error_code&) const;

  /// Returns the name of the lock.
  const std::string& name() const noexcept { return name_; }

  // ---- Asynchronous forms of the functions above (see coterie/async.hpp)
  /// Acquires the lock and completes with a lock_lease that owns it. These calls are not recursive: a second call waits
  /// like any other contender.
  async_call<lock_lease> async_lock();
  async_call<lock_lease> async_lock_shared();
  /// Completes with a lease, or with nullopt if the lock is not acquired within `wait`. A `wait` of 0 tries once.
  async_call<std::optional<lock_lease>> async_try_lock(ms wait);
  async_call<std::optional<lock_lease>> async_try_lock_shared(ms wait);
  async_call<std::optional<lock_info>> async_info() const;
  /// These overloads start the call with an Asio completion token. They require coterie/asio.hpp.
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

/// A handle to a cluster-wide counting semaphore. Each acquired permit is a lock_lease, which any thread may use.
/// Concurrent users must specify the same permit count: acquiring fails with errc::bad_argument if the count differs or
/// the name is held as a lock. Other errors are the same as for cluster_mutex. Thread-safe.
class [[gnu::visibility("default"), nodiscard("the handle holds no permit: call acquire()")]] cluster_semaphore {
 public:
  /// Blocks until a permit is available and returns it. Waiters on all nodes are served in arrival order.
  lock_lease acquire();
  lock_lease acquire(std::error_code&);
  /// Returns a permit, or nullopt if none becomes available within `wait`. A `wait` of 0 tries once.
  [[nodiscard("discarding the permit releases it")]] std::optional<lock_lease> try_acquire(ms wait = ms(0));
  [[nodiscard("discarding the permit releases it")]] std::optional<lock_lease> try_acquire(ms wait, std::error_code&);

  /// Returns the name of the semaphore.
  const std::string& name() const noexcept { return name_; }
  /// Returns the total number of permits, as passed to lock_service::semaphore().
  std::uint32_t permits() const noexcept { return permits_; }

  // ---- Asynchronous forms of the functions above (see coterie/async.hpp)
  async_call<lock_lease> async_acquire();
  async_call<std::optional<lock_lease>> async_try_acquire(ms wait);
  /// These overloads start the call with an Asio completion token. They require coterie/asio.hpp.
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

/// Provides locks and semaphores. Obtain it from node::locks(). Thread-safe.
class [[gnu::visibility("default")]] lock_service {
 public:
  /// Returns a handle to the named lock without acquiring it or contacting the cluster. Fails with errc::bad_name
  /// unless `name` is 1 to 255 bytes of printable UTF-8. Unused locks are cleaned up automatically, so names can be
  /// generated freely.
  cluster_mutex get(std::string_view name, lock_options = {});

  /// Returns a handle to a semaphore with 1 to 1,000 permits, without acquiring one. Names follow the rules of get().
  cluster_semaphore semaphore(std::string_view name, std::uint32_t permits, lock_options = {});

  /// A callback that receives either an error or the acquired lease.
  using on_acquired = std::function<void(std::error_code, lock_lease)>;
  /// Requests the lock without blocking. The handler is called once, on the node's callback executor. The request fails
  /// with errc::held after `wait`, or waits indefinitely if `wait` is omitted. Other errors are the same as for
  /// cluster_mutex::lock(). If the node's callback thread has stopped, the handler runs on the calling thread with
  /// errc::closed.
  void async_acquire(std::string_view name, lock_options, on_acquired, std::optional<ms> wait = {});
  /// Like async_acquire(), but requests the lock in shared mode. If `permits` is not 0, requests one permit of a
  /// semaphore of that size.
  void async_acquire_shared(std::string_view name, lock_options, on_acquired, std::optional<ms> wait = {},
                            std::uint32_t permits = 0);
  /// Forcibly releases the lock or permit that is held with this fencing token, on any node. The next owner may acquire
  /// it before the previous one is notified. Fails with errc::not_found if there is no such holder.
  void break_lock(std::string_view name, std::uint64_t fence);
  void break_lock(std::string_view name, std::uint64_t fence, std::error_code&);

  /// Returns all locks that are held in the cluster. Needs a quorum and queries the owners, like cluster_mutex::info().
  std::vector<lock_info> list() const;
  std::vector<lock_info> list(std::error_code&) const;
  /// Returns the held locks according to this node's local replica, without a quorum. The result includes released
  /// locks that a node has cached for its next caller. Fails with errc::unavailable if the replica may be more than
  /// `max_age` out of date.
  stale<std::vector<lock_info>> stale_list(std::optional<ms> max_age = {}) const;
  stale<std::vector<lock_info>> stale_list(std::optional<ms> max_age, std::error_code&) const;

  /// Calls the function when a holder on this node loses a lock, or a thread exits while holding one.
  subscription on_event(std::function<void(const lock_event&)>, executor = {});

  // ---- Asynchronous forms of the functions above (see coterie/async.hpp)
  async_call<void> async_break_lock(std::string_view name, std::uint64_t fence);
  async_call<std::vector<lock_info>> async_list() const;
  async_call<stale<std::vector<lock_info>>> async_stale_list(std::optional<ms> max_age) const;
  /// These overloads start the call with an Asio completion token. They require coterie/asio.hpp.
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
