#include "keeper/command_end.hpp"

#include <csignal>
#include <map>

#include <sys/wait.h>

#include <fmt/format.h>

#include "shell/output.hpp"

namespace coterie::command {

namespace {
constexpr std::string_view leftover_words = "killed the processes that the command left running: ";
}  // namespace

int command_end::exit_status() const noexcept {
  return WIFEXITED(wait_status) ? WEXITSTATUS(wait_status) : 128 + WTERMSIG(wait_status);
}

// sigabbrev_np() needs glibc 2.32.
std::optional<std::string> command_end::fatal_signal() const {
  if (!WIFSIGNALED(wait_status)) return std::nullopt;
  const std::map<int, const char*> names{
      {SIGHUP, "SIGHUP"},   {SIGINT, "SIGINT"},   {SIGQUIT, "SIGQUIT"}, {SIGILL, "SIGILL"},   {SIGTRAP, "SIGTRAP"},
      {SIGABRT, "SIGABRT"}, {SIGBUS, "SIGBUS"},   {SIGFPE, "SIGFPE"},   {SIGKILL, "SIGKILL"}, {SIGUSR1, "SIGUSR1"},
      {SIGSEGV, "SIGSEGV"}, {SIGUSR2, "SIGUSR2"}, {SIGPIPE, "SIGPIPE"}, {SIGALRM, "SIGALRM"}, {SIGTERM, "SIGTERM"},
      {SIGXCPU, "SIGXCPU"}, {SIGXFSZ, "SIGXFSZ"}, {SIGSYS, "SIGSYS"}};
  const auto name = names.find(WTERMSIG(wait_status));
  return name != names.end() ? name->second : fmt::format("signal {}", WTERMSIG(wait_status));
}

std::string command_end::failure_message(const std::string& last_line) const {
  if (const auto name = fatal_signal())
    return fmt::format("exit status {} ({}){}{}", exit_status(), *name, last_line.empty() ? "" : ": ", last_line);
  return last_line.empty() ? fmt::format("exit status {}", exit_status()) : last_line;
}

std::optional<std::string> command_end::leftover_notice() const {
  if (leftovers.empty()) return std::nullopt;
  return fmt::format("{}{}", leftover_words, visible(leftovers));
}

std::string_view without_leftover_notice(std::string_view output) {
  const auto words = output.find(leftover_words, output.substr(0, output.size() - 1).rfind('\n') + 1);
  if (words == output.npos) return output;
  for (const std::string_view prefix : {"coterie: ", R"({"message":")"})
    if (output.substr(0, words).ends_with(prefix)) return output.substr(0, words - prefix.size());
  return output;
}

}  // namespace coterie::command
