// The terms in which passivation and shutdown drain the work that services have handed to the application.
#pragma once

#include <cstdint>

#include "base/result.hpp"
#include "base/time.hpp"

namespace coterie::engine {

/// How long a passivation waits for a job run after it has asked the run to stop.
inline constexpr duration run_grace = std::chrono::seconds(2);

/// Activation enters the first two stages in order, and passivation the next four, some of which it may skip.
enum class work_stage : std::uint8_t {
  activating,   ///< The node accepts calls for work, but the activation can still fail.
  active,       ///< The activation is complete.
  draining,     ///< No new work starts, and work in progress continues.
  passive,      ///< As above, and the application's locks end.
  interrupted,  ///< The drain time is over, so work in progress is asked to stop.
  overdue,      ///< The passivation no longer waits for job runs. Only pending() receives this stage.
  stopping,     ///< The node stops or leaves: no new work starts, and all work is asked to stop at once.
};

/// Returns the error for callers that a stage turns away.
inline failure refusal_in(work_stage stage) {
  return stage == work_stage::stopping ? failure{errc::closed, "the node is stopping"}
                                       : failure{errc::passive, "this node is passive"};
}

/// What a drain still has to wait for.
struct pending_work {
  /// The application may rely on the lease of the node's session, so the session must not be closed.
  bool leased = false;
  /// An outcome has to reach the log before the session ends.
  bool unreported = false;
  /// Work is in progress that the cluster repeats or records as lost if the node stops waiting for it.
  bool running = false;
  /// Work is in progress that needs neither a quorum nor an active node. Only a shutdown waits for it.
  bool local = false;
  /// Running work will be killed after a grace period, and would overlap with its successor if the session were closed.
  bool bounded = false;
};

}  // namespace coterie::engine
