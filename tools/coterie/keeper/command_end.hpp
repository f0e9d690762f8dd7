// Describes how a command has ended, for its owner and for the user.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "shell/errors.hpp"

namespace coterie::command {

struct command_end {
  int wait_status = 0;
  bool was_ctrl_c = false;  ///< Ctrl-C has killed the command, and has not reached the caller.
  /// This signal to stop was sent to all processes of the service, as systemd does, or else it is 0. The command may
  /// have exited because of it, even if its owner has not received the signal yet.
  int service_signal = 0;
  bool keeper_was_killed = false;
  std::optional<command_error> start_error{};  ///< The command's program has never run.
  std::string leftovers{};                     ///< These processes outlived the first one, and were killed.

  /// Returns the command's exit status, or 128 plus the signal that killed it.
  int exit_status() const noexcept;
  /// Returns the name of the signal that killed the command, if one did.
  std::optional<std::string> fatal_signal() const;
  /// Returns the message to record for a failed command, given the last line that it printed.
  std::string failure_message(const std::string& last_line) const;
  /// Returns a sentence that names the leftovers, if there were any.
  std::optional<std::string> leftover_notice() const;
};

/// Removes the leftover notice from the last line of a command's output. A nested `lock exec` prints it after its own
/// command's last line, which is the one to record.
std::string_view without_leftover_notice(std::string_view output);

}  // namespace coterie::command
