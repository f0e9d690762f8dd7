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
  /// Free text of up to 255 bytes that identifies the lock holder, for example in `coterie lock list`.
  std::string label{};
  /// If the owner loses the lock without releasing it, for example in a crash, the lock stays unavailable for at least
  /// this long (up to 60 s). This gives the owner's in-flight requests to other systems time to finish. There is no
  /// delay after a normal release or lock_service::break_lock().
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
  /// A lower bound on the number of callers waiting for the lock. Every waiter on the owner's node is counted, but at
  /// most one is counted for each other node.
  std::uint32_t waiters = 0;
  std::string label;
  /// True if the lock is held in shared mode. In that case, `owner_node`, `fence`, `acquired` and `label` describe the
  /// first holder, and `others` lists the rest.
  bool shared = false;
  std::uint32_t permits = 0;  ///< The semaphore's total number of permits, or 0 for a lock.
  std::uint32_t owners = 1;   ///< The number of current holders.
  /// The additional holders of a shared lock or semaphore, excluding the one that `owner_node` and `fence` describe.
  /// lock_service::list() truncates this vector to 9 entries.
  std::vector<lock_owner> others{};
  /// True if the owner's lease has expired, but the lock cannot be acquired until lock_options::lock_delay has elapsed.
  bool delayed = false;
};

/// The event that lock_service::on_event() delivers when a lock held on this node is lost or its owning thread exits.
struct lock_event {
  /// The reason why the lock is no longer held.
  enum class kind {
    lost,                        ///< The lease expired, or the lock was revoked, for example by break_lock().
    released_at_exit_of_thread,  ///< The owning thread exited while it held the lock.
  };
  kind what = kind::lost;
  std::string name;
  std::uint64_t fence = 0;
};

/// Returns the name of the enumerator.
template <class = void>
constexpr const char* to_string(lock_event::kind value) noexcept {
  return detail::enumerator_name(value, {"lost", "released_at_exit_of_thread"});
}

/// An RAII owner of an acquired lock or semaphore permit. Ownership is not tied to a thread, so you can use it in
/// coroutines and for work that moves between threads. The destructor releases the lock. Move-only. All operations
/// except moving are thread-safe.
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
  /// Returns the lock's name and fencing token. Pass the result to a write, for example in kv_options::only_with, to
  /// make that write fail with errc::lock_lost if the lock is no longer held.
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
/// works with std::lock_guard, std::unique_lock and std::scoped_lock. Waiters are served in arrival order, except that
/// waiting threads on the same node are served as a group (see docs/services/locks.md).
///
/// The lock is held only while the node can renew its lease (the setting `session-ttl`). Long-running work should watch
/// lost() or pass fence() to the resource that it writes to.
///
/// Threads may share a handle; functions such as held() and unlock() apply to the calling thread. Blocking calls fail
/// with errc::no_quorum if no quorum is reachable for the call timeout, errc::passive if the node is passive
/// (see node::passivate()), errc::closed if it stops, and errc::in_callback if made on its callback thread.
class [[gnu::visibility("default"), nodiscard("the handle does not hold the lock: call lock()")]] cluster_mutex {
 public:
  /// Blocks until this thread owns the lock. If this thread has already locked it, the call returns without contacting
  /// the cluster, or fails with errc::lock_lost if the lock has since been lost.
  void lock();
  void lock(std::error_code&);
  /// Waits for the lock until a stop is requested through the stop token. Returns true if this thread acquired the
  /// lock, or false if the wait was cancelled. If the cluster grants the lock just as the wait is cancelled, the lock
  /// is released automatically.
  [[nodiscard("check whether the lock was acquired")]] bool lock(std::stop_token);
  [[nodiscard("check whether the lock was acquired")]] bool lock(std::stop_token, std::error_code&);

  /// Tries to acquire the lock in one round trip. Returns false if another thread or node owns it. Fails with
  /// errc::indeterminate if the cluster's response is lost. After that error you do not hold the lock and need not
  /// unlock it.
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

  /// Blocks until this thread holds the lock in shared (reader) mode, like std::shared_timed_mutex::lock_shared(). A
  /// waiting writer has priority over readers that arrive later. Each acquisition needs a quorum. A thread that holds
  /// the lock exclusively may also call lock_shared(), but a reader cannot upgrade: its call to lock() fails with
  /// errc::bad_argument.
  void lock_shared();
  void lock_shared(std::error_code&);
  /// Tries once to acquire the lock in shared (reader) mode. Returns true if the lock was acquired.
  [[nodiscard("check whether the lock was acquired")]] bool try_lock_shared();
  [[nodiscard("check whether the lock was acquired")]] bool try_lock_shared(std::error_code&);
  /// Waits up to `d` to acquire the lock in shared (reader) mode. Returns true if the lock was acquired.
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
  /// Waits until `t` to acquire the lock in shared (reader) mode. Returns true if the lock was acquired.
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
  /// Returns the lock's name and fencing token. Pass the result to kv_transaction::only_with(),
  /// append_options::only_with(), kv_options::only_with or cache::invalidate_and_wait() to make the write fail with
  /// errc::lock_lost if the lock is no longer held.
  held_lock guard() const;
  /// Returns true if this thread owns the lock and its lease is still valid.
  bool held() const noexcept;
  /// Returns how long the lease stays valid without another renewal, by the local clock, or 0 if the lock is not held.
  ms lease_left() const noexcept;
  /// Returns a stop token that is triggered when the lock is lost. The token is triggered before another owner can
  /// acquire the lock, unless this process was paused or the lock was forcibly released with
  /// lock_service::break_lock(). If this thread does not hold the lock, the token is already triggered. A
  /// std::stop_callback on the token must return quickly and must not block, because it runs on the thread that expires
  /// all of the node's leases.
  std::stop_token lost() const;

  /// Returns the lock's current owner and status, or nullopt if the lock is free. The call needs a quorum. It also asks
  /// the owner's node for up-to-date details; if that node does not respond within 300 ms, the call returns the details
  /// that were recorded when the node acquired the lock.
  std::optional<lock_info> info() const;
  std::optional<lock_info> info(std::error_code&) const;

  /// Returns the name of the lock.
  const std::string& name() const noexcept { return name_; }

  // ---- Asynchronous forms of the functions above (see coterie/async.hpp)
  /// Acquires the lock asynchronously. The result is a lock_lease that owns the lock. Unlike lock(), this function is
  /// not recursive: a second call waits until the first lock_lease is released.
  async_call<lock_lease> async_lock();
  async_call<lock_lease> async_lock_shared();
  /// Tries asynchronously to acquire the lock within `wait`. The result is a lock_lease that owns the lock, or nullopt
  /// if the wait times out. If `wait` is 0, the call makes a single attempt.
  async_call<std::optional<lock_lease>> async_try_lock(ms wait);
  async_call<std::optional<lock_lease>> async_try_lock_shared(ms wait);
  async_call<std::optional<lock_info>> async_info() const;
  /// Starts async_lock() with an Asio completion token, such as asio::use_awaitable. Include coterie/asio.hpp to use
  /// any overload that takes a token.
  auto async_lock(auto token) { return async_lock()(std::move(token)); }
  auto async_lock_shared(auto token) { return async_lock_shared()(std::move(token)); }
  auto async_try_lock(any_duration wait, auto token) { return async_try_lock(wait)(std::move(token)); }
  auto async_try_lock_shared(any_duration wait, auto token) { return async_try_lock_shared(wait)(std::move(token)); }
  auto async_info(auto token) const { return async_info()(std::move(token)); }

  // ---- Overloads that round other durations (see coterie/chrono.hpp)
  async_call<std::optional<lock_lease>> async_try_lock(detail::inexact_duration wait) {
    return async_try_lock(wait.rounded);
  }
  async_call<std::optional<lock_lease>> async_try_lock_shared(detail::inexact_duration wait) {
    return async_try_lock_shared(wait.rounded);
  }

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

/// A handle to a cluster-wide counting semaphore. Each acquired permit is a lock_lease, which any thread may use. All
/// concurrent users must specify the same total number of permits. Acquiring fails with errc::bad_argument if their
/// totals differ, or if a lock with the same name is currently held. Other errors are the same as for cluster_mutex.
/// Thread-safe.
class [[gnu::visibility("default"), nodiscard("the handle holds no permit: call acquire()")]] cluster_semaphore {
 public:
  /// Blocks until a permit is available and returns it. Waiters on all nodes are served in arrival order.
  lock_lease acquire();
  lock_lease acquire(std::error_code&);
  /// Acquires and returns a permit, or returns nullopt if none becomes available within `wait`. If `wait` is 0, the
  /// call makes a single attempt.
  [[nodiscard("discarding the permit releases it")]] std::optional<lock_lease> try_acquire(ms wait = ms(0));
  [[nodiscard("discarding the permit releases it")]] std::optional<lock_lease> try_acquire(ms wait, std::error_code&);

  /// Returns the name of the semaphore.
  const std::string& name() const noexcept { return name_; }
  /// Returns the total number of permits, as passed to lock_service::semaphore().
  std::uint32_t permits() const noexcept { return permits_; }

  // ---- Asynchronous forms of the functions above (see coterie/async.hpp)
  async_call<lock_lease> async_acquire();
  async_call<std::optional<lock_lease>> async_try_acquire(ms wait);
  /// Starts async_acquire() with an Asio completion token, such as asio::use_awaitable. Include coterie/asio.hpp to use
  /// any overload that takes a token.
  auto async_acquire(auto token) { return async_acquire()(std::move(token)); }
  auto async_try_acquire(any_duration wait, auto token) { return async_try_acquire(wait)(std::move(token)); }

  // ---- Overloads that round other durations (see coterie/chrono.hpp)
  [[nodiscard("discarding the permit releases it")]] std::optional<lock_lease> try_acquire(
      detail::inexact_duration wait) {
    return try_acquire(wait.rounded);
  }
  [[nodiscard("discarding the permit releases it")]] std::optional<lock_lease> try_acquire(
      detail::inexact_duration wait, std::error_code & ec) {
    return try_acquire(wait.rounded, ec);
  }
  async_call<std::optional<lock_lease>> async_try_acquire(detail::inexact_duration wait) {
    return async_try_acquire(wait.rounded);
  }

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

  /// Returns a handle to the named semaphore without acquiring a permit. `permits` is the total number of permits, from
  /// 1 to 1,000. `name` must be 1 to 255 bytes of printable UTF-8.
  cluster_semaphore semaphore(std::string_view name, std::uint32_t permits, lock_options = {});

  /// Forcibly releases the lock or permit that is held with this fencing token, on any node. The next owner may acquire
  /// it before the previous one is notified. Fails with errc::not_found if there is no such holder.
  void break_lock(std::string_view name, std::uint64_t fence);
  void break_lock(std::string_view name, std::uint64_t fence, std::error_code&);

  /// Returns all locks that are held in the cluster. The call needs a quorum, and also asks each owner's node for
  /// up-to-date details.
  std::vector<lock_info> list() const;
  std::vector<lock_info> list(std::error_code&) const;
  /// Lists the held locks from this node's local replica, which needs no quorum but may be out of date. A recently
  /// unlocked lock may still be listed, because its node may retain it in case a local thread locks it again. Fails
  /// with errc::unavailable if the replica may be more than `max_age` out of date. If `max_age` is omitted, any age is
  /// accepted.
  stale<std::vector<lock_info>> stale_list(std::optional<ms> max_age = {}) const;
  stale<std::vector<lock_info>> stale_list(std::optional<ms> max_age, std::error_code&) const;

  /// Registers a callback that runs when a lock held on this node is lost, or when a thread exits while holding a lock.
  subscription on_event(std::function<void(const lock_event&)>, executor = {});

  // ---- Asynchronous forms of the functions above (see coterie/async.hpp)
  async_call<void> async_break_lock(std::string_view name, std::uint64_t fence);
  async_call<std::vector<lock_info>> async_list() const;
  async_call<stale<std::vector<lock_info>>> async_stale_list(std::optional<ms> max_age) const;
  /// Starts async_break_lock() with an Asio completion token, such as asio::use_awaitable. Include coterie/asio.hpp to
  /// use any overload that takes a token.
  auto async_break_lock(std::string_view name, std::uint64_t fence, auto token) {
    return async_break_lock(name, fence)(std::move(token));
  }
  auto async_list(auto token) const { return async_list()(std::move(token)); }
  auto async_stale_list(std::optional<any_duration> max_age, auto token) const {
    return async_stale_list(max_age)(std::move(token));
  }

  // ---- Overloads that round other durations (see coterie/chrono.hpp)
  stale<std::vector<lock_info>> stale_list(detail::inexact_duration max_age) const {
    return stale_list(max_age.rounded);
  }
  stale<std::vector<lock_info>> stale_list(detail::inexact_duration max_age, std::error_code & ec) const {
    return stale_list(max_age.rounded, ec);
  }
  async_call<stale<std::vector<lock_info>>> async_stale_list(detail::inexact_duration max_age) const {
    return async_stale_list(max_age.rounded);
  }

 private:
  friend struct detail::maker;
  explicit lock_service(std::shared_ptr<detail::lock_core>) noexcept;
  std::shared_ptr<detail::lock_core> core_;
};

}  // namespace coterie
