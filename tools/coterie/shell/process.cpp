#include "shell/process.hpp"

#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <fstream>
#include <tuple>
#include <utility>
#include <vector>

#include <dirent.h>
#include <fcntl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <fmt/format.h>

#include "shell/errors.hpp"

namespace coterie::command {

namespace {
std::optional<rlimit> limit_before;
}  // namespace

void raise_resource_error(const char* what) {
  throw command_error(failed, fmt::format("{} ({}): check the limits on processes and files", what, reason(errno)));
}

void descriptor::close() {
  if (fd >= 0) ::close(std::exchange(fd, -1));
}

// open() returns the lowest free number. With /dev/null, a command that opens /dev/stdin would read an empty input.
void reserve_standard_descriptors() noexcept {
  for (const int fd : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO})
    if (::fcntl(fd, F_GETFD) < 0) std::ignore = ::open("/", O_PATH | O_CLOEXEC);
}

std::vector<int> list_descriptors() {
  std::vector<int> all;
  DIR* directory = ::opendir("/proc/self/fd");
  if (directory == nullptr) return all;
  while (const dirent* entry = ::readdir(directory))
    if (const int fd = std::atoi(entry->d_name); entry->d_name[0] != '.' && fd != ::dirfd(directory)) all.push_back(fd);
  ::closedir(directory);
  return all;
}

const std::vector<int>& inherited_descriptors() {
  static const auto all = list_descriptors();
  return all;
}

// close_range() needs glibc 2.34, and its system call needs Linux 5.9.
void close_descriptors_from(int first) {
#ifdef SYS_close_range
  if (::syscall(SYS_close_range, first, ~0u, 0u) == 0) return;
#endif
  for (const int fd : list_descriptors())
    if (fd >= first) ::close(fd);
}

void raise_descriptor_limit() noexcept {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur == limit.rlim_max) return;
  limit_before = limit;
  limit.rlim_cur = limit.rlim_max;
  ::setrlimit(RLIMIT_NOFILE, &limit);
}

std::optional<rlimit> original_descriptor_limit() noexcept { return limit_before; }

void reap_children() noexcept {
  while (::waitpid(-1, nullptr, WNOHANG) > 0) {
  }
}

void discard_exit_statuses() noexcept {
  struct sigaction action {};
  action.sa_handler = SIG_DFL;
  action.sa_flags = SA_NOCLDWAIT;
  ::sigaction(SIGCHLD, &action, nullptr);
  reap_children();
}

void keep_exit_statuses() noexcept { ::signal(SIGCHLD, SIG_DFL); }

// ---- signals -------------------------------------------------------------------------------------------------------

namespace {
bool has_terminal() { return std::ifstream("/dev/tty").is_open(); }
}  // namespace

bool is_under_nohup() {
  struct sigaction action {};
  return ::sigaction(SIGHUP, nullptr, &action) == 0 && action.sa_handler == SIG_IGN;
}

int hangup_signal() { return is_under_nohup() ? 0 : SIGHUP; }

signal_queue::signal_queue(std::initializer_list<int> signals) : had_terminal_(has_terminal()) {
  sigset_t set;
  ::sigemptyset(&set);
  for (const int s : signals)
    if (s != 0) ::sigaddset(&set, s);
  ::pthread_sigmask(SIG_BLOCK, &set, nullptr);
  fd_ = ::signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
  if (fd_ < 0) raise_resource_error("cannot create a signal descriptor");
}

signal_queue::~signal_queue() { ::close(fd_); }

int signal_queue::next() const {
  signalfd_siginfo i{};
  while (::read(fd_, &i, sizeof i) == sizeof i) {
    const int s = static_cast<int>(i.ssi_signo) == relay_carrier() ? i.ssi_int : static_cast<int>(i.ssi_signo);
    if (s != SIGHUP || !ignores_reloads_ || (had_terminal_ && !has_terminal() && !is_under_nohup())) return s;
  }
  return 0;
}

void signal_queue::relay(pid_t to, int signal) { ::sigqueue(to, relay_carrier(), {.sival_int = signal}); }
int signal_queue::relay_carrier() { return SIGRTMIN; }

}  // namespace coterie::command
