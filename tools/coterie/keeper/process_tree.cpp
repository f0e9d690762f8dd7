#include "keeper/process_tree.hpp"

#include <array>
#include <csignal>
#include <cstdlib>
#include <map>
#include <utility>

#include <dirent.h>
#include <fcntl.h>
#include <unistd.h>

#include <fmt/format.h>

namespace coterie::command {

namespace {

/// Returns an empty text if the process is gone or hidden.
std::string read_proc(pid_t pid, std::string_view file) {
  std::string text;
  const int fd = ::open(fmt::format("/proc/{}/{}", pid, file).c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return text;
  std::array<char, 4096> buffer{};
  for (ssize_t n = 0; (n = ::read(fd, buffer.data(), buffer.size())) > 0;)
    text.append(buffer.data(), static_cast<std::size_t>(n));
  ::close(fd);
  return text;
}

std::vector<pid_t> ids_in_directory(const std::string& path) {
  std::vector<pid_t> ids;
  DIR* directory = ::opendir(path.c_str());
  if (directory == nullptr) return ids;
  while (const dirent* entry = ::readdir(directory))
    if (const pid_t id = std::atoi(entry->d_name); id > 0) ids.push_back(id);
  ::closedir(directory);
  return ids;
}

std::vector<pid_t> threads_of(pid_t pid) { return ids_in_directory(fmt::format("/proc/{}/task", pid)); }

std::vector<pid_t> children_of(pid_t pid) {
  std::vector<pid_t> children;
  for (const pid_t thread : threads_of(pid)) {
    auto list = read_proc(pid, fmt::format("task/{}/children", thread));
    char* next = list.data();
    while (const auto child = std::strtol(next, &next, 10)) children.push_back(static_cast<pid_t>(child));
  }
  return children;
}

/// /proc can be missing, or show the process ids of another namespace.
bool proc_is_usable() {
  std::array<char, 16> self{};
  return ::readlink("/proc/self", self.data(), self.size() - 1) > 0 && std::atoi(self.data()) == ::getpid();
}

/// `fields` is the part of /proc/PID/stat after the state. A fatal signal shows as a pending SIGKILL, and later in the
/// flags. Recent kernels also set the exit code at once, which covers the moment between the two.
bool shows_death(char* fields) {
  constexpr std::size_t first = 4, flags = 9, pending_signals = 31, exit_code = 52;  // proc(5) numbers the fields.
  constexpr unsigned pf_exiting = 0x4, pf_signaled = 0x400;
  std::array<unsigned long long, exit_code + 1> field{};
  for (auto i = first; i < field.size(); ++i) field[i] = std::strtoull(fields, &fields, 10);
  return (field[flags] & (pf_exiting | pf_signaled)) != 0 || (field[pending_signals] & (1u << (SIGKILL - 1))) != 0 ||
         field[exit_code] != 0;
}

std::optional<process_info> inspect_process(pid_t pid) {
  using enum process_info::activity;
  process_info p{.pid = pid};
  auto stat = read_proc(pid, "stat");  // "PID (NAME) STATE PARENT ..."
  if (const auto name = stat.find('(') + 1, end = stat.rfind(") "); end != std::string::npos) {
    const char state = stat[end + 2];
    p.name = stat.substr(name, end - name);
    p.parent = std::atoi(&stat[end + 3]);
    if (state == 'R' || state == 'D') p.state = runnable;
    if (state == 'T') p.state = stopped;
    if (state == 'Z' && threads_of(pid).size() <= 1) p.state = exited;  // Other threads can outlive the first.
    p.is_dying = state == 'Z' ? p.state == exited : p.state != stopped && shows_death(&stat[end + 3]);
  }
  p.can_signal = ::kill(pid, 0) == 0;
  p.group = ::getpgid(pid);
  p.session = ::getsid(pid);  // This comes last, so that a new daemon's group never appears in its old session.
  return p.group < 0 || p.session < 0 ? std::nullopt : std::optional(p);
}

std::vector<process_info> all_processes() {
  std::vector<process_info> all;
  if (!proc_is_usable()) return all;
  for (const pid_t pid : ids_in_directory("/proc"))
    if (auto p = inspect_process(pid)) all.push_back(std::move(*p));
  return all;
}

bool inherits_from(pid_t pid, pid_t command) {
  const auto variable = fmt::format("{0}{1}={2}{0}", '\0', group_variable, command);
  return ('\0' + read_proc(pid, "environ")).find(variable) != std::string::npos;
}

}  // namespace

std::vector<process_info> own_descendants() {
  std::vector<process_info> found;
  if (!proc_is_usable()) return found;
  // A keeper reaps its command last, so an empty list means that the kernel has no `children` files.
  std::map<pid_t, std::vector<pid_t>> children{{::getpid(), children_of(::getpid())}};
  const bool searches = children[::getpid()].empty();
  if (searches)
    for (const auto& p : all_processes()) children[p.parent].push_back(p.pid);

  std::vector<pid_t> parents{::getpid()};
  while (!parents.empty()) {
    const pid_t parent = parents.back();
    parents.pop_back();
    for (const pid_t child : searches || parent == ::getpid() ? children[parent] : children_of(parent))
      if (auto p = inspect_process(child)) {
        p->parent = parent;
        if (p->state != process_info::activity::exited) parents.push_back(child);
        found.push_back(std::move(*p));
      }
  }
  return found;
}

// The groups are stopped until the search finds no more, because a killed parent would no longer lead to its children.
void kill_without_keeper(pid_t command) {
  const bool variable_is_ambiguous = inherits_from(::getpid(), command);  // Process ids are reused.
  std::set<pid_t> groups{command};
  ::kill(-command, SIGSTOP);
  for (std::size_t known = 0; std::exchange(known, groups.size()) != groups.size();)
    for (const auto& p : all_processes()) {
      if (p.session != ::getsid(0) || p.group <= 1 || p.group == ::getpgrp() || groups.contains(p.group)) continue;
      if (groups.contains(::getpgid(p.parent)) || (!variable_is_ambiguous && inherits_from(p.pid, command))) {
        ::kill(-p.group, SIGSTOP);
        groups.insert(p.group);
      }
    }
  for (const pid_t group : groups) ::kill(-group, SIGKILL);
}

}  // namespace coterie::command
