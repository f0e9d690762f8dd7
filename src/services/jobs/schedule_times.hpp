// Computes a schedule's next times for clients that run local jobs themselves.
#pragma once

#include "kernel/context.hpp"
#include "services/jobs/protocol.hpp"

namespace coterie::engine {

result<wire::schedule_times> next_schedule_times(const context&, const wire::get_schedule_times&);

}  // namespace coterie::engine
