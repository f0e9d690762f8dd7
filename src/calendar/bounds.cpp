#include "calendar/bounds.hpp"

#include <fmt/format.h>

#include "base/limit_kind.hpp"

namespace coterie::calendar {

namespace {
using date = std::chrono::year_month_day;
// Every schedule lies between these days.
constexpr std::chrono::sys_days earliest(date(std::chrono::year(1970) / 1 / 1)),
    latest(date(std::chrono::year(2200) / 1 / 1));
}  // namespace

std::uint32_t number_of(const day_off& d) {
  const auto* one = std::get_if<date>(&d);
  const auto md = one != nullptr ? one->month() / one->day() : std::get<std::chrono::month_day>(d);
  const auto y = one != nullptr ? static_cast<std::uint32_t>(int(one->year())) : 0;
  return y << 16 | unsigned(md.month()) << 8 | unsigned(md.day());
}

std::optional<day_off> day_of(std::uint32_t n) {
  const auto md = std::chrono::month(n >> 8 & 0xff) / std::chrono::day(n & 0xff);
  if (n >> 16 == 0) return md.ok() ? std::optional<day_off>(md) : std::nullopt;
  const auto d = std::chrono::year(static_cast<int>(n >> 16)) / md;
  return d.ok() ? std::optional<day_off>(d) : std::nullopt;
}

result<void> validate(const bounds& b) {
  if (b.begin && b.end && *b.end <= *b.begin)
    return fail(errc::bad_argument, "the schedule ends before it begins: give a later end time");
  if (b.except.size() > bounds::most_days)
    return fail_too_large(
        fmt::format("{} days are excluded, at most {} are allowed", b.except.size(), bounds::most_days));
  for (const auto& d : b.except)
    if (const auto* one = std::get_if<date>(&d);
        !std::visit([](const auto& x) { return x.ok(); }, d) || (one != nullptr && *one < date(earliest)))
      return fail(errc::bad_argument, "an excluded day is not a valid date: use a date such as 2026-12-24 or 12-24");
  return {};
}

wall_time days_off::begin_of(std::chrono::sys_days d) const {
  const auto midnight = zone_.to_utc(std::chrono::local_seconds(std::chrono::seconds(d.time_since_epoch())));
  return midnight.what == local_info::kind::gap ? midnight.second : midnight.first;
}

days_off::span days_off::span_of(std::chrono::sys_days d) const {
  return {begin_of(d), begin_of(d + std::chrono::days(1))};
}

// Where clocks are set back over midnight a date comes twice: what follows its end is the next day's.
std::chrono::sys_days days_off::day_of(wall_time t) const {
  const auto local = zone_.to_local(std::chrono::floor<std::chrono::seconds>(t));
  const std::chrono::sys_days d(std::chrono::floor<std::chrono::days>(local.time_since_epoch()));
  return t < begin_of(d + std::chrono::days(1)) ? d : d + std::chrono::days(1);
}

std::optional<days_off::span> days_off::at(wall_time t) const {
  if (days_.empty()) return std::nullopt;
  const auto when = day_of(t);
  const date today(when);
  const bool off = std::ranges::any_of(days_, [&](const day_off& d) {
    const auto* one = std::get_if<date>(&d);
    return one != nullptr ? *one == today : std::get<std::chrono::month_day>(d) == today.month() / today.day();
  });
  return off ? std::optional(span_of(when)) : std::nullopt;
}

std::vector<days_off::span> days_off::between(wall_time from, wall_time to) const {
  if (days_.empty() || from > to) return {};
  const auto begin = day_of(std::clamp<wall_time>(from, earliest, latest));
  const auto end = day_of(std::clamp<wall_time>(to, earliest, latest));
  std::vector<std::chrono::sys_days> found;
  const auto add = [&](const date& d) {
    if (d.ok() && std::chrono::sys_days(d) >= begin && std::chrono::sys_days(d) <= end) found.emplace_back(d);
  };
  for (const auto& d : days_) {
    if (const auto* one = std::get_if<date>(&d)) {
      add(*one);
      continue;
    }
    for (auto y = date(begin).year(); y <= date(end).year(); ++y) add(y / std::get<std::chrono::month_day>(d));
  }
  std::ranges::sort(found);
  found.erase(std::unique(found.begin(), found.end()), found.end());
  std::vector<span> out;
  out.reserve(found.size());
  for (const auto d : found) out.push_back(span_of(d));
  return out;
}

}  // namespace coterie::calendar
