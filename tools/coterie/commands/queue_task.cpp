#include "commands/queue_task.hpp"

#include <algorithm>
#include <csignal>
#include <utility>

#include <sysexits.h>

#include "commands/queue_environment.hpp"

namespace coterie::command {

bool queue_task::can_begin(std::chrono::nanoseconds grace) const {
  return !command_ && !stopped_ && until_.left() > grace;
}

void queue_task::begin(const queue_work_options& o, const std::filesystem::path& socket, shared_output& output) {
  const auto line = to_json(o.name, entry_).dump(-1, ' ', false, json::error_handler_t::replace) + "\n";
  std::string().swap(entry_.item.message);  // what this process has makes each fork slower
  spawn_options s;
  s.command = o.command;
  s.environment = delivery_environment(o.name, entry_, socket);
  s.not_inherited = {"TRACEPARENT", "TRACESTATE"};  // The worker's own trace is not that of the entry.
  command_.emplace(std::move(s), line, output);
  // The extra byte lets the cluster discard an oversized result instead of storing a part of it.
  if (o.stores_result) command_->capture_output(machine::max_result_bytes + 1);
}

void queue_task::renew(clock_pair until) {
  if (!lost_) until_ = until;
}

void queue_task::stop() {
  if (command_ && command_->end()) return;
  if (!std::exchange(stopped_, true) && command_) command_->signal(SIGTERM);
}

void queue_task::lose() {
  lost_ = true;
  stop();
}

std::chrono::nanoseconds queue_task::keep_deadline(std::chrono::nanoseconds grace) {
  const auto left = until_.left(), to_kill = grace / 10;  // the kernel needs a moment, too
  if (left > grace) return left - grace;
  if (command_) stop();  // one that has not begun may wait for a renewal
  if (left > to_kill) return left - to_kill;
  lose();
  if (command_) command_->signal(SIGKILL);
  return grace;
}

std::optional<machine::entry_end> queue_task::outcome() const {
  using enum machine::work_outcome;
  machine::entry_end end{entry_.id, entry_.fence, handed_back};
  if (!command_) return stopped_ ? std::optional(end) : std::nullopt;
  const auto& ended = command_->end();
  if (!ended) return std::nullopt;
  if (ended->start_error) return end;
  const int status = ended->exit_status();
  end.what = status == EX_DATAERR ? refused : was_signalled() ? handed_back : status == 0 ? done : failed;
  if (end.what == done) end.message = command_->captured_output();
  if (end.what == done || end.what == handed_back) return end;
  end.message = command_->failure_message();
  return end;
}

bool queue_task::has_quit() const {
  return command_ && command_->end() && was_signalled() && command_->end()->exit_status() == 0;
}

bool queue_task::was_refused_lock() const {
  return command_ && command_->end() && !was_signalled() &&
         command_->end()->exit_status() == own_error + status_of(errc::passive);
}

}  // namespace coterie::command
