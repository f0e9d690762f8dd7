// Registers the command runners of `coterie run`. This is not part of the public API, because an application cannot
// kill its callbacks. The CLI includes this header, so it must not expose the node's internals.
#pragma once

#include <string_view>

#include "coterie/jobs.hpp"

namespace coterie::detail {

/// Works like job_service::register_runner(), for a callback that always returns within a bounded time after a stop
/// request. A cancelled run therefore stays active until the callback returns.
subscription register_bounded_runner(const job_service&, std::string_view key, job_service::runner);

}  // namespace coterie::detail
