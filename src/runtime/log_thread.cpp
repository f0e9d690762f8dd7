#include "runtime/log_thread.hpp"

#include <csignal>
#include <utility>

#include <fmt/format.h>

#include "threads/callbacks.hpp"

namespace coterie::runtime {

// The library decides when to log, so a log collector that has exited must not kill the application with SIGPIPE.
log_thread::log_thread(const signal_mask& signals, sink f, const void* node, std::size_t max_bytes)
    : signals_(signals.with(SIGPIPE)), sink_(std::move(f)), node_(node), max_bytes_(max_bytes) {
  thread_ = start_thread("coterie-log", [this] { run(); });
}

void log_thread::say(log_line line) {
  {
    const std::scoped_lock lock(mutex_);
    if (!over_) {
      if (left_out_ > 0 || (bytes_ + line.text.size() > max_bytes_ && !due_.empty())) {
        ++left_out_;
        return;
      }
      bytes_ += line.text.size();
      due_.push_back(std::move(line));
      wake_.notify_one();
      return;
    }
  }
  call(line);
}

void log_thread::run() {
  std::unique_lock lock(mutex_);
  for (;;) {
    wake_.wait(lock, [this] { return over_ || !due_.empty(); });
    if (due_.empty()) return;
    auto all = std::exchange(due_, {});
    lock.unlock();
    {
      const signal_mask_scope mask(signals_);
      for (const auto& line : all) call(line);
    }
    lock.lock();
    bytes_ = 0;
    for (const auto& line : due_) bytes_ += line.text.size();
    if (left_out_ == 0) continue;
    const auto n = std::exchange(left_out_, 0);
    due_.push_back({log_level::warn, fmt::format("the log output was not read fast enough: {} line{} dropped here", n,
                                                 n == 1 ? "" : "s")});
  }
}

void log_thread::call(const log_line& line) {
  const std::scoped_lock lock(calls_);
  const callback_scope scope(node_);
  guarded({}, "", [&] { sink_(line); });  // nobody is left to be told what it throws
}

void log_thread::stop() {
  if (!thread_.joinable()) return;
  {
    const std::scoped_lock lock(mutex_);
    over_ = true;
  }
  wake_.notify_one();
  thread_.join();
}

}  // namespace coterie::runtime
