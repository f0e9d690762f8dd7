// How long a caller waits for a lock of either kind.
#pragma once

#include <algorithm>
#include <optional>
#include <string>

#include "kernel/context.hpp"
#include "services/locks/protocol.hpp"

namespace coterie::engine {

inline bool is_try_lock(const wire::acquire_lock& a) { return a.wait && *a.wait <= 0ms; }

struct wait_limits {
  static constexpr duration check_period = 100ms;
  static constexpr duration unused_grant = 500ms;  ///< A try-lock waits this long for such a grant, plus round trips.
  static constexpr std::chrono::milliseconds unlimited = 24h * 365 * 50;  ///< A longer wait could overflow the clock.

  wait_limits(const wire::acquire_lock& a, duration timeout, instant now)
      : since(now), until(a.wait && *a.wait > 0ms && *a.wait < unlimited ? now + *a.wait : never), quorum(timeout) {}

  /// Returns when to check again, or nullopt if the wait has timed out. A request that is in flight gets one more
  /// period, because its own error is more precise.
  std::optional<instant> next_check(const context& ctx, bool has_quorum, bool is_in_flight) const {
    const auto now = ctx.now.steady;
    const auto quorum_deadline = std::max(since, ctx.had_quorum) + quorum;
    if (now >= until || (!has_quorum && now >= quorum_deadline + (is_in_flight ? check_period : 0ms)))
      return std::nullopt;
    return std::min(until, std::max(quorum_deadline, now + check_period));
  }

  instant since;
  instant until;    ///< The end of the caller's own timeout.
  duration quorum;  ///< The longest time for which the caller waits without a quorum.
};

/// The error of a wait that has timed out without a quorum.
inline failure no_quorum_for_lock() {
  return {errc::no_quorum,
          "this node had no contact with a majority of the voters while waiting: the lock was not acquired; see "
          "coterie status"};
}

/// The error of a wait that has timed out although the log has granted the lock.
inline failure no_renewal_for_lock(const std::string& name) {
  return {errc::held,
          name + " was not acquired in time, because this node's lease awaits a renewal: retry with a longer timeout"};
}

}  // namespace coterie::engine
