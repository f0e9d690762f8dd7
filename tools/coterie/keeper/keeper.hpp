// A keeper is the parent of one command, and inherits the command's orphans. This file has its system calls, and
// keeper/rules.hpp has its decisions.
#pragma once

#include <array>

#include <sys/types.h>

namespace coterie::command {

/// Identifies the `coterie` process that the user has started.
struct caller_info {
  pid_t pid = 0, group = 0;
};

struct start_failure {
  enum class step : int { none, user, directory, program };
  step at = step::none;
  int error = 0;
};

/// This is a keeper's last message, from which its owner makes a `command_end`.
struct keeper_report {
  int wait_status = 0;
  bool was_ctrl_c = false;
  int service_signal = 0;
  start_failure start{};
  std::array<char, 256> leftovers{};  ///< A zero byte ends the text.
};

struct keeper_options {
  pid_t owner = 0, command = 0;
  caller_info caller{};
  bool shares_terminal = false;
  bool input_is_terminal = false;
};

/// Runs until the command has ended. All signals must be blocked, and the process must have these descriptors:
///
/// - 0 is a socket to the owner. Each byte from there is a request. Its end means SIGKILL, as does the owner's death.
/// - 1 is a nonblocking pipe, which ends when the command's program is loaded, or delivers a `start_failure`.
/// - 2 is the controlling terminal, if the command shares it.
[[noreturn]] void keep_command(const keeper_options&) noexcept;

}  // namespace coterie::command
