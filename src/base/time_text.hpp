// Times as texts, in UTC. Not by fmt/chrono.h, whose version 9 writes a time point in the machine's zone.
#pragma once

#include <string>

#include "base/time.hpp"

namespace coterie {

/// 2026-02-03T04:05:06Z; with milliseconds where it has any.
std::string rfc3339(wall_time);
/// 2026-02-03
std::string utc_day(wall_time);
/// 2026-02-03 04:05 UTC
std::string utc_minute(wall_time);

}  // namespace coterie
