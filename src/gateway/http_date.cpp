#include "gateway/http_date.hpp"

#include <string_view>

#include <fmt/format.h>

namespace coterie::gateway {

// The names must not depend on the application's locale.
const std::string& http_date::at(wall_time t) {
  constexpr std::string_view weekdays = "SunMonTueWedThuFriSat", months = "JanFebMarAprMayJunJulAugSepOctNovDec";
  constexpr std::size_t letters = 3;
  const auto now = std::chrono::floor<std::chrono::seconds>(t);
  if (now == second_) return text_;
  const auto day = std::chrono::floor<std::chrono::days>(t);
  const std::chrono::year_month_day date(day);
  const auto second = (t - day) / 1s;
  text_ = fmt::format("{}, {:02} {} {} {:02}:{:02}:{:02} GMT",
                      weekdays.substr(letters * std::chrono::weekday(day).c_encoding(), letters),
                      static_cast<unsigned>(date.day()),
                      months.substr(letters * (static_cast<unsigned>(date.month()) - 1), letters),
                      static_cast<int>(date.year()), second / 3'600, second / 60 % 60, second % 60);
  second_ = now;
  return text_;
}

}  // namespace coterie::gateway
