#include "keeper/launch.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <list>
#include <type_traits>
#include <utility>

#include <fcntl.h>
#include <grp.h>
#include <poll.h>
#include <spawn.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <fmt/format.h>

#include "keeper/process_tree.hpp"

namespace coterie::command {

namespace {

constexpr const char* keeper_name = "coterie-keeper";
constexpr const char* keeper_argument = "__keep";
constexpr int load_timeout_ms = 5'000;  // The search for this program's libraries can hang too.

std::vector<char*> pointers(std::vector<std::string>& v) {
  std::vector<char*> r;
  for (auto& s : v) r.push_back(s.data());
  r.push_back(nullptr);
  return r;
}

/// These steps run in the new processes, with all signals blocked.
struct command_launch {
  launch_plan plan;
  int socket;
  std::array<int, 2> start_pipe{};

  [[noreturn]] void become_keeper() noexcept {
    auto& options = plan.fixed.keeper;
    ::setpgid(0, 0);
    ::prctl(PR_SET_NAME, keeper_name);
    ::prctl(PR_SET_CHILD_SUBREAPER, 1);
    ::prctl(PR_SET_PDEATHSIG, SIGCONT);  // This wakes the keeper, even if it is stopped.
    if (::getppid() != options.owner) ::_exit(EXIT_FAILURE);
    keep_exit_statuses();
    const pid_t self = ::getpid();
    options.command = ::pipe2(start_pipe.data(), O_CLOEXEC | O_NONBLOCK) == 0 ? ::fork() : -1;
    if (options.command < 0) {
      announce(-errno);
      ::_exit(EXIT_FAILURE);
    }
    if (options.command == 0) become_command(self);
    ::setpgid(options.command, options.command);
    ::dup2(socket, STDIN_FILENO);
    ::dup2(start_pipe[0], STDOUT_FILENO);
    if (options.shares_terminal) ::dup2(plan.fixed.terminal, STDERR_FILENO);
    ::close(start_pipe[1]);  // The keeper relies on this, and the next call can fail without /proc.
    close_descriptors_from(options.shares_terminal ? STDERR_FILENO + 1 : STDERR_FILENO);
    keep_command(options);
  }

  [[noreturn]] void become_command(pid_t parent) {
    const auto& f = plan.fixed;
    ::setpgid(0, 0);
    if (f.keeper.input_is_terminal && ::tcgetpgrp(f.terminal) == f.keeper.caller.group)
      ::tcsetpgrp(f.terminal, ::getpid());
    announce(::getpid());
    plan.environment.push_back(fmt::format("{}={}", group_variable, ::getpid()));
    if (f.input >= 0) ::dup2(f.input, STDIN_FILENO);
    if (f.output >= 0) ::dup2(f.output, STDOUT_FILENO);
    if (f.error >= 0) ::dup2(f.error, STDERR_FILENO);
    // A start that hangs must not keep the owner's connections open, and with them its locks. They are older than the
    // pipe, and so have lower numbers.
    for (int fd = 0; fd < start_pipe[1]; ++fd)
      if (::fcntl(fd, F_GETFD) == FD_CLOEXEC) ::close(fd);
    if (f.descriptor_limit) ::setrlimit(RLIMIT_NOFILE, &*f.descriptor_limit);
    if (f.run_as && !change_to(*f.run_as)) fail(start_failure::step::user);
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);  // A change of the user would clear this.
    if (::getppid() != parent) ::_exit(127);
    for (int s = 1; s < NSIG; ++s)
      if (s != SIGHUP) ::signal(s, SIG_DFL);  // nohup applies to the command too.
    sigset_t none;
    ::sigemptyset(&none);
    ::sigprocmask(SIG_SETMASK, &none, nullptr);
    if (!plan.directory.empty() && ::chdir(plan.directory.c_str()) != 0) fail(start_failure::step::directory);
    execute();
    fail(start_failure::step::program);
  }

  /// Searches the command's PATH for its program, and then the owner's. Returns only after a failure, with errno set.
  void execute() {
    auto argv = pointers(plan.arguments), envp = pointers(plan.environment);
    char** const owners = std::exchange(environ, envp.data());
    ::execvp(argv[0], argv.data());
    const int error = errno;
    environ = owners;
    if (error != ENOENT && error != ENOTDIR && error != EACCES && error != ELOOP && error != ENAMETOOLONG) return;
    ::execvpe(argv[0], argv.data(), envp.data());  // This searches the PATH of `environ`, and not that of `envp`.
    if (errno == ENOENT) errno = error;
  }

  bool change_to(const launch_plan::identity& i) const {
    return ::setgroups(plan.groups.size(), plan.groups.data()) == 0 && ::setresgid(i.group, i.group, i.group) == 0 &&
           ::setresuid(i.user, i.user, i.user) == 0;
  }

  void announce(pid_t command) const { ::send(socket, &command, sizeof command, MSG_NOSIGNAL); }

  [[noreturn]] void fail(start_failure::step step) const {
    const start_failure failure{step, errno};
    TEMP_FAILURE_RETRY(::write(start_pipe[1], &failure, sizeof failure));
    ::_exit(127);
  }
};

/// Encodes or decodes a value, depending on the direction in which `copy(address, size)` copies. Both sides are the
/// same program, so they agree on each type's layout.
template <class T, class Copy>
void transfer_bytes(T& value, const Copy& copy) {
  if constexpr (std::is_trivially_copyable_v<T>) {
    copy(&value, sizeof value);
  } else {
    auto size = value.size();
    transfer_bytes(size, copy);
    value.resize(size);
    for (auto& item : value) transfer_bytes(item, copy);
  }
}

/// This is one message, so a spawned keeper gets all of it or nothing.
struct launch_message {
  launch_plan plan{};
  std::vector<int> inherited{};  ///< These are the owner's inherited_descriptors().

  bool send(int socket) {
    std::string encoded;
    transfer([&](const void* from, std::size_t n) { encoded.append(static_cast<const char*>(from), n); });
    return ::send(socket, encoded.data(), encoded.size(), MSG_DONTWAIT | MSG_NOSIGNAL) > 0;
  }

  bool receive(int socket) {
    const auto size = ::recv(socket, nullptr, 0, MSG_PEEK | MSG_TRUNC);
    if (size <= 0) return false;
    std::string encoded(static_cast<std::size_t>(size), '\0');
    if (::recv(socket, encoded.data(), encoded.size(), 0) != size) return false;
    std::size_t offset = 0;
    transfer([&](void* to, std::size_t n) { offset += encoded.copy(static_cast<char*>(to), n, offset); });
    return true;
  }

  template <class Copy>
  void transfer(const Copy& copy) {
    const auto each = [&](auto&... part) { (transfer_bytes(part, copy), ...); };
    auto& [fixed, groups, arguments, environment, directory] = plan;
    each(fixed, groups, arguments, environment, directory, inherited);
  }
};

/// Returns the keeper's end of a new socket.
descriptor connect_keeper(descriptor& owners_end) {
  owners_end.close();
  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends.data()) != 0)
    raise_resource_error("cannot create a socket");
  owners_end.fd = ends[0];
  return descriptor(ends[1]);
}

/// The new process has `socket` as its standard input, and the command's `streams` under their present numbers.
std::optional<pid_t> spawn_own_program(const descriptor& socket, const std::array<int, 3>& streams) {
  posix_spawn_file_actions_t actions;
  ::posix_spawn_file_actions_init(&actions);
  std::list<descriptor> copies;  // Before glibc 2.29, duplicating a descriptor onto itself keeps FD_CLOEXEC.
  const auto pass = [&](int fd) {
    const int copy = copies.emplace_back(::fcntl(fd, F_DUPFD_CLOEXEC, 0)).fd;
    return fd > STDERR_FILENO && ::posix_spawn_file_actions_adddup2(&actions, copy, fd) == 0;
  };
  posix_spawnattr_t attributes;
  ::posix_spawnattr_init(&attributes);
  sigset_t all;
  ::sigfillset(&all);
  ::posix_spawnattr_setsigmask(&attributes, &all);
  // Otherwise, glibc leaves its internal signals ignored. sigfillset() and signal() both skip them.
  sigset_t defaults;
  std::memset(&defaults, 0xff, sizeof defaults);
  ::sigdelset(&defaults, SIGHUP);
  ::posix_spawnattr_setsigdefault(&attributes, &defaults);
  ::posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETPGROUP);
  std::vector<std::string> words{keeper_name, keeper_argument};
  pid_t pid = 0;
  const bool has_started =
      std::ranges::all_of(streams, pass) &&
      ::posix_spawn_file_actions_adddup2(&actions, socket.fd, STDIN_FILENO) == 0 &&
      ::posix_spawn_file_actions_addopen(&actions, STDOUT_FILENO, "/dev/null", O_WRONLY, 0) == 0 &&
      ::posix_spawn_file_actions_adddup2(&actions, STDOUT_FILENO, STDERR_FILENO) == 0 &&
      ::posix_spawn(&pid, "/proc/self/exe", &actions, &attributes, pointers(words).data(), environ) == 0;
  ::posix_spawnattr_destroy(&attributes);
  ::posix_spawn_file_actions_destroy(&actions);
  return has_started ? std::optional(pid) : std::nullopt;
}

}  // namespace

pid_t fork_keeper(const launch_plan& plan, descriptor& socket) {
  const auto keepers_end = connect_keeper(socket);
  command_launch launch{plan, keepers_end.fd};
  sigset_t all, before;
  ::sigfillset(&all);
  ::pthread_sigmask(SIG_BLOCK, &all, &before);
  const pid_t pid = ::fork();
  if (pid == 0) launch.become_keeper();
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
  if (pid < 0) raise_resource_error("cannot start a process");
  return pid;
}

// An upgrade can have removed a library, and /proc/self/exe can be the dynamic loader or a debugging tool. The new
// process therefore gets the plan only after it has reported that it is a keeper.
std::optional<pid_t> spawn_keeper(const launch_plan& plan, descriptor& socket) {
  const auto pid = spawn_own_program(connect_keeper(socket), {plan.fixed.input, plan.fixed.output, plan.fixed.error});
  if (!pid) return std::nullopt;
  pollfd ready{socket.fd, POLLIN, 0};
  if (TEMP_FAILURE_RETRY(::poll(&ready, 1, load_timeout_ms)) <= 0) {
    ::kill(*pid, SIGKILL);  // A hung file system may delay its exit, so it is reaped later.
    return std::nullopt;
  }
  launch_message message{plan, inherited_descriptors()};
  if (char greeting = 0; ::recv(socket.fd, &greeting, 1, 0) == 1 && message.send(socket.fd)) return pid;
  ::shutdown(socket.fd, SHUT_WR);
  TEMP_FAILURE_RETRY(::waitpid(*pid, nullptr, 0));
  return std::nullopt;
}

void run_if_keeper(const std::vector<std::string>& arguments) {
  if (arguments.size() != 1 || arguments[0] != keeper_argument || ::send(STDIN_FILENO, "", 1, MSG_NOSIGNAL) != 1)
    return;
  launch_message message;
  if (!message.receive(STDIN_FILENO)) ::_exit(EXIT_FAILURE);
  // A node opens some of its files without O_CLOEXEC, and the handler that closes them after a fork has not run.
  for (const int fd : list_descriptors())
    if (std::ranges::count(message.inherited, fd) == 0) ::fcntl(fd, F_SETFD, FD_CLOEXEC);
  command_launch{std::move(message.plan), STDIN_FILENO}.become_keeper();
}

}  // namespace coterie::command
