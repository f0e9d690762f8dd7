#include "runtime/doors/process_identity.hpp"

#include <cerrno>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <sstream>
#include <vector>

#include <unistd.h>

#include <fmt/format.h>

namespace coterie::runtime {

std::optional<std::string> process_identity(int pid) {
  // A missing file in /proc proves nothing, because the mount option hidepid hides live processes.
  if (::kill(pid, 0) != 0 && errno == ESRCH) return "";
  std::error_code ignored;
  const bool is_own_proc = std::filesystem::read_symlink("/proc/self", ignored) == fmt::to_string(::getpid());
  const auto pid_namespace = std::filesystem::read_symlink("/proc/self/ns/pid", ignored).string();
  std::string boot_id, stat;
  std::ifstream("/proc/sys/kernel/random/boot_id") >> boot_id;
  std::getline(std::ifstream(fmt::format("/proc/{}/stat", pid)), stat, '\0');
  // The fields of proc_pid_stat(5), counted from the one after the command name.
  constexpr std::size_t state = 0, thread_count = 17, start_time = 19;
  std::istringstream rest(stat.substr(stat.rfind(')') + 1));
  const std::vector<std::string> fields(std::istream_iterator<std::string>(rest), {});
  if (!is_own_proc || pid_namespace.empty() || boot_id.empty() || fields.size() <= start_time) return std::nullopt;
  // The main thread is also a zombie if it has ended before the other threads.
  if (fields[state] == "Z" && fields[thread_count] == "1") return "";
  return fmt::format("{} {} {} {}", boot_id, pid_namespace, pid, fields[start_time]);
}

}  // namespace coterie::runtime
