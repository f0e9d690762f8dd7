// Runners that are commands.
#pragma once

#include "commands.hpp"
#include "coterie/jobs.hpp"
#include "run/log.hpp"

namespace coterie::command {

/// Runs it on this thread, until it has ended. It is stopped when the run is, or when its time is over.
job_result run_command(const runner_options&, const job_run&, command_output&);

}  // namespace coterie::command
