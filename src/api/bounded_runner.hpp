// Registers the command runners of `coterie run`. This is not part of the public API, because an application cannot
// kill its callbacks. The CLI includes this header, so it must not expose the node's internals.
#pragma once

#include <functional>
#include <stop_token>
#include <string_view>

#include "coterie/jobs.hpp"

namespace coterie::detail {

/// Unlike the run's own token, `abandoned` is triggered only when the run is abandoned.
using cancellable_runner = std::function<job_result(const job_run&, const std::stop_token& abandoned)>;

/// Works like job_service::register_runner(), for a callback that always returns within a bounded time after a stop
/// request. A stopping node therefore keeps the run active for as long as it can.
subscription register_bounded_runner(const job_service&, std::string_view key, cancellable_runner);

}  // namespace coterie::detail
