// What ends a command: a sentence for people, and an exit status for scripts. Knows no node.
#pragma once

#include <chrono>
#include <cstdint>
#include <stdexcept>
#include <string>

#include "base/result.hpp"

namespace coterie::command {

using ms = std::chrono::milliseconds;

/// What the command ends with.
enum status : int {
  ok = 0,
  failed = 1,
  wrong_usage = 2,
  no_node = 3,
  no_quorum = 4,
  timed_out = 5,
  held = 6,
  unknown_outcome = 7,
  own_error = 100,  ///< of `lock exec`, added to the above
};

/// Ends the command: a sentence ("what happened: what to do") and an exit status.
class command_error : public std::runtime_error {
 public:
  command_error(int s, const std::string& text, errc code = {}) : std::runtime_error(text), status_(s), code_(code) {}
  int exit_status() const { return status_; }
  /// As a call in C++ would fail; zero when only the command knows this error.
  errc code() const { return code_; }

  bool has_stopped_node = false;         ///< The request caused an internal error, so the command must not repeat it.
  std::uint64_t earlier_entry = 0;       ///< The first entry that was stored with the request's idempotency key, or 0.
  std::uint64_t last_earlier_entry = 0;  ///< The last such entry of a journal, or 0.

 private:
  int status_;
  errc code_;
};

/// What an errno says.
std::string reason(int error);
int status_of(errc) noexcept;
/// For scripts. Where the exit status stands for a code, it is that one: both say whether anything was done.
errc code_to_tell(const command_error&) noexcept;
/// Zero for an exception that has none of ours.
errc code_of(const std::exception&) noexcept;
command_error error_of(const failure&);
/// Whatever was thrown, as it ends the command.
command_error error_of(const std::exception&);
/// Returns the error of a command that failed after some of its steps took effect; `progress` says which. An exit
/// status that would let a script assume that nothing was done becomes `unknown_outcome`.
command_error partly_done(const command_error&, const std::string& progress);
[[noreturn]] void raise(const failure&);
[[noreturn]] void raise(const error&);  ///< what the C++ API threw

}  // namespace coterie::command
