// Lets a command report its progress before a signal ends it.
#pragma once

#include <csignal>
#include <optional>

#include "shell/errors.hpp"
#include "shell/process.hpp"

namespace coterie::command {

/// Keeps SIGINT, SIGTERM, SIGHUP and SIGQUIT pending for its lifetime, unless the process ignores them. All other
/// threads must block them.
class deferred_signals {
 public:
  deferred_signals();
  /// A pending signal now ends the process.
  ~deferred_signals();
  deferred_signals(const deferred_signals&) = delete;

  /// Returns a descriptor that is readable while a signal is pending. Do not read from it.
  int fd() const { return pending_.fd; }
  /// Returns an error that names the pending signal, if there is one.
  std::optional<command_error> interruption() const;
  /// Throws that error, if there is one.
  void check() const;
  /// Prints the error. The process then dies of the pending signal, which stops a calling script too, or else exits
  /// with the error's status.
  [[noreturn]] void exit_with(const command_error&) const;

 private:
  sigset_t deferred_{}, before_{};
  descriptor pending_;
};

}  // namespace coterie::command
