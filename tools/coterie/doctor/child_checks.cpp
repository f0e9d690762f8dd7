#include "doctor/child_checks.hpp"

#include <array>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <sstream>
#include <string>

#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "keeper/command_end.hpp"
#include "shell/errors.hpp"
#include "shell/process.hpp"

namespace coterie::command {

namespace {

/// A finding is sent as its verdict in one byte, and its three texts, each of which a zero byte ends. An exception ends
/// the process, and so never reaches the parent's code.
[[noreturn]] void report_findings(const std::function<findings()>& checks, int pipe) noexcept {
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  // A reader of the command's output must not wait for this process.
  ::dup2(pipe, STDOUT_FILENO);
  ::close(STDIN_FILENO);
  close_descriptors_from(STDERR_FILENO);
  for (const auto& f : checks())
    ::dprintf(STDOUT_FILENO, "%c%s%c%s%c%s%c", static_cast<int>(f.result), f.check.c_str(), 0, f.value.c_str(), 0,
              f.remedy.c_str(), 0);
  ::_exit(0);
}

findings collect_findings(pid_t child, int pipe) {
  std::stringstream received;
  std::array<char, 4'096> buffer{};
  for (ssize_t n = 0; (n = ::read(pipe, buffer.data(), buffer.size())) > 0 || (n < 0 && errno == EINTR);)
    if (n > 0) received.write(buffer.data(), n);
  ::close(pipe);
  int status = 0;
  if (::waitpid(child, &status, 0) == child && status != 0)
    throw command_error(
        failed, "a check ended with status " + std::to_string(command_end{status}.exit_status()) + ": try again");
  findings all;
  for (char result = 0; received.get(result);) {
    auto& f = all.emplace_back();
    f.result = static_cast<verdict>(result);
    for (auto* text : {&f.check, &f.value, &f.remedy}) std::getline(received, *text, '\0');
  }
  return all;
}

}  // namespace

std::function<findings()> start_in_child(std::function<findings()> checks) {
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) return checks;
  keep_exit_statuses();
  const pid_t child = ::fork();
  if (child == 0) report_findings(checks, ends[1]);
  ::close(ends[1]);
  if (child > 0) return [child, pipe = ends[0]] { return collect_findings(child, pipe); };
  ::close(ends[0]);
  return checks;
}

}  // namespace coterie::command
