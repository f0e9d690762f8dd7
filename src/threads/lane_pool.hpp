// Runs the tasks of several owners, called lanes, so that one lane's hung tasks cannot stop the other lanes. It must
// not depend on what the tasks do.
#pragma once

#include <chrono>
#include <cstddef>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>

#include "threads/run_pool.hpp"

namespace coterie::runtime {

/// Each lane may always run one task. Its further tasks need one of the shared slots, for which the lanes take turns.
/// The class is thread-safe, and a shared_ptr must own it.
class lane_pool : public std::enable_shared_from_this<lane_pool> {
 public:
  /// The tasks run with `signals` blocked. All threads but one end when they have had no task for `idle_timeout`.
  lane_pool(const signal_mask& signals, std::size_t shared_slots, std::chrono::milliseconds idle_timeout);

  /// Runs `task`, which must not throw, as soon as its lane has a slot for it. Any address can identify a lane.
  /// After stop(), it drops the task. It throws std::system_error if the pool has no thread and cannot start one.
  void post(const void* lane_id, std::function<void()> task);
  /// Drops the waiting tasks, and waits up to `timeout` in total for the running ones. Returns false if some remain.
  bool stop(std::chrono::milliseconds timeout) noexcept;

 private:
  struct lane {
    std::deque<std::function<void()>> waiting;
    std::size_t running = 0;
  };
  using lanes = std::map<const void*, lane>;

  bool has_slot_for(const lane&) const;
  void start(lanes::iterator, std::function<void()> task);
  void free_slot(lanes::iterator);
  lanes::iterator next_after(const void* lane_id);
  void finish(lanes::iterator);

  std::mutex mutex_;
  lanes lanes_;  // Each of them has a running or a waiting task.
  std::size_t free_slots_;
  bool is_stopped_ = false;
  run_pool threads_;
};

}  // namespace coterie::runtime
