// Commands that this process runs for the cluster: each in a process group of its own that never outlives us. Knows
// processes and signals, nothing of locks, jobs or nodes.
#pragma once

#include <chrono>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <sys/types.h>

#include "shell/account.hpp"

namespace coterie::command {

/// A process in a session of its own that waits on a pipe and, when this process ends however it ends, kills the
/// groups that were told to it. Made early, when there is little to copy. Thread-safe.
class watcher {
 public:
  /// `directory`: removed as well then, empty = none.
  explicit watcher(const std::string& directory = {});
  ~watcher();
  watcher(const watcher&) = delete;
  /// Kills the group when we end. Async-signal-safe.
  void watch(pid_t group) const noexcept;
  /// A group that runs now: it is told again to a successor.
  void remember(pid_t group) const;
  /// Not from now on.
  void forget(pid_t group) const noexcept;
  /// Starts it again when somebody has ended it; what can't be started now is the next time.
  void revive() const noexcept;

 private:
  void start() const;
  void tell(pid_t) const noexcept;
  const std::string directory_;
  mutable std::mutex mutex_;
  mutable std::set<pid_t> groups_;
  mutable int socket_ = -1;  ///< the same number for every successor
  mutable pid_t pid_ = 0;
};

struct spawn_options {
  std::vector<std::string> command;
  std::vector<std::pair<std::string, std::string>> environment{};  ///< beside ours
  int input = -1, output = -1, error = -1;                         ///< descriptors for 0, 1, 2; -1 = ours
  bool foreground = false;                                         ///< gives it the terminal on standard input
  std::optional<account> user{};                                   ///< with these rights; nothing = ours
  std::string directory{};                                         ///< where it starts; empty = in ours
  std::vector<std::string> not_inherited{};  ///< Variables of this process that the command does not receive.
};

/// Starts it as the leader of a new process group, known to the watcher before it runs. It is killed as well when the
/// calling thread ends (PDEATHSIG), which therefore must be the one that waits for it. Throws command_error when it
/// can't be started.
pid_t spawn(const spawn_options&, const watcher&);

/// 0-255, or 128 + the signal, of a status that wait gave.
int exit_status(int wait_status) noexcept;

/// Whether it has ended, with its wait status; the rest of its group is killed then, and its watch is over. Waits when
/// asked to.
std::optional<int> reap(pid_t, const watcher&, bool wait);

/// The process group of a spawned command, for callers that stop it gracefully. A shell wrapper dies of SIGTERM while
/// the program that it started is still finishing its work, so such a command has ended only when its whole group has.
class process_group {
 public:
  process_group() = default;
  explicit process_group(pid_t leader) : id_(leader) {}
  pid_t id() const { return id_; }
  /// Signals every member, and the groups that they have created. Does nothing before the command has started or after
  /// try_reap() has returned its status.
  void signal(int);
  /// If true, the command may end without a SIGCHLD: call try_reap() every `group_poll_interval`.
  bool got_sigterm() const { return got_sigterm_; }
  /// Like reap() without waiting, except that it lets the group finish after SIGTERM.
  std::optional<int> try_reap(const watcher&);

 private:
  pid_t id_ = -1;
  bool got_sigterm_ = false;
};
inline constexpr std::chrono::milliseconds group_poll_interval(50);

/// What ended as a child of this process and is none of its commands: as process 1 of a container it gets what others
/// leave behind.
void reap_orphans();

void close_descriptors_from(int first);

/// The soft limit of open files becomes the hard one, for this process; its commands get the old one.
void raise_descriptor_limit() noexcept;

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
  /// up.
  void ignore_reloads(bool on) { ignores_reloads_ = on; }

 private:
  int fd_ = -1;
  bool had_terminal_ = false, ignores_reloads_ = false;
};

}  // namespace coterie::command
