// A keeper is the parent of one command, and inherits the command's orphans. This file has its system calls, and
// keeper/rules.hpp has its decisions.
#pragma once

#include <string>
#include <vector>

#include <sys/types.h>

namespace coterie::command {

/// Identifies the `coterie` process that the user has started.
struct caller_info {
  pid_t pid = 0, group = 0;
};

struct command_end {
  int wait_status = 0;
  bool was_ctrl_c = false;  ///< Ctrl-C has killed the command, and has not reached the caller.
  bool keeper_was_killed = false;
  /// Returns the command's exit status, or 128 plus the signal that killed it.
  int exit_status() const noexcept;
};

struct keeper_options {
  pid_t command = 0;
  caller_info caller{};
  bool shares_terminal = false;  ///< The keeper's standard output is the controlling terminal.
  bool input_is_terminal = false;
  bool releases_memory = false;  ///< See spawn_options.
};

/// Runs until the command has ended. All signals must be blocked, and standard input must be a socket to the keeper's
/// owner. Each byte from there is a request, and its end means SIGKILL. The keeper answers once, with a `command_end`.
[[noreturn]] void keep_command(const keeper_options&) noexcept;

/// A keeper releases its copy of its owner's memory by executing this program again. In that case, this function does
/// not return.
void resume_if_keeper(const std::vector<std::string>& arguments);

}  // namespace coterie::command
