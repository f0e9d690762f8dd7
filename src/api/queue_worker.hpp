// A worker of a queue in this process: it takes what the engine gives it to the host's handler, and tells how each
// entry ended. Knows threads and stop tokens, and nothing of which entry is next.
#pragma once

#include "api/core/node_core.hpp"
#include "coterie/queue.hpp"

namespace coterie::detail {

/// See queue::work.
result<subscription> start_worker(std::shared_ptr<node_core>, std::string queue_name, delivery_handler,
                                  std::uint32_t at_a_time, executor);

}  // namespace coterie::detail
