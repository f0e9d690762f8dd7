// Manages the descriptors, the children and the signals of this process.
#pragma once

#include <initializer_list>
#include <optional>
#include <vector>

#include <sys/resource.h>
#include <sys/types.h>

namespace coterie::command {

/// Throws a command_error that says what has failed, with the reason from errno.
[[noreturn]] void raise_resource_error(const char* what);

/// Closes a file descriptor when it is destroyed.
struct descriptor {
  descriptor() = default;
  explicit descriptor(int open) : fd(open) {}
  descriptor(const descriptor&) = delete;
  ~descriptor() { close(); }
  void close();
  int fd = -1;
};

/// Occupies each standard descriptor that is closed, so that no file or socket gets its number. Reading and writing it
/// still fail with EBADF, and it is closed again for a child's program. Call this before anything is opened.
void reserve_standard_descriptors() noexcept;
/// Returns the open descriptors, or none without /proc.
std::vector<int> list_descriptors();
/// Returns the descriptors that were open at the first call, which must precede the start of a node.
const std::vector<int>& inherited_descriptors();
void close_descriptors_from(int first);

/// The soft limit of open files becomes the hard one, for this process; its commands get the old one.
void raise_descriptor_limit() noexcept;
/// Returns the old limit, if it was raised.
std::optional<rlimit> original_descriptor_limit() noexcept;

/// Reaps all children that have exited.
void reap_children() noexcept;
/// From now on, the kernel reaps each child. SIGCHLD still arrives, and waitpid() fails once the child has exited.
void discard_exit_statuses() noexcept;
/// From now on, each child stays a zombie until it is reaped. Call this before starting a child whose status matters.
void keep_exit_statuses() noexcept;

/// Returns whether this process was started with SIGHUP ignored.
bool is_under_nohup();
/// Returns SIGHUP, or under nohup 0, which a signal_queue skips.
int hangup_signal();

/// Signals that come as data: blocked in this thread (and threads made later), read from fd().
class signal_queue {
 public:
  explicit signal_queue(std::initializer_list<int> signals);
  ~signal_queue();
  signal_queue(const signal_queue&) = delete;
  int fd() const { return fd_; }
  /// The next one; 0 when there is none.
  int next() const;
  /// While this is on, next() skips a SIGHUP that asks for a reload. It still returns one when the terminal has hung
  /// up, except under nohup.
  void ignore_reloads(bool on) { ignores_reloads_ = on; }

  /// Passes a signal to another process's queue, which must include relay_carrier(). Such signals keep their order, and
  /// that process can ignore the copies that it gets directly, as from pkill.
  static void relay(pid_t, int signal);
  static int relay_carrier();

 private:
  int fd_ = -1;
  bool had_terminal_ = false, ignores_reloads_ = false;
};

}  // namespace coterie::command
