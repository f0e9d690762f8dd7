// Registers the command runners of `coterie run`. This is not part of the public API, because an application cannot
// kill its callbacks. The CLI includes this header, so it must not expose the node's internals.
#pragma once

#include <functional>
#include <stop_token>
#include <string_view>

#include "coterie/jobs.hpp"

namespace coterie::detail {

/// Unlike the run's own token, `cancelled` is triggered only by an explicit cancellation.
using cancellable_runner = std::function<job_result(const job_run&, const std::stop_token& cancelled)>;

/// Works like job_service::register_runner(), for a callback that always returns within a bounded time after an
/// explicit cancellation. A cancelled run therefore stays active until the callback returns.
subscription register_bounded_runner(const job_service&, std::string_view key, cancellable_runner);

}  // namespace coterie::detail
