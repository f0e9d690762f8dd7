// A shell can suspend `lock exec`, but its lease must still be enforced. The process that the caller has started is
// therefore only a front, which passes signals to a child outside the caller's process group.
#pragma once

#include <functional>

#include "keeper/command_end.hpp"
#include "keeper/keeper.hpp"
#include "shell/process.hpp"

namespace coterie::command {

/// Runs `work` in a child that dies with this process, and returns the exit status. The child's queue delivers SIGCHLD
/// and the front's signals. If Ctrl-C has ended the work, this process dies of SIGINT, so that a calling script stops.
int run_behind_front(const std::function<command_end(const caller_info&, signal_queue&)>& work);

}  // namespace coterie::command
