// A job's definition as the arguments of `coterie job add`.
#pragma once

#include <string>
#include <vector>

#include "services/jobs/types.hpp"

namespace coterie::command {

/// Converts the VALUE of `--param KEY=VALUE` to a boolean, an integer or a string.
machine::job_param param_of(const std::string&);

/// Returns the shell command that schedules this job. It omits the options that have their default values.
std::string add_command(const std::string& id, const machine::job_config&, bool is_local);

/// Returns the options in which two definitions differ, such as "--cron".
std::vector<std::string> differing_options(const machine::job_config&, const machine::job_config&);

}  // namespace coterie::command
