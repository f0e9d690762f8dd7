// Tracks the threads that are using an application's callbacks, so that another thread can wait for them. It must not
// depend on what the callbacks do.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <thread>
#include <vector>

#include "threads/host_process.hpp"

namespace coterie::runtime {

/// Thread-safe. In a forked child, which has none of the parent's threads, it tracks nothing and never blocks.
class callback_gate {
 public:
  /// Marks the calling thread as a user for the lifetime of this object, unless the gate is closed. Passes may nest.
  class pass {
   public:
    explicit pass(callback_gate&);
    ~pass();
    pass(const pass&) = delete;
    pass& operator=(const pass&) = delete;
    /// Returns false if the gate was closed. The callbacks must not be used then.
    explicit operator bool() const noexcept { return is_admitted_; }

   private:
    callback_gate& gate_;
    std::uint64_t number_ = 0;  // It is 0 if the gate does not track this pass.
    bool is_admitted_ = false;
  };

  /// Refuses all later passes, and blocks until those of other threads have ended.
  void close() noexcept;
  bool is_closed() const noexcept { return is_closed_.load(std::memory_order_acquire); }
  /// Returns true if the calling thread holds a pass.
  bool is_inside() const noexcept;
  /// Blocks until the passes that other threads hold now have ended. Returns false if `deadline` comes first.
  bool wait_for_others(std::chrono::steady_clock::time_point deadline);

 private:
  struct user {
    std::uint64_t number;
    std::thread::id thread;
  };
  bool has_other_users(std::uint64_t up_to) const noexcept;

  const birthplace born_;
  mutable std::mutex mutex_;
  std::condition_variable left_;
  std::vector<user> users_;
  std::uint64_t last_number_ = 0;
  std::atomic<bool> is_closed_ = false;
};

}  // namespace coterie::runtime
