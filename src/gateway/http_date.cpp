#include "gateway/http_date.hpp"

#include <fmt/chrono.h>

namespace coterie::gateway {

// fmt ignores the application's locale.
const std::string& http_date::at(wall_time t) {
  const auto now = std::chrono::floor<std::chrono::seconds>(t);
  if (now == second_) return text_;
  text_ = fmt::format("{:%a, %d %b %Y %T} GMT", fmt::gmtime(std::chrono::system_clock::to_time_t(now)));
  second_ = now;
  return text_;
}

}  // namespace coterie::gateway
