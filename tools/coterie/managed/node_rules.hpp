// The decisions of a managed node's own process, as a pure function (decision 0037). `managed_node.cpp` reads the facts
// and acts on the phase, and tests/model/managed.cpp enumerates the function. It must not use files, clocks or
// requests.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

namespace coterie::command::node_rules {

using time_point = std::chrono::steady_clock::time_point;

enum class phase : std::uint8_t {
  serving,
  lingering,          ///< No process is attached, and it announces its stop.
  idle,               ///< It has lingered for so long that it serves again.
  keeping_last_copy,  ///< Its files were deleted while it was in use, so only a signal stops it.
  stopping_unused,    ///< It keeps the users lock, so that a new process waits for the exit and then launches a node.
  stopping_signalled,
  standing_by,  ///< It was stopped for an update, and has released the node lock.
  resuming,     ///< No other node has started, so it tries to take that lock back.
  exiting,
};

struct facts {
  time_point now{};
  std::chrono::milliseconds linger{};
  std::optional<time_point> signalled{};  ///< When it received SIGTERM or SIGINT.
  bool has_stopped = false;

  // While it runs
  bool is_used = false;
  bool is_stop_requested = false;  ///< The linger time has been cancelled.
  bool has_signalled_process = false;
  bool has_deleted_data = false;  ///< It is needed only if needs_health() returns true.

  // After it has stopped
  bool is_entrance_held = false;
  bool has_successor = false;  ///< The flag of the node lock is set.
};

struct state {
  phase in = phase::serving;
  time_point last_used{};
};

/// Returns true if the next decision depends on `facts::has_deleted_data`, which costs a request.
bool needs_health(const state&, const facts&);

state decide(const state&, const facts&);

}  // namespace coterie::command::node_rules
