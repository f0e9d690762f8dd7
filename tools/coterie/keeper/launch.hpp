// Creates the process of a keeper, which then starts its command. Nothing here waits for the command's program or
// directory, whose file system may hang.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include <sys/resource.h>

#include "keeper/keeper.hpp"
#include "shell/process.hpp"

namespace coterie::command {

struct launch_plan {
  struct identity {
    uid_t user;
    gid_t group;
  };
  /// A spawned keeper receives this part as raw bytes.
  struct fixed_part {
    keeper_options keeper{};
    int input = -1, output = -1, error = -1, terminal = -1;
    std::optional<identity> run_as{};
    std::optional<rlimit> descriptor_limit{};
  };

  fixed_part fixed{};
  std::vector<gid_t> groups{};
  std::vector<std::string> arguments{}, environment{};
  std::string directory{};
};

/// Starts a keeper as a copy of this process, returns its id, and connects `socket` to it. The first message there is
/// the command's process id, or a negated errno. Throws command_error if a limit is reached.
pid_t fork_keeper(const launch_plan&, descriptor& socket);

/// Does the same by loading this program again, at a cost that does not depend on the size of this process. If it
/// returns nothing, no command has started, but a child may remain for reap_children(). The plan must name all three
/// standard streams, and no terminal.
std::optional<pid_t> spawn_keeper(const launch_plan&, descriptor& socket);

/// Does not return if spawn_keeper() has started this process.
void run_if_keeper(const std::vector<std::string>& arguments);

}  // namespace coterie::command
