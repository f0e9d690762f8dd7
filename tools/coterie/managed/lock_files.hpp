// The files in DATA/run by which a managed node and its applications coordinate. The kernel releases a lock when its
// process dies, so no state can outlive a crash.
#pragma once

#include <cerrno>
#include <filesystem>

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fmt/format.h>

#include "shell/errors.hpp"

namespace coterie::command {

/// Each attached process holds it shared. The node holds it exclusively while it stops. Its flag cancels the linger
/// time.
inline constexpr const char* users_lock_name = "users.lock";
/// A process holds it while it joins the users or exchanges the node. No other process launches a node meanwhile.
inline constexpr const char* entrance_lock_name = "entrance.lock";
/// A process holds it during one attempt to update the node.
inline constexpr const char* update_lock_name = "update.lock";
/// The process that launches the node takes it, and passes it on to the node. Its flag means that the node has started.
inline constexpr const char* node_lock_name = "node.lock";
/// The node's process finds that lock at this descriptor.
inline constexpr int node_lock_descriptor = 3;

/// A file lock, which also stores one flag as the size of its file.
class lock_file {
 public:
  explicit lock_file(int fd) : fd_(fd) { ::fcntl(fd_, F_SETFD, FD_CLOEXEC); }
  explicit lock_file(const std::filesystem::path& path)
      : fd_(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600)) {
    if (fd_ < 0)
      throw command_error(failed, fmt::format("cannot open {} ({}): check that the data directory belongs to this user",
                                              path.string(), reason(errno)));
  }
  /// This releases the lock, unless a child process has inherited it.
  ~lock_file() { ::close(fd_); }
  lock_file(const lock_file&) = delete;
  lock_file& operator=(const lock_file&) = delete;

  /// `mode` is LOCK_SH or LOCK_EX.
  bool try_lock(int mode) const {
    if (::flock(fd_, mode | LOCK_NB) == 0) return true;
    if (errno == EWOULDBLOCK || errno == EINTR) return false;
    throw_lock_error();
  }
  [[noreturn]] static void throw_lock_error() {
    throw command_error(failed,
                        fmt::format("cannot lock a file in the data directory ({}): use a local disk", reason(errno)));
  }
  void unlock() const { ::flock(fd_, LOCK_UN); }
  /// Returns true if nobody holds the lock. This object must not hold it, here or in is_held().
  bool is_free() const { return can_lock(LOCK_EX); }
  /// Returns true if somebody holds the lock exclusively. Concurrent calls do not disturb each other.
  bool is_held() const { return !can_lock(LOCK_SH); }

  bool flag() const { return status().st_size > 0; }
  void set_flag(bool on) const { [[maybe_unused]] const int failed_to = ::ftruncate(fd_, on ? 1 : 0); }
  /// Returns true if somebody has deleted the file, so that other processes can no longer see the lock.
  bool is_deleted() const { return status().st_nlink == 0; }
  int fd() const { return fd_; }

 private:
  bool can_lock(int mode) const {
    if (!try_lock(mode)) return false;
    unlock();
    return true;
  }
  struct stat status() const {
    struct stat s {};
    ::fstat(fd_, &s);
    return s;
  }

  const int fd_;
};

}  // namespace coterie::command
