#include "keeper/child_process.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <mutex>
#include <set>

#include <fcntl.h>
#include <grp.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <fmt/format.h>

#include "keeper/process_tree.hpp"
#include "shell/errors.hpp"

namespace coterie::command {

namespace {

std::mutex keepers_mutex;
std::set<pid_t> keepers;  // reap_orphans() leaves these to their owners.

/// A starting command reports its process id, and then the step that has failed, if there is one.
struct start_report {
  enum class step : int { none, process, user, directory, command };
  step failed = step::none;
  int value = 0;  ///< This is the process id or an errno.
};

bool change_to(const account& a) {
  return ::setgroups(a.groups.size(), a.groups.data()) == 0 && ::setresgid(a.group, a.group, a.group) == 0 &&
         ::setresuid(a.user, a.user, a.user) == 0;
}

[[noreturn]] void raise_start_error(const start_report& r, const spawn_options& o) {
  errno = r.value;
  if (r.failed == start_report::step::process) raise_resource_error("cannot start a process");
  if (r.failed == start_report::step::user)
    throw command_error(126, fmt::format("cannot start a command as {} ({}): check the privileges of this process",
                                         o.user->name, reason(r.value)));
  if (r.failed == start_report::step::directory)
    throw command_error(126, fmt::format("cannot start a command in {} ({}): check the directory and its permissions",
                                         o.directory, reason(r.value)));
  throw command_error(
      r.value == ENOENT ? 127 : 126,
      fmt::format("cannot run {} ({}): check the path and its permissions", o.command.front(), reason(r.value)));
}

std::vector<char*> pointers(std::vector<std::string>& v) {
  std::vector<char*> r;
  for (auto& s : v) r.push_back(s.data());
  r.push_back(nullptr);
  return r;
}

std::vector<std::string> environment_of(const spawn_options& o) {
  std::vector<std::string> r;
  for (char** e = environ; *e != nullptr; ++e) {
    const std::string_view variable(*e), name = variable.substr(0, variable.find('='));
    const bool replaced =
        name == group_variable || std::ranges::any_of(o.environment, [&](const auto& v) { return v.first == name; });
    if (!replaced && std::ranges::count(o.not_inherited, name) == 0) r.emplace_back(variable);
  }
  for (const auto& [k, v] : o.environment) r.push_back(k + "=" + v);
  return r;
}

descriptor controlling_terminal() {
  return descriptor(::tcgetpgrp(STDIN_FILENO) >= 0 ? ::fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO + 1)
                                                   : ::open("/dev/tty", O_RDWR | O_CLOEXEC));
}

/// These steps run after the fork, with all signals blocked.
struct command_launch {
  const spawn_options& options;
  std::vector<std::string> arguments, environment;
  keeper_options keeper;
  int reports, socket, terminal;

  [[noreturn]] void become_keeper() noexcept {
    ::setpgid(0, 0);
    ::prctl(PR_SET_CHILD_SUBREAPER, 1);
    const pid_t self = ::getpid();
    keeper.command = ::fork();
    if (keeper.command < 0) fail(start_report::step::process);
    if (keeper.command == 0) become_command(self);
    ::setpgid(keeper.command, keeper.command);
    ::dup2(socket, STDIN_FILENO);
    ::fcntl(STDIN_FILENO, F_SETFD, 0);
    if (keeper.shares_terminal) ::dup2(terminal, STDOUT_FILENO);
    close_descriptors_from(keeper.shares_terminal ? STDERR_FILENO : STDOUT_FILENO);
    keep_command(keeper);
  }

  [[noreturn]] void become_command(pid_t parent) {
    ::setpgid(0, 0);
    report({.value = ::getpid()});
    environment.push_back(fmt::format("{}={}", group_variable, ::getpid()));
    if (keeper.input_is_terminal && ::tcgetpgrp(terminal) == keeper.caller.group) ::tcsetpgrp(terminal, ::getpid());
    if (options.input >= 0) ::dup2(options.input, STDIN_FILENO);
    if (options.output >= 0) ::dup2(options.output, STDOUT_FILENO);
    if (options.error >= 0) ::dup2(options.error, STDERR_FILENO);
    restore_descriptor_limit();
    if (options.user && ::geteuid() == 0 && !change_to(*options.user)) fail(start_report::step::user);
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);  // A change of the user would clear this.
    if (::getppid() != parent) ::_exit(127);
    for (int s = 1; s < NSIG; ++s)
      if (s != SIGHUP) ::signal(s, SIG_DFL);  // nohup applies to the command too.
    sigset_t none;
    ::sigemptyset(&none);
    ::sigprocmask(SIG_SETMASK, &none, nullptr);
    if (!options.directory.empty() && ::chdir(options.directory.c_str()) != 0) fail(start_report::step::directory);
    const auto argv = pointers(arguments), envp = pointers(environment);
    ::execvpe(argv[0], argv.data(), envp.data());
    fail(start_report::step::command);
  }

  void report(const start_report& r) const { TEMP_FAILURE_RETRY(::write(reports, &r, sizeof r)); }

  [[noreturn]] void fail(start_report::step step) const {
    report({step, errno});
    ::_exit(127);
  }
};

pid_t start_keeper(command_launch launch) {
  sigset_t all, before;
  ::sigfillset(&all);
  const std::scoped_lock lock(keepers_mutex);
  ::pthread_sigmask(SIG_BLOCK, &all, &before);
  const pid_t pid = ::fork();
  if (pid == 0) launch.become_keeper();
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
  if (pid < 0) raise_resource_error("cannot start a process");
  keepers.insert(pid);
  return pid;
}

}  // namespace

child_process::child_process(const spawn_options& o)
    : caller_(o.shares_terminal_with.value_or(caller_info{::getpid(), ::getpgrp()})),
      terminal_(o.shares_terminal_with ? controlling_terminal() : descriptor()) {
  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends.data()) != 0)
    raise_resource_error("cannot create a socket");
  socket_.fd = ends[0];
  const descriptor keepers_socket(ends[1]);
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) raise_resource_error("cannot create a pipe");
  descriptor reports(ends[0]), reporter(ends[1]);
  const keeper_options keeper{.caller = caller_,
                              .shares_terminal = terminal_.fd >= 0,
                              .input_is_terminal = terminal_.fd >= 0 && ::tcgetpgrp(STDIN_FILENO) >= 0,
                              .releases_memory = o.releases_memory};
  keeper_ = start_keeper({o, o.command, environment_of(o), keeper, reporter.fd, keepers_socket.fd, terminal_.fd});
  reporter.close();
  for (start_report r; TEMP_FAILURE_RETRY(::read(reports.fd, &r, sizeof r)) == sizeof r; command_ = r.value)
    if (r.failed != start_report::step::none) {
      wait();
      raise_start_error(r, o);
    }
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

void child_process::collect(int wait_options) {
  if (end_ || TEMP_FAILURE_RETRY(::waitpid(keeper_, nullptr, wait_options)) == 0) return;
  {
    const std::scoped_lock lock(keepers_mutex);
    keepers.erase(keeper_);
  }
  auto& end = end_.emplace(command_end{.wait_status = W_EXITCODE(0, SIGKILL), .keeper_was_killed = true});
  ssize_t size = 0;
  do {  // A request that the keeper has not read causes one error before its answer.
    size = ::recv(socket_.fd, &end, sizeof end, MSG_DONTWAIT);
  } while (size < 0 && errno == ECONNRESET);
  socket_.close();
  if (size == sizeof end || command_ < 0) return;
  kill_without_keeper(command_);
  if (::tcgetpgrp(terminal_.fd) == command_) ::tcsetpgrp(terminal_.fd, caller_.group);
}

void reap_orphans() {
  const std::scoped_lock lock(keepers_mutex);
  for (siginfo_t child{}; ::waitid(P_ALL, 0, &child, WEXITED | WNOWAIT | WNOHANG) == 0;) {
    if (child.si_pid == 0 || keepers.contains(child.si_pid)) return;
    ::waitpid(child.si_pid, nullptr, WNOHANG);
  }
}

}  // namespace coterie::command
