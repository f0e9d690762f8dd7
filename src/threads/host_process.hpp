// What becomes of nodes when the host's process forks or exits. Knows no node.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>

namespace coterie::runtime {

/// The process that something was made in. A child that was forked off has a copy of it, and none of its threads.
class birthplace {
 public:
  static inline std::atomic<unsigned> forks{0};  ///< from the process that the library was loaded in to this one
  birthplace() noexcept;
  bool here() const noexcept { return forks_ == forks.load(std::memory_order_relaxed); }

 private:
  unsigned forks_;
};

/// While it lives, `end` is called when the process exits, before the objects go that RocksDB keeps for as long as the
/// process lives: a node in a global would be ended behind them. To be made when a database has been opened.
class exit_call {
 public:
  explicit exit_call(std::function<void()> end);
  ~exit_call();
  exit_call(const exit_call&) = delete;
  /// Makes all calls now. Each may therefore run more than once, and on several exiting threads at a time.
  static void run_all();

 private:
  birthplace born_;
  std::uint64_t id_ = 0;
};

}  // namespace coterie::runtime
