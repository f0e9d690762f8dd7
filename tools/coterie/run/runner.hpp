// Runners that are commands.
#pragma once

#include "commands.hpp"
#include "coterie/jobs.hpp"
#include "run/log.hpp"

namespace coterie::command {

/// Runs it on this thread, until it has ended. It is stopped when the run is, or when its time is over. Once it is
/// `cancelled`, this no longer waits for processes that cannot be signalled.
job_result run_command(const runner_options&, const job_run&, const std::stop_token& cancelled, command_output&);

}  // namespace coterie::command
