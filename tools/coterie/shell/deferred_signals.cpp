#include "shell/deferred_signals.hpp"

#include <array>
#include <cstdlib>

#include <pthread.h>
#include <sys/signalfd.h>

#include <fmt/format.h>

#include "shell/output.hpp"

namespace coterie::command {

namespace {
constexpr std::array deferrable_signals{SIGINT, SIGTERM, SIGHUP, SIGQUIT};
}  // namespace

deferred_signals::deferred_signals() {
  ::sigemptyset(&deferred_);
  for (const int s : deferrable_signals)
    if (struct sigaction action{}; ::sigaction(s, nullptr, &action) == 0 && action.sa_handler != SIG_IGN)
      ::sigaddset(&deferred_, s);
  pending_.fd = ::signalfd(-1, &deferred_, SFD_CLOEXEC);
  if (pending_.fd < 0) raise_resource_error("cannot create a signal descriptor");
  ::pthread_sigmask(SIG_BLOCK, &deferred_, &before_);
}

deferred_signals::~deferred_signals() { ::pthread_sigmask(SIG_SETMASK, &before_, nullptr); }

std::optional<command_error> deferred_signals::interruption() const {
  sigset_t pending;
  ::sigpending(&pending);
  for (const int s : deferrable_signals)
    if (::sigismember(&deferred_, s) == 1 && ::sigismember(&pending, s) == 1)
      return command_error(128 + s, fmt::format("interrupted by signal {}", s));
  return std::nullopt;
}

void deferred_signals::check() const {
  if (const auto e = interruption()) throw *e;
}

void deferred_signals::exit_with(const command_error& e) const {
  const auto signalled = interruption();
  const int status = signalled.value_or(e).exit_status();
  complain(command_error(status, e.what(), e.code()));
  if (signalled) ::pthread_sigmask(SIG_UNBLOCK, &deferred_, nullptr);
  std::_Exit(status);  // Process 1 does not die of a signal.
}

}  // namespace coterie::command
