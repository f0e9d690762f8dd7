// Starts the library's threads, and sets their signal masks. A thread blocks all asynchronous signals, except while it
// runs the application's code. This file must not depend on what the threads do.
#pragma once

#include <csignal>
#include <thread>
#include <utility>

#include <pthread.h>

namespace coterie::runtime {

/// A set of signals to block. It never contains a synchronous signal, because Linux kills a process that causes a
/// blocked one, without calling its handler. Crash reporters, Go and the JVM depend on those handlers.
class signal_mask {
 public:
  /// Returns the asynchronous signals that the calling thread blocks.
  static signal_mask of_this_thread() noexcept {
    sigset_t set{};
    ::pthread_sigmask(SIG_SETMASK, nullptr, &set);
    return signal_mask(set);
  }
  /// Returns all asynchronous signals.
  static signal_mask all() noexcept {
    sigset_t set{};
    ::sigfillset(&set);
    return signal_mask(set);
  }
  signal_mask with(int signal) const noexcept {
    auto set = set_;
    ::sigaddset(&set, signal);
    return signal_mask(set);
  }
  const sigset_t& native() const noexcept { return set_; }

 private:
  explicit signal_mask(const sigset_t& set) noexcept : set_(set) {
    for (const int synchronous : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS}) ::sigdelset(&set_, synchronous);
  }
  sigset_t set_;
};

/// Replaces the calling thread's signal mask for the lifetime of this object.
class signal_mask_scope {
 public:
  explicit signal_mask_scope(const signal_mask& mask) noexcept {
    ::pthread_sigmask(SIG_SETMASK, &mask.native(), &before_);
  }
  ~signal_mask_scope() { ::pthread_sigmask(SIG_SETMASK, &before_, nullptr); }
  signal_mask_scope(const signal_mask_scope&) = delete;

 private:
  sigset_t before_;
};

/// Blocks all asynchronous signals for the lifetime of this object. Threads that start meanwhile inherit that mask,
/// including those of other libraries.
class signals_blocked {
 private:
  const signal_mask_scope scope_{signal_mask::all()};
};

/// `name` has at most 15 characters. Throws std::system_error when there are no more threads.
template <class F>
std::thread start_thread(const char* name, F body) {
  const signals_blocked deaf;
  std::thread t(std::move(body));
  ::pthread_setname_np(t.native_handle(), name);
  return t;
}

}  // namespace coterie::runtime
