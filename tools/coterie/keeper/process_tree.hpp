// Finds the processes of a command in /proc. A keeper is a fork of a program with threads, so this code avoids streams,
// whose locale has a lock.
#pragma once

#include <string_view>
#include <vector>

#include "keeper/rules.hpp"

namespace coterie::command {

/// Each command has the id of its process group in this environment variable, which its descendants inherit.
inline constexpr std::string_view group_variable = "COTERIE_PROCESS_GROUP";

/// Returns the descendants of this process, with each parent before its children.
std::vector<process_info> own_descendants();

/// Kills a command whose keeper is gone: its group, the groups of this session that have its `group_variable`, and
/// those of their descendants.
void kill_without_keeper(pid_t command);

}  // namespace coterie::command
