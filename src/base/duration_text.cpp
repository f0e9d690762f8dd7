#include "base/duration_text.hpp"

#include <charconv>
#include <cmath>

namespace coterie {

namespace {

constexpr double max_duration_ms = 3.2e14;

std::optional<double> milliseconds_per(std::string_view unit) {
  if (unit == "ms") return 1;
  if (unit == "s") return 1e3;
  if (unit == "m" || unit == "min") return 6e4;
  if (unit == "h") return 3.6e6;
  if (unit == "d") return 8.64e7;
  return std::nullopt;
}

}  // namespace

std::optional<std::chrono::milliseconds> parse_duration(std::string_view text) {
  double total = 0;
  for (bool is_first = true; is_first || !text.empty(); is_first = false) {
    double number = 0;
    const auto read = std::from_chars(text.data(), text.data() + text.size(), number);
    if (read.ec != std::errc{} || std::isnan(number) || number < 0) return std::nullopt;
    text.remove_prefix(static_cast<std::size_t>(read.ptr - text.data()));
    const auto unit = text.substr(0, text.find_first_of("0123456789."));
    text.remove_prefix(unit.size());
    const auto scale = milliseconds_per(is_first && unit.empty() && text.empty() ? "s" : unit);
    if (!scale) return std::nullopt;
    total += number * *scale;
  }
  if (total > max_duration_ms) return std::nullopt;
  return std::chrono::milliseconds(std::llround(total));
}

}  // namespace coterie
