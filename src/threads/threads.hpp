// Threads as this library starts them: named, and deaf to signals, which belong to the host's own threads. Where they
// run code of the host they take them as these do.
#pragma once

#include <chrono>
#include <csignal>
#include <thread>
#include <utility>

#include <pthread.h>

namespace coterie::runtime {

/// While it lives, threads that are started here are deaf, those of libraries too. Not to what a thread does to itself:
/// the host's handler for crashes is called.
class signals_blocked {
 public:
  signals_blocked() noexcept {
    sigset_t all;
    ::sigfillset(&all);
    for (const int own : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS}) ::sigdelset(&all, own);
    ::pthread_sigmask(SIG_SETMASK, &all, &before_);
  }
  ~signals_blocked() { ::pthread_sigmask(SIG_SETMASK, &before_, nullptr); }
  signals_blocked(const signals_blocked&) = delete;

 private:
  sigset_t before_;
};

/// While it lives, this thread runs code of the host. Programs that this starts inherit which signals are blocked, and
/// so they get what the process's first thread blocks. That one is also the first to be given what is sent to the
/// process, so none comes here.
class signals_of_host {
 public:
  signals_of_host() noexcept;
  ~signals_of_host() { ::pthread_sigmask(SIG_SETMASK, &before_, nullptr); }
  signals_of_host(const signals_of_host&) = delete;
  /// Returns true once the mask that this object has set is 50 ms old, counted from when it was read.
  bool is_stale() const noexcept { return std::chrono::steady_clock::now() >= stale_at_; }

 private:
  sigset_t before_;
  std::chrono::steady_clock::time_point stale_at_;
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
