#include "keeper/child_process.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>

#include <fcntl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <fmt/format.h>

#include "keeper/launch.hpp"
#include "keeper/process_tree.hpp"
#include "shell/errors.hpp"

namespace coterie::command {

namespace {

std::optional<command_error> start_error_of(const start_failure& f, const spawn_options& o) {
  if (f.at == start_failure::step::none) return std::nullopt;
  if (f.at == start_failure::step::user)
    return command_error(126, fmt::format("cannot start a command as {} ({}): check the privileges of this process",
                                          o.user->name, reason(f.error)));
  if (f.at == start_failure::step::directory)
    return command_error(126, fmt::format("cannot start a command in {} ({}): check the directory and its permissions",
                                          o.directory, reason(f.error)));
  return command_error(
      f.error == ENOENT ? 127 : 126,
      fmt::format("cannot run {} ({}): check the path and its permissions", o.command.front(), reason(f.error)));
}

/// Any variable may be a secret of this process's user, so another user gets only the search path, time zone and
/// locale.
bool is_inherited(std::string_view name, const spawn_options& o) {
  if (!is_other_user(o.user)) return std::ranges::count(o.not_inherited, name) == 0;
  constexpr std::array shared{"PATH",         "TZ",          "LANG",     "LANGUAGE",          "LC_ALL",
                              "LC_ADDRESS",   "LC_COLLATE",  "LC_CTYPE", "LC_IDENTIFICATION", "LC_MEASUREMENT",
                              "LC_MESSAGES",  "LC_MONETARY", "LC_NAME",  "LC_NUMERIC",        "LC_PAPER",
                              "LC_TELEPHONE", "LC_TIME"};
  return std::ranges::count(shared, name) > 0;
}

std::vector<std::string> environment_of(const spawn_options& o) {
  std::vector<std::string> r;
  for (char** e = environ; *e != nullptr; ++e) {
    const std::string_view variable(*e), name = variable.substr(0, variable.find('='));
    const bool replaced =
        name == group_variable || std::ranges::any_of(o.environment, [&](const auto& v) { return v.first == name; });
    if (!replaced && is_inherited(name, o)) r.emplace_back(variable);
  }
  for (const auto& [k, v] : o.environment) r.push_back(k + "=" + v);
  return r;
}

descriptor controlling_terminal() {
  return descriptor(::tcgetpgrp(STDIN_FILENO) >= 0 ? ::fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO + 1)
                                                   : ::open("/dev/tty", O_RDWR | O_CLOEXEC));
}

launch_plan launch_plan_of(const spawn_options& o, const caller_info& caller, int terminal) {
  launch_plan plan{.arguments = o.command, .environment = environment_of(o), .directory = o.directory};
  plan.fixed = {.keeper = {.owner = ::getpid(),
                           .caller = caller,
                           .shares_terminal = terminal >= 0,
                           .input_is_terminal = terminal >= 0 && ::tcgetpgrp(STDIN_FILENO) >= 0},
                .input = o.input,
                .output = o.output,
                .error = o.error,
                .terminal = terminal,
                .descriptor_limit = original_descriptor_limit()};
  if (o.user && ::geteuid() == 0) {
    plan.fixed.run_as = launch_plan::identity{o.user->user, o.user->group};
    plan.groups = o.user->groups;
  }
  return plan;
}

}  // namespace

child_process::child_process(const spawn_options& o)
    : options_(o),
      caller_(o.shares_terminal_with.value_or(caller_info{::getpid(), ::getpgrp()})),
      terminal_(o.shares_terminal_with ? controlling_terminal() : descriptor()) {
  const auto plan = launch_plan_of(o, caller_, terminal_.fd);
  const auto spawned = o.avoids_fork ? spawn_keeper(plan, socket_) : std::nullopt;
  keeper_ = spawned ? *spawned : fork_keeper(plan, socket_);
  // A command that is killed at once announces nothing, and the first message is then the keeper's report.
  if (TEMP_FAILURE_RETRY(::recv(socket_.fd, nullptr, 0, MSG_PEEK | MSG_TRUNC)) != sizeof command_) return;
  ::recv(socket_.fd, &command_, sizeof command_, 0);
  if (command_ > 0) return;
  wait();
  errno = -command_;
  raise_resource_error("cannot start a process");
}

child_process::~child_process() {
  signal(SIGKILL);
  wait();
}

void child_process::signal(int number) const {
  if (end_) return;
  const auto request = static_cast<unsigned char>(number);
  if (number == SIGKILL)
    ::shutdown(socket_.fd, SHUT_WR);  // Unlike a message, this needs no room in the socket.
  else
    ::send(socket_.fd, &request, 1, MSG_DONTWAIT | MSG_NOSIGNAL);
  ::kill(keeper_, SIGCONT);  // A stopped keeper would let the command outlive its lease.
}

void child_process::abandon_other_users() const { signal(abandon_unreachable); }

std::optional<command_end> child_process::try_wait() {
  collect(WNOHANG);
  return end_;
}

command_end child_process::wait() {
  collect(0);
  return *end_;
}

// The keeper may already have been reaped, which does no harm, because its report is in the socket.
void child_process::collect(int wait_options) {
  if (end_ || TEMP_FAILURE_RETRY(::waitpid(keeper_, nullptr, wait_options)) == 0) return;
  keeper_report report;
  ssize_t size = 0;
  do {  // A request that the keeper has not read causes one error before its answer.
    size = ::recv(socket_.fd, &report, sizeof report, MSG_DONTWAIT);
  } while (size < 0 && errno == ECONNRESET);
  socket_.close();
  if (size == sizeof report) {
    end_ = {.wait_status = report.wait_status,
            .was_ctrl_c = report.was_ctrl_c,
            .service_signal = report.service_signal,
            .start_error = start_error_of(report.start, options_),
            .leftovers = report.leftovers.data()};
    return;
  }
  end_ = {.wait_status = W_EXITCODE(0, SIGKILL), .keeper_was_killed = true};
  if (command_ < 0) return;
  kill_without_keeper(command_);
  if (::tcgetpgrp(terminal_.fd) == command_) ::tcsetpgrp(terminal_.fd, caller_.group);
}

}  // namespace coterie::command
