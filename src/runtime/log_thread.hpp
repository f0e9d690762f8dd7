// The host's log, called on a thread of its own: whoever has something to say goes on, however long the host takes.
// Knows lines, not what they say.
#pragma once

#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <mutex>
#include <thread>

#include "base/log.hpp"
#include "threads/threads.hpp"

namespace coterie::runtime {

class log_thread {
 public:
  using sink = std::function<void(const log_line&)>;
  /// `node`: whose callback it is (callback_scope). `max_bytes`: of lines that wait; more are left out, and counted.
  /// The thread calls the sink with `signals` blocked.
  log_thread(const signal_mask& signals, sink, const void* node, std::size_t max_bytes = 1u << 20);
  ~log_thread() { stop(); }
  log_thread(const log_thread&) = delete;
  /// Never waits.
  void say(log_line);
  /// Waits until all is said. Later lines are said by their own threads. Not from the sink. Any number of times.
  void stop();

 private:
  void run();
  void call(const log_line&);

  const signal_mask signals_;
  const sink sink_;
  const void* const node_;
  const std::size_t max_bytes_;
  std::mutex calls_;  // one at a time
  std::mutex mutex_;
  std::condition_variable wake_;
  std::deque<log_line> due_;
  std::size_t bytes_ = 0;       // bytes in due_
  std::uint64_t left_out_ = 0;  // behind them
  bool over_ = false;
  std::thread thread_;
};

}  // namespace coterie::runtime
