// The superseded members of lock_service. coterie/locks.hpp includes this file in the class body.

  /// The callback of async_acquire(). It receives either an error or a lock_lease that owns the acquired lock.
  using on_acquired COTERIE_DEPRECATED("use cluster_mutex::async_lock()") =
      std::function<void(std::error_code, lock_lease)>;
  /// Requests the named lock without blocking, and calls the callback once with the result, on the node's callback
  /// executor. If the lock is still taken after `wait`, the callback receives errc::held. If `wait` is omitted, the
  /// request waits indefinitely. Other errors are the same as for cluster_mutex::lock(). If the node's callback thread
  /// has stopped, the callback runs on the calling thread and receives errc::closed.
  COTERIE_DEPRECATED("use cluster_mutex::async_lock() or async_try_lock()")
  void async_acquire(std::string_view name, lock_options, on_acquired, std::optional<ms> wait = {});
  /// Requests a shared (reader) lock or a semaphore permit without blocking. If `permits` is 0, `name` is a lock;
  /// otherwise it is a semaphore with that total number of permits. The callback is called once, with a lock_lease or
  /// an error. `wait` limits the waiting time, which is unlimited by default. See async_acquire() for errors.
  COTERIE_DEPRECATED("use cluster_mutex::async_lock_shared() or cluster_semaphore::async_acquire()")
  void async_acquire_shared(std::string_view name, lock_options, on_acquired, std::optional<ms> wait = {},
                            std::uint32_t permits = 0);
