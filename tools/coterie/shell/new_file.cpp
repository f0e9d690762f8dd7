#include "shell/new_file.hpp"

#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <string_view>
#include <utility>

#include <fcntl.h>
#include <unistd.h>

#include <fmt/format.h>

#include "shell/errors.hpp"
#include "shell/synced.hpp"

namespace coterie::command {

namespace {

constexpr std::string_view temporary_suffix = ".part";
std::atomic<const char*> unfinished_file = nullptr;

void remove_unfinished_file() {
  if (const char* file = unfinished_file.exchange(nullptr)) ::unlink(file);
}

void remove_unfinished_file_and_die(int signal) {
  remove_unfinished_file();
  std::signal(signal, SIG_DFL);
  if (::getpid() == 1) std::_Exit(128 + signal);  // Process 1 has no default action.
  std::raise(signal);
}

/// Returns false and sets errno on a failure. NFS lacks RENAME_NOREPLACE, and some file systems also lack hard links.
bool rename_without_replacing(const char* from, const char* to) {
  if (::renameat2(AT_FDCWD, from, AT_FDCWD, to, RENAME_NOREPLACE) == 0) return true;
  if (errno != EEXIST && ::link(from, to) == 0) {
    ::unlink(from);
    return true;
  }
  if (errno != EEXIST && ::access(to, F_OK) == 0) errno = EEXIST;
  return errno != EEXIST && ::rename(from, to) == 0;
}

}  // namespace

bool write_fully(int fd, byte_view data) {
  while (!data.empty()) {
    const auto n = ::write(fd, data.data(), data.size());
    if (n < 0 && errno != EINTR) return false;
    if (n > 0) data = data.subspan(static_cast<std::size_t>(n));
  }
  return true;
}

new_file::new_file(std::string name, if_exists existing)
    : name_(std::move(name)),
      temporary_(fmt::format("{}.XXXXXX{}", name_, temporary_suffix)),
      replaces_(existing == if_exists::replace) {
  if (!replaces_ && ::access(name_.c_str(), F_OK) == 0) fail_with(EEXIST);
  for (const int signal : {SIGINT, SIGTERM, SIGHUP})
    if (std::signal(signal, remove_unfinished_file_and_die) == SIG_IGN) std::signal(signal, SIG_IGN);
  unfinished_file = temporary_.c_str();
  fd_ = ::mkostemps(temporary_.data(), static_cast<int>(temporary_suffix.size()), O_CLOEXEC);
  if (fd_ >= 0) return;
  unfinished_file = nullptr;
  fail_with(errno);
}

new_file::~new_file() {
  ::close(fd_);
  remove_unfinished_file();
}

void new_file::write(byte_view data) {
  if (!write_fully(fd_, data)) fail_with(errno);
}

void new_file::finish() {
  const char *from = temporary_.c_str(), *to = name_.c_str();
  if (::fsync(fd_) != 0 || !(replaces_ ? ::rename(from, to) == 0 : rename_without_replacing(from, to)))
    fail_with(errno);
  unfinished_file = nullptr;
  sync_name(name_);
}

void new_file::fail_with(int error) const {
  if (error == EEXIST) throw command_error(failed, fmt::format("{} already exists: choose another file name", name_));
  throw command_error(
      failed, fmt::format("{} can't be written ({}): check its directory and the free space", name_, reason(error)));
}

}  // namespace coterie::command
