// Converts other cron dialects to Quartz syntax (docs/services/jobs.md, Schedules). Every interface that
// accepts an expression converts it first, because the replicated log holds only what all versions can parse.
#pragma once

#include <string>
#include <string_view>

#include "base/result.hpp"

namespace coterie::calendar {

/// Converts a macro such as `@daily`, or `minute hour day-of-month month day-of-week` as a crontab interprets it, to
/// Quartz syntax. With more than five fields, it only replaces an unambiguous `*` in a day field with `?`, and does not
/// validate the result.
///
/// Fails with errc::bad_cron if the expression is incomplete, invalid or ambiguous. failure::first is the byte position
/// of the offending part, and failure::second is its length.
result<std::string> normalize_cron(std::string_view text);

/// Returns a warning if a valid expression of six or seven fields numbers its weekdays, which other dialects read as
/// different days. Otherwise, it returns an empty string.
std::string cron_warning(std::string_view text);

}  // namespace coterie::calendar
