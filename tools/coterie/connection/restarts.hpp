// Commands that run until a signal go on when their node restarts. Knows connections, not what is asked on them.
#pragma once

#include <functional>
#include <string_view>

#include "commands.hpp"
#include "connection/client.hpp"
#include "shell/process.hpp"

namespace coterie::command {

struct restart_options {
  std::string_view missed{};              ///< what people are told when the node is back
  const signal_queue* signals = nullptr;  ///< for a command that has blocked them
  /// Goes on as well when a node that lives on has hung up, as on who reads too slowly: for work that misses nothing.
  bool after_hang_up = false;
};

/// Calls `work` with a connection, and with a new one after each restart of the node, until it returns an exit status.
/// Errors of the first connection end the command. A node that has restarted may need time to find a majority.
int through_restarts(const common&, const restart_options&, const std::function<int(client&)>& work);

/// Whether an error is one that goes when the node has caught up, or a majority is back.
bool will_pass(const command_error&);
/// The signal that ended the pause, or zero.
int pause_for(ms, const signal_queue* = nullptr);

}  // namespace coterie::command
