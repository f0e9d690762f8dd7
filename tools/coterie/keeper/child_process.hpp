// Starts a command under a keeper, which kills it when this process ends in any way. It knows nothing of locks, jobs or
// nodes.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "keeper/command_end.hpp"
#include "keeper/keeper.hpp"
#include "shell/account.hpp"
#include "shell/process.hpp"

namespace coterie::command {

struct spawn_options {
  std::vector<std::string> command;
  std::vector<std::pair<std::string, std::string>> environment{};  ///< These are added to the inherited variables.
  int input = -1, output = -1, error = -1;                         ///< With -1, the command inherits the descriptor.
  std::optional<account> user{};  ///< Another user inherits only PATH, TZ and the locale.
  std::string directory{};
  std::vector<std::string> not_inherited{};  ///< Variables of this process that the command does not receive.
  std::optional<caller_info> shares_terminal_with{};
  /// Set this in a node, whose memory can make a fork expensive. See spawn_keeper().
  bool avoids_fork = false;
};

/// This process gets SIGCHLD when the command has ended, together with all of its processes.
class child_process {
 public:
  /// Throws command_error if no process can be created. It does not wait for the rest of the start, which can hang, so
  /// a later failure is the `start_error` of the command's end.
  explicit child_process(const spawn_options&);
  /// Kills the command and waits for it, unless it has ended.
  ~child_process();
  child_process(const child_process&) = delete;

  /// Returns the id of the command's first process, which is also that of its process group.
  pid_t pid() const { return command_; }
  /// Passes a signal to the keeper. SIGKILL reaches all processes of the command.
  void signal(int) const;
  /// From now on, the command has ended as soon as all of its remaining processes belong to other users.
  void abandon_other_users() const;
  std::optional<command_end> try_wait();
  command_end wait();

 private:
  void collect(int wait_options);

  const spawn_options options_;
  pid_t keeper_ = -1, command_ = -1;
  const caller_info caller_;
  descriptor terminal_, socket_;
  std::optional<command_end> end_;
};

}  // namespace coterie::command
