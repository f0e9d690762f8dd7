// The runner that executes one line of a crontab. It holds all of the line's code, so that the job carries none. It
// must not depend on a node or on this machine.
#pragma once

#include <string>
#include <string_view>

#include "commands/crontab.hpp"

namespace coterie::command {

/// Returns PREFIX[-USER]-PROGRAM-DIGEST. The digest covers the user, the command, its input and its variables, so two
/// lines share a runner only if they execute the same. Configuration files have these names, so they must not change.
std::string runner_name(std::string_view prefix, const crontab_job&);

/// Returns true if two runners' names have the same digest.
bool is_same_command(std::string_view runner, std::string_view other);

/// Returns the runner's table for a configuration file. The name must be UTF-8.
std::string runner_toml(std::string_view name, const crontab_job&);

}  // namespace coterie::command
