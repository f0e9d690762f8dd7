#include "base/time_text.hpp"

#include <fmt/format.h>

namespace coterie {

namespace {
auto time_of_day(wall_time t) { return std::chrono::hh_mm_ss(t - std::chrono::floor<std::chrono::days>(t)); }
}  // namespace

std::string rfc3339(wall_time t) {
  const auto h = time_of_day(t);
  const auto part = h.subseconds().count();
  return fmt::format("{}T{:02}:{:02}:{:02}{}Z", utc_day(t), h.hours().count(), h.minutes().count(), h.seconds().count(),
                     part == 0 ? "" : fmt::format(".{:03}", part));
}

std::string utc_day(wall_time t) {
  const std::chrono::year_month_day d(std::chrono::floor<std::chrono::days>(t));
  return fmt::format("{:04}-{:02}-{:02}", int{d.year()}, unsigned{d.month()}, unsigned{d.day()});
}

std::string utc_minute(wall_time t) {
  const auto h = time_of_day(t);
  return fmt::format("{} {:02}:{:02} UTC", utc_day(t), h.hours().count(), h.minutes().count());
}

}  // namespace coterie
