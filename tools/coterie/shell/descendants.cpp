#include "shell/descendants.hpp"

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>
#include <system_error>
#include <vector>

#include <unistd.h>

#include <fmt/format.h>

namespace coterie::command {

namespace {

std::vector<pid_t> processes_in(pid_t session) {
  std::vector<pid_t> found;
  std::error_code ec;
  for (std::filesystem::directory_iterator it("/proc", ec), end; !ec && it != end; it.increment(ec))
    if (const pid_t pid = std::atoi(it->path().filename().c_str()); pid > 0 && ::getsid(pid) == session)
      found.push_back(pid);
  return found;
}

/// Returns the group of a process that descends from the command but is in a group of its own, and otherwise 0.
pid_t separate_group_of(pid_t pid, pid_t command, const process_scope& scope) {
  const pid_t group = ::getpgid(pid);
  if (group <= 1 || group == command || scope.excluded.contains(group)) return 0;
  const auto mark = fmt::format("{}={}", group_variable, command);
  std::ifstream environment(fmt::format("/proc/{}/environ", pid));
  for (std::string variable; std::getline(environment, variable, '\0');)
    if (variable == mark) return group;
  return 0;
}

bool has_exited(pid_t pid) {
  std::string stat;  // "PID (NAME) STATE ..."
  std::getline(std::ifstream(fmt::format("/proc/{}/stat", pid)), stat, '\0');
  const auto name_end = stat.rfind(") ");
  return name_end == stat.npos || stat[name_end + 2] == 'Z';
}

}  // namespace

// Each group is signalled before the next search, so a killed process cannot create another group unnoticed.
void signal_command(pid_t group, int signal, process_scope scope) {
  ::kill(-group, signal);
  for (bool searches = true; searches;) {
    searches = false;
    for (const pid_t pid : processes_in(scope.session))
      if (const pid_t separate = separate_group_of(pid, group, scope)) {
        ::kill(-separate, signal);
        scope.excluded.insert(separate);
        searches = signal == SIGKILL;  // After another signal, the command could create groups for ever.
      }
  }
}

// kill() with signal 0 cannot answer this, because it also finds zombies.
bool is_command_running(pid_t group, const process_scope& scope) {
  return std::ranges::any_of(processes_in(scope.session), [&](pid_t pid) {
    return (::getpgid(pid) == group || separate_group_of(pid, group, scope) != 0) && !has_exited(pid);
  });
}

}  // namespace coterie::command
