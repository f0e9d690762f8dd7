#include "shell/local_times.hpp"

#include <fmt/format.h>

#include "shell/output.hpp"

namespace coterie::command {

local_times::local_times(std::string_view zone)
    : rules_(zones::load_zone(zones::system_folder(), zone).value_or(calendar::zone_rules::utc())),
      is_utc_(zone == "UTC") {}

std::string local_times::rfc3339(wall_time t) const {
  const auto offset = rules_.offset_at(std::chrono::floor<std::chrono::seconds>(t));
  auto text = coterie::rfc3339(t + offset);
  text.pop_back();
  const auto minutes = std::chrono::abs(std::chrono::floor<std::chrono::minutes>(offset)).count();
  return text + fmt::format("{}{:02}:{:02}", offset < offset.zero() ? '-' : '+', minutes / 60, minutes % 60);
}

std::string local_times::human(wall_time t) const {
  if (is_utc_) return render::human(t);
  auto text = rfc3339(t);
  text[10] = ' ';
  text.insert(text.size() - 6, " ");
  return text;
}

}  // namespace coterie::command
