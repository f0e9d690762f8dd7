// Finds and signals all processes of a command, including those that have left its process group, as `timeout` does.
// It knows only /proc and signals.
#pragma once

#include <set>
#include <string_view>

#include <sys/types.h>

namespace coterie::command {

/// Each command has the id of its process group in this environment variable, which its descendants inherit.
inline constexpr std::string_view group_variable = "COTERIE_PROCESS_GROUP";

/// Describes where to look for a command's processes.
struct process_scope {
  pid_t session;             ///< A descendant that starts another session is a daemon, and no longer counts.
  std::set<pid_t> excluded;  ///< These process groups belong to this program, or to one of its commands.
};

/// Sends the signal once to the command's process group, and once to each group that its descendants have created.
void signal_command(pid_t group, int signal, process_scope);

/// Returns whether any process of the command has not exited yet.
bool is_command_running(pid_t group, const process_scope&);

}  // namespace coterie::command
