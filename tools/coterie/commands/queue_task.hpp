// An entry that `queue work` was given, and the command that does it. It keeps the entry's deadline itself: whatever
// becomes of the node, the command does not outlive it. Knows no connection.
#pragma once

#include <chrono>
#include <optional>

#include "commands/queue.hpp"
#include "connection/lease_clocks.hpp"
#include "services/queues/protocol.hpp"
#include "shell/piped_command.hpp"

namespace coterie::command {

class queue_task {
 public:
  queue_task(wire::queue_entry e, clock_pair until) : entry_(std::move(e)), until_(until) {}

  std::uint64_t id() const { return entry_.id; }
  std::uint64_t fence() const { return entry_.fence; }
  /// Null until it has begun.
  piped_command* command() { return command_ ? &*command_ : nullptr; }

  /// It has not begun, and more than the grace is left of its lease.
  bool can_begin(std::chrono::nanoseconds grace) const;
  /// Throws command_error if no process can be created.
  void begin(const queue_work_options&, const std::filesystem::path& socket, shared_output&);
  void renew(clock_pair until);
  /// The command gets SIGTERM, or never begins. One that has ended keeps its outcome.
  void stop();
  /// The same, and no renewal counts any more.
  void lose();
  /// Stops the command when only the grace is left, and kills it just before the deadline. Gives the time until it has
  /// to be called again.
  std::chrono::nanoseconds keep_deadline(std::chrono::nanoseconds grace);
  /// Returns the entry's outcome, once it is known.
  std::optional<machine::entry_end> outcome() const;
  /// Returns true if the command has exited with 0 after a signal, so that it may have left its work unfinished.
  bool has_quit() const;
  /// Returns true if the command has failed with the exit status of a `lock exec` whose request was refused.
  bool was_refused_lock() const;

 private:
  /// The command must have ended.
  bool was_signalled() const { return stopped_ || command_->end()->service_signal != 0; }

  wire::queue_entry entry_;
  clock_pair until_;
  std::optional<piped_command> command_;
  bool stopped_ = false, lost_ = false;
};

}  // namespace coterie::command
