// Lets long values go to the log no quicker than this node's disk can merge them with what it has. Else the disk would
// hold up all writes, and with them the renewals of sessions. Knows sizes, and nothing of values.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>

#include "kernel/context.hpp"

namespace coterie::engine {

class kv_pace {
 public:
  explicit kv_pace(context& c) : ctx_(c) {}

  void on_pace(const disk_pace& p) { bytes_a_second_ = p.bytes_a_second; }
  bool holds_back(std::size_t bytes) const;
  /// `go` gets the time that is left when it is the call's turn. A call that would have none is refused.
  void hold_back(call_id, std::size_t bytes, duration timeout, std::function<void(duration left)> go);
  void tick();
  instant next_wake() const { return waiting_.empty() ? never : bytes_a_second_ == 0 ? ctx_.now.steady : next_; }
  bool cancel(call_id);

 private:
  struct waiter {
    call_id call;
    std::size_t bytes = 0;
    instant deadline;
    std::function<void(duration)> go;
  };
  duration time_for(std::size_t bytes) const;

  context& ctx_;
  std::size_t bytes_a_second_ = 0;  // 0 = any
  std::deque<waiter> waiting_;
  std::size_t waiting_bytes_ = 0;
  instant next_ = instant::min();  // when the first may go
};

}  // namespace coterie::engine
