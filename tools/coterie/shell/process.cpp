#include "shell/process.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <mutex>
#include <set>
#include <system_error>
#include <utility>
#include <vector>

#include <fcntl.h>
#include <grp.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <fmt/format.h>

#include "shell/descendants.hpp"
#include "shell/errors.hpp"

namespace coterie::command {

namespace {

[[noreturn]] void give_up(const char* what) {
  throw command_error(failed, fmt::format("{} ({}): check the limits on processes and files", what, reason(errno)));
}

/// Children that somebody here waits for.
struct children {
  std::mutex mutex;
  std::set<pid_t> pids;
};
children& ours() {
  static children c;
  return c;
}

process_scope own_scope() {
  const std::scoped_lock lock(ours().mutex);
  process_scope scope{::getsid(0), ours().pids};
  scope.excluded.insert(::getpgrp());
  return scope;
}

rlimit limit_before{};  ///< of descriptors; zero = it was not raised

/// The life of the watcher: numbers come in, a positive one is a group to kill at the end, a negative one is no more.
[[noreturn]] void watch_until_end(int socket, const std::string& directory) {
  process_scope scope{::getsid(0), {::getpgrp()}};
  ::setsid();
  ::prctl(PR_SET_NAME, "coterie-watch");
  sigset_t all;
  ::sigfillset(&all);
  ::sigprocmask(SIG_BLOCK, &all, nullptr);
  ::dup2(socket, 0);
  close_descriptors_from(STDOUT_FILENO);
  std::set<pid_t> groups;
  pid_t said = 0;
  for (;;) {
    const auto n = ::read(0, &said, sizeof said);
    if (n < 0 && errno == EINTR) continue;
    if (n != sizeof said) break;
    if (said > 0)
      groups.insert(said);
    else
      groups.erase(-said);
  }
  for (const auto g : groups) ::kill(-g, SIGKILL);  // The searches below take longer.
  scope.excluded.insert(groups.begin(), groups.end());
  for (const auto g : groups) signal_command(g, SIGKILL, scope);
  // Those that were just killed may still be writing there.
  std::error_code ec;
  for (int i = 0; i < 50 && !directory.empty() && std::filesystem::exists(directory, ec); ++i) {
    std::filesystem::remove_all(directory, ec);
    if (ec) ::usleep(20'000);
  }
  ::_exit(0);
}

}  // namespace

// close_range() needs glibc 2.34, and its system call needs Linux 5.9.
void close_descriptors_from(int first) {
#ifdef SYS_close_range
  if (::syscall(SYS_close_range, first, ~0u, 0u) == 0) return;
#endif
  std::vector<int> descriptors;
  std::error_code ec;
  for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fd", ec))
    descriptors.push_back(std::stoi(entry.path().filename()));
  for (const int fd : descriptors)
    if (fd >= first) ::close(fd);
}

watcher::watcher(const std::string& directory) : directory_(directory) { start(); }

void watcher::start() const {
  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends.data()) != 0) give_up("cannot create a socket");
  const pid_t pid = ::fork();
  if (pid < 0) {
    const int why = errno;
    ::close(ends[0]);
    ::close(ends[1]);
    errno = why;
    give_up("cannot start a process");
  }
  if (pid == 0) {
    ::close(ends[1]);
    watch_until_end(ends[0], directory_);
  }
  ::close(ends[0]);
  if (socket_ < 0) {
    socket_ = ends[1];
  } else {
    ::dup3(ends[1], socket_, O_CLOEXEC);
    ::close(ends[1]);
  }
  const std::scoped_lock lock(ours().mutex);
  ours().pids.erase(std::exchange(pid_, pid));
  ours().pids.insert(pid);
}

watcher::~watcher() {
  ::close(socket_);
  while (::waitpid(pid_, nullptr, 0) < 0 && errno == EINTR) {
  }
  const std::scoped_lock lock(ours().mutex);
  ours().pids.erase(pid_);
}

void watcher::revive() const noexcept {
  const std::scoped_lock lock(mutex_);
  pollfd there{socket_, 0, 0};
  if (::poll(&there, 1, 0) <= 0 || (there.revents & (POLLHUP | POLLERR)) == 0) return;
  while (::waitpid(pid_, nullptr, 0) < 0 && errno == EINTR) {
  }
  try {
    start();
  } catch (const command_error&) {
    return;
  }
  for (const auto g : groups_) tell(g);
}

// Without a watcher a command runs all the same: it is told to the next one.
void watcher::tell(pid_t p) const noexcept {
  while (::send(socket_, &p, sizeof p, MSG_NOSIGNAL) < 0 && errno == EINTR) {
  }
}
void watcher::watch(pid_t group) const noexcept { tell(group); }
void watcher::remember(pid_t group) const {
  const std::scoped_lock lock(mutex_);
  groups_.insert(group);
}
void watcher::forget(pid_t group) const noexcept {
  const std::scoped_lock lock(mutex_);
  groups_.erase(group);
  tell(-group);
}

// ---- starting and ending -------------------------------------------------------------------------------------------

namespace {

/// What the child does between fork and exec: async-signal-safe only, everything was prepared before.
struct child_plan {
  char* const* arguments;
  char* const* environment;
  std::array<int, 3> descriptors;
  bool foreground;
  pid_t parent;
  int report;           ///< where trouble goes
  const account* user;  ///< null = as we are
  const char* directory;
  char* group_id;  ///< The environment has zeroed room here for the value of group_variable.
};

constexpr std::size_t max_pid_digits = 10;

/// Why there is no command: the step that failed, and its errno.
struct child_trouble {
  enum class step : std::uint8_t { user, directory, command } at;
  int error;
};

[[noreturn]] void give_up_in_child(const child_plan& p, child_trouble::step at) {
  const child_trouble t{at, errno};
  while (::write(p.report, &t, sizeof t) < 0 && errno == EINTR) {
  }
  ::_exit(127);
}

bool change_to(const account& a) {
  return ::setgroups(a.groups.size(), a.groups.data()) == 0 && ::setresgid(a.group, a.group, a.group) == 0 &&
         ::setresuid(a.user, a.user, a.user) == 0;
}

[[noreturn]] void become(const child_plan& p, const watcher& w) {
  ::setpgid(0, 0);
  w.watch(::getpid());
  std::to_chars(p.group_id, p.group_id + max_pid_digits, ::getpid());
  if (p.foreground) ::tcsetpgrp(STDIN_FILENO, ::getpid());  // SIGTTOU is blocked here
  for (int i = 0; i < 3; ++i)
    if (p.descriptors[static_cast<std::size_t>(i)] >= 0) ::dup2(p.descriptors[static_cast<std::size_t>(i)], i);
  for (int s = 1; s < NSIG; ++s) ::signal(s, SIG_DFL);
  sigset_t none;
  ::sigemptyset(&none);
  ::sigprocmask(SIG_SETMASK, &none, nullptr);
  if (limit_before.rlim_max != 0) ::setrlimit(RLIMIT_NOFILE, &limit_before);
  if (p.user != nullptr && !change_to(*p.user)) give_up_in_child(p, child_trouble::step::user);
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);  // a change of user would clear it
  if (::getppid() != p.parent) ::_exit(127);
  if (*p.directory != '\0' && ::chdir(p.directory) != 0) give_up_in_child(p, child_trouble::step::directory);
  ::execvpe(p.arguments[0], p.arguments, p.environment);
  give_up_in_child(p, child_trouble::step::command);
}

[[noreturn]] void raise_trouble(const child_trouble& t, const spawn_options& o) {
  if (t.at == child_trouble::step::user)
    throw command_error(126, fmt::format("cannot start a command as {} ({}): check the privileges of this process",
                                         o.user->name, reason(t.error)));
  if (t.at == child_trouble::step::directory)
    throw command_error(126, fmt::format("cannot start a command in {} ({}): check the directory and its permissions",
                                         o.directory, reason(t.error)));
  throw command_error(
      t.error == ENOENT ? 127 : 126,
      fmt::format("cannot run {} ({}): check the path and its permissions", o.command.front(), reason(t.error)));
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

}  // namespace

pid_t spawn(const spawn_options& o, const watcher& w) {
  w.revive();
  auto command = o.command;
  auto environment = environment_of(o);
  auto& mark = environment.emplace_back(std::string(group_variable) + '=' + std::string(max_pid_digits, '\0'));
  const auto arguments = pointers(command);
  const auto variables = pointers(environment);
  std::array<int, 2> report{};
  if (::pipe2(report.data(), O_CLOEXEC) != 0) give_up("cannot create a pipe");
  // Who is not root has no other rights than ours.
  const auto* user = o.user && ::geteuid() == 0 ? &*o.user : nullptr;
  const child_plan plan{arguments.data(),
                        variables.data(),
                        {o.input, o.output, o.error},
                        o.foreground,
                        ::getpid(),
                        report[1],
                        user,
                        o.directory.c_str(),
                        mark.data() + group_variable.size() + 1};
  sigset_t all, before;
  ::sigfillset(&all);
  ::pthread_sigmask(SIG_BLOCK, &all, &before);
  std::unique_lock lock(ours().mutex);
  const pid_t pid = ::fork();
  if (pid == 0) become(plan, w);
  const int why_no_fork = errno;
  if (pid > 0) ours().pids.insert(pid);
  lock.unlock();
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
  ::close(report[1]);
  if (pid < 0) {
    ::close(report[0]);
    errno = why_no_fork;
    give_up("cannot start a process");
  }
  ::setpgid(pid, pid);
  w.remember(pid);
  child_trouble trouble{};
  ssize_t n = -1;
  while ((n = ::read(report[0], &trouble, sizeof trouble)) < 0 && errno == EINTR) {
  }
  ::close(report[0]);
  if (n != sizeof trouble) return pid;
  reap(pid, w, true);
  raise_trouble(trouble, o);
}

int exit_status(int s) noexcept { return WIFEXITED(s) ? WEXITSTATUS(s) : 128 + WTERMSIG(s); }

std::optional<int> reap(pid_t pid, const watcher& w, bool wait) {
  siginfo_t info{};
  int r = -1;
  // It stays a zombie until the rest of its group is gone, so that its number is nobody else's.
  while ((r = ::waitid(P_PID, static_cast<id_t>(pid), &info, WEXITED | WNOWAIT | (wait ? 0 : WNOHANG))) < 0 &&
         errno == EINTR) {
  }
  if (r < 0 || info.si_pid == 0) return std::nullopt;
  signal_command(pid, SIGKILL, own_scope());
  w.forget(pid);
  int s = 0;
  const std::scoped_lock lock(ours().mutex);
  while (::waitpid(pid, &s, 0) < 0 && errno == EINTR) {
  }
  ours().pids.erase(pid);
  return s;
}

void process_group::signal(int s) {
  got_sigterm_ |= s == SIGTERM;
  if (id_ > 0) signal_command(id_, s, own_scope());
}

std::optional<int> process_group::try_reap(const watcher& w) {
  siginfo_t info{};
  if (::waitid(P_PID, static_cast<id_t>(id_), &info, WEXITED | WNOWAIT | WNOHANG) != 0 || info.si_pid == 0)
    return std::nullopt;
  if (got_sigterm_ && info.si_code == CLD_KILLED && info.si_status == SIGTERM && is_command_running(id_, own_scope()))
    return std::nullopt;
  return reap(std::exchange(id_, -1), w, false);
}

void reap_orphans() {
  for (;;) {
    siginfo_t info{};
    const std::scoped_lock lock(ours().mutex);
    if (::waitid(P_ALL, 0, &info, WEXITED | WNOWAIT | WNOHANG) != 0 || info.si_pid == 0) return;
    if (ours().pids.contains(info.si_pid)) return;  // who waits for it comes soon
    ::waitpid(info.si_pid, nullptr, WNOHANG);
  }
}

void raise_descriptor_limit() noexcept {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur == limit.rlim_max) return;
  limit_before = limit;
  limit.rlim_cur = limit.rlim_max;
  ::setrlimit(RLIMIT_NOFILE, &limit);
}

// ---- signals -------------------------------------------------------------------------------------------------------

namespace {
bool has_terminal() { return std::ifstream("/dev/tty").is_open(); }
}  // namespace

signal_queue::signal_queue(std::initializer_list<int> signals) : had_terminal_(has_terminal()) {
  sigset_t set;
  ::sigemptyset(&set);
  for (const int s : signals) ::sigaddset(&set, s);
  ::pthread_sigmask(SIG_BLOCK, &set, nullptr);
  fd_ = ::signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
  if (fd_ < 0) give_up("cannot create a signal descriptor");
}

signal_queue::~signal_queue() { ::close(fd_); }

int signal_queue::next() const {
  signalfd_siginfo i{};
  while (::read(fd_, &i, sizeof i) == sizeof i)
    if (i.ssi_signo != SIGHUP || !ignores_reloads_ || (had_terminal_ && !has_terminal()))
      return static_cast<int>(i.ssi_signo);
  return 0;
}

}  // namespace coterie::command
