// Decides which runs are aborted if they ignore a cancellation, and times the grace periods of a node's own runs.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <utility>

#include "base/time.hpp"
#include "kernel/drain.hpp"
#include "services/jobs/jobs.hpp"

namespace coterie::engine {

/// Another attempt of a run with rerun_if_lost must not start before the code of this one has returned.
inline bool may_abort(const machine::machine& m, const machine::job_run_record& run) {
  const auto* job = jobs_in(m).find(run.job);
  return job == nullptr || !job->config.rerun_if_lost;
}

class cancelled_runs {
 public:
  /// Starts the run's grace period if the cancellation was explicit.
  void add(const machine::machine& m, const machine::job_run_record& run, instant now) {
    if (run.cancelled_explicitly && may_abort(m, run)) due_.emplace_back(now + run_grace, run.fence);
  }
  instant next_wake() const { return due_.empty() ? never : due_.front().first; }
  /// Returns the fencing token of a run whose grace period is over. The run may have finished since.
  std::optional<std::uint64_t> take_due(instant now) {
    if (next_wake() > now) return std::nullopt;
    const auto fence = due_.front().second;
    due_.pop_front();
    return fence;
  }

 private:
  std::deque<std::pair<instant, std::uint64_t>> due_;
};

}  // namespace coterie::engine
