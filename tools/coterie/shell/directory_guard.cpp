#include "shell/directory_guard.hpp"

#include <array>
#include <csignal>

#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "shell/process.hpp"

namespace coterie::command {

namespace {

[[noreturn]] void remove_after_hangup(int socket, const std::filesystem::path& directory) noexcept {
  ::setsid();
  ::prctl(PR_SET_NAME, "coterie-watch");
  sigset_t all;
  ::sigfillset(&all);
  ::sigprocmask(SIG_BLOCK, &all, nullptr);
  ::dup2(socket, STDIN_FILENO);
  close_descriptors_from(STDOUT_FILENO);
  for (char ignored = 0; ::read(STDIN_FILENO, &ignored, 1) > 0;) {
  }
  std::error_code ignored;
  std::filesystem::remove_all(directory, ignored);
  ::_exit(0);
}

}  // namespace

directory_guard::directory_guard(const std::filesystem::path& directory) {
  std::array<int, 2> ends{};  // The commands inherit this process's end.
  if (::socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()) != 0) raise_resource_error("cannot create a socket");
  remover_ = ::fork();
  if (remover_ == 0) remove_after_hangup(ends[0], directory);
  ::close(ends[0]);
  socket_ = ends[1];
  if (remover_ > 0) return;
  ::close(socket_);
  raise_resource_error("cannot start a process");
}

directory_guard::~directory_guard() {
  ::shutdown(socket_, SHUT_WR);
  ::close(socket_);
  TEMP_FAILURE_RETRY(::waitpid(remover_, nullptr, 0));
}

}  // namespace coterie::command
