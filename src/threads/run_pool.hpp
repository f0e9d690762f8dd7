// Threads for what may take long: as many as there is work for, up to a limit; what is over it waits. Knows nothing of
// that work.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

#include "threads/threads.hpp"

namespace coterie::runtime {

/// Thread-safe.
class run_pool {
 public:
  /// The functions run with `signals` blocked.
  explicit run_pool(const signal_mask& signals, std::size_t max_threads = 16)
      : state_(std::make_shared<state>(signals, max_threads)) {}
  /// stop(0).
  ~run_pool() { stop(std::chrono::milliseconds(0)); }

  /// From now on at most so many.
  void limit(std::size_t max_threads);
  /// Makes each thread but one end when it has had no work for this long. Call it before the first post().
  void end_idle_threads(std::chrono::milliseconds after) { state_->idle_timeout = after; }
  /// Runs f soon; it must not throw. Dropped after stop().
  void post(std::function<void()> f);
  /// The same, unless it would have to wait for a thread: then false.
  bool try_post(std::function<void()> f);
  /// Until nothing waits or runs. False: something still did at `until`.
  bool wait_idle(std::chrono::steady_clock::time_point until);
  /// Drops what waits, and waits at most so long for what runs. False: some went on and were left to themselves; they
  /// keep what they need of the pool alive.
  bool stop(std::chrono::milliseconds patience) noexcept;

 private:
  struct state {
    state(const signal_mask& mask, std::size_t n) : signals(mask), max_threads(n) {}
    const signal_mask signals;
    std::size_t max_threads;
    std::mutex mutex;
    std::condition_variable wake, ended;
    std::deque<std::function<void()>> queue;
    std::vector<std::thread> threads;
    std::optional<std::chrono::milliseconds> idle_timeout;
    std::thread retired;  // The last thread that ended for lack of work. The next such thread, or stop(), joins it.
    std::size_t idle = 0, alive = 0;
    std::size_t open = 0;  // posted, and not ended
    bool stopping = false;
  };
  bool post(std::function<void()>, bool may_queue);
  void add_thread();  // under the mutex
  static void work(const std::shared_ptr<state>&);
  static void retire(state&, std::unique_lock<std::mutex>&);
  std::shared_ptr<state> state_;
};

}  // namespace coterie::runtime
