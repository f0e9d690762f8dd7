// A thread that handles queued tasks one at a time, in the order in which they were submitted.
#pragma once

#include <condition_variable>
#include <cstddef>
#include <deque>
#include <functional>
#include <mutex>
#include <thread>
#include <utility>

#include "threads/threads.hpp"

namespace coterie::runtime {

/// A task is pending until it has been handled and destroyed. The caller limits how many tasks are pending.
template <class Task>
class worker_thread {
 public:
  /// `handle` must not throw. Throws std::system_error if the thread cannot be started.
  worker_thread(const char* name, std::function<void(Task&)> handle)
      : handle_(std::move(handle)), thread_(start_thread(name, [this] { run(); })) {}

  /// Finishes the current task and drops the rest.
  ~worker_thread() {
    {
      const std::scoped_lock lock(mutex_);
      stop_ = true;
    }
    submitted_.notify_one();
    thread_.join();
  }

  /// Never blocks. `size` counts towards wait_until_below() while the task is pending.
  void submit(Task task, std::size_t size = 0) {
    {
      const std::scoped_lock lock(mutex_);
      pending_.emplace_back(std::move(task), size);
      pending_size_ += size;
    }
    submitted_.notify_one();
  }

  bool is_idle() const {
    const std::scoped_lock lock(mutex_);
    return pending_.empty();
  }

  /// Blocks until no task is pending.
  void drain() {
    std::unique_lock lock(mutex_);
    finished_.wait(lock, [this] { return pending_.empty(); });
  }

  /// Blocks until the total size of the pending tasks is less than `size`.
  void wait_until_below(std::size_t size) {
    std::unique_lock lock(mutex_);
    finished_.wait(lock, [&] { return pending_size_ < size; });
  }

 private:
  void run() {
    std::unique_lock lock(mutex_);
    for (;;) {
      submitted_.wait(lock, [this] { return stop_ || !pending_.empty(); });
      if (stop_) return;
      auto& [task, size] = pending_.front();  // appending to a deque does not move its elements
      lock.unlock();
      handle_(task);
      lock.lock();
      pending_size_ -= size;
      pending_.pop_front();
      finished_.notify_all();
    }
  }

  const std::function<void(Task&)> handle_;
  mutable std::mutex mutex_;
  std::condition_variable submitted_, finished_;
  std::deque<std::pair<Task, std::size_t>> pending_;
  std::size_t pending_size_ = 0;
  bool stop_ = false;
  std::thread thread_;  // declared last, because it uses the other members
};

}  // namespace coterie::runtime
