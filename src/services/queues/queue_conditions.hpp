// The health conditions of queues. Every node finds the same ones in its own copy of the state.
#pragma once

#include <string>

#include "kernel/log/replica.hpp"
#include "services/queues/protocol.hpp"
#include "services/queues/queue.hpp"
#include "wire/conditions.hpp"

namespace coterie::engine {

/// Returns the text for queue_info::warning: the summary of the queue's first warning, apart from dead letters.
std::string warning_of(const machine::queue&, const wire::queue_info&, const replica&);

/// Adds one condition for each code that applies to any queue.
void add_queue_conditions(const replica&, wire::conditions&);

}  // namespace coterie::engine
