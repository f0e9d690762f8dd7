// The five fields of a crontab's line as an expression of jobs (docs/services/jobs.md, Schedules). Pure; knows no
// zones.
#pragma once

#include <array>
#include <string>
#include <string_view>

namespace coterie::command {

/// Minute, hour, day of month, month and weekday. Throws std::invalid_argument, with what to do, for what is wrong and
/// for what cron can say and jobs can't.
std::string job_times_of(const std::array<std::string_view, 5>& fields);

}  // namespace coterie::command
