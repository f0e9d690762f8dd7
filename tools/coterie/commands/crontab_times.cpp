#include "commands/crontab_times.hpp"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <stdexcept>
#include <utility>

#include <fmt/format.h>

namespace coterie::command {

namespace {

constexpr std::size_t longest_expression = 1'024;  // that jobs take

struct time_field {
  std::string_view name;
  int min, max;
  std::string_view names;  ///< three letters for each value, from `min` on
};
constexpr std::array<time_field, 5> time_fields{{{"minute", 0, 59, ""},
                                                 {"hour", 0, 23, ""},
                                                 {"day of month", 1, 31, ""},
                                                 {"month", 1, 12, "JANFEBMARAPRMAYJUNJULAUGSEPOCTNOVDEC"},
                                                 {"weekday", 0, 7, "SUNMONTUEWEDTHUFRISATSUN"}}};

struct time_values {
  std::uint64_t bits = 0;  ///< bit v: value v
  std::string text;        ///< as an expression has it
  bool starred = false;    ///< begins with `*`
};

[[noreturn]] void refuse_times(const std::string& why) { throw std::invalid_argument(why); }

std::string in_words(const time_field& f, int value) {
  if (f.names.empty()) return fmt::format("{}", value);
  return std::string(f.names.substr(static_cast<std::size_t>(value - f.min) * 3, 3));
}

bool read_number(std::string_view text, int& to) {
  const auto r = std::from_chars(text.data(), text.data() + text.size(), to);
  return r.ec == std::errc{} && r.ptr == text.data() + text.size();
}

int value_in(const time_field& f, std::string_view text) {
  int value = 0;
  if (read_number(text, value) && value >= f.min && value <= f.max) return value;
  std::string name(text);
  std::transform(name.begin(), name.end(), name.begin(),
                 [](char c) { return c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c; });
  for (value = f.min; !f.names.empty() && value <= f.max; ++value)
    if (in_words(f, value) == name) return value;
  refuse_times(fmt::format("{} '{}' is not {}-{}{}", f.name, text, f.min, f.max, f.names.empty() ? "" : " or a name"));
}

/// A part of a field's list: `*`, `a` or `a-b`, the first and the last also with a step.
void add_values(const time_field& f, std::string_view part, time_values& to) {
  if (part.find('~') != part.npos)
    refuse_times(fmt::format("choosing a random {} from {} is not supported: specify a fixed value", f.name, part));
  const auto slash = part.find('/');
  const auto range = part.substr(0, slash);
  const auto dash = range.find('-');
  const bool all = range == "*";
  int low = f.min, high = f.max, step = 1;
  if (!all) {
    low = high = value_in(f, range.substr(0, dash));
    if (dash != range.npos) high = value_in(f, range.substr(dash + 1));
    if (f.max == 7 && high == 0 && low > 0) high = 7;  // SAT-SUN
    if (low > high)
      refuse_times(fmt::format("{} {} runs backwards: write {}-{},{}-{}", f.name, range, low, f.max, f.min, high));
  }
  if (slash != part.npos) {
    const auto said = part.substr(slash);
    if (!read_number(said.substr(1), step) || step < 1)
      refuse_times(fmt::format("{} {} has a step that is not a positive number", f.name, part));
    if (!all && dash == range.npos)
      refuse_times(fmt::format("{} {} has a step without a range: write {}-{}{}", f.name, part, low, f.max, said));
  }
  if (step > high - low) high = low;  // jobs have no such steps
  for (int v = low; v <= high; v += step) to.bits |= std::uint64_t{1} << v;
  if (!to.text.empty()) to.text += ',';
  to.text += all && high > low ? "*" : in_words(f, low) + (high > low ? "-" + in_words(f, high) : "");
  if (step > 1 && high > low) to.text += fmt::format("/{}", step);
}

time_values values_of(const time_field& f, std::string_view text) {
  time_values r;
  r.starred = text.starts_with('*');
  for (std::size_t at = 0; at <= text.size();) {
    const auto end = std::min(text.find(',', at), text.size());
    add_values(f, text.substr(at, end - at), r);
    at = end + 1;
  }
  return r;
}

/// "MON-FRI,SUN", or with a suffix "MON#1,TUE#1".
std::string weekdays_in_words(std::uint64_t bits, const std::string& suffix = {}) {
  const auto has = [&](int day) { return day <= 7 && (bits >> day & 1) != 0; };
  std::string text;
  for (int day = 1; day <= 7; ++day) {
    if (!has(day)) continue;
    if (!text.empty()) text += ',';
    text += in_words(time_fields[4], day) + suffix;
    if (!suffix.empty() || !has(day + 1) || !has(day + 2)) continue;
    while (has(day + 1)) ++day;
    text += "-" + in_words(time_fields[4], day);
  }
  return text;
}

/// Day of month and day of week of an expression. Cron takes days that match either field, but when one of them begins
/// with `*`, days that match both.
std::pair<std::string, std::string> days_of(const time_values& dates, const time_values& weekdays) {
  constexpr std::uint64_t each_date = 0xfffffffe, each_weekday = 0xff, sunday = 0x81;
  const bool both = dates.starred || weekdays.starred;
  const auto of_week = (weekdays.bits & sunday) != 0 ? weekdays.bits | sunday : weekdays.bits;
  const bool any_date = dates.bits == each_date, any_weekday = of_week == each_weekday;
  if (both ? any_date && any_weekday : any_date || any_weekday) return {"*", "?"};
  if (any_weekday) return {dates.text, "?"};
  const auto names = weekdays_in_words(of_week);
  if (any_date) return {"?", names};
  if (!both)
    refuse_times(fmt::format(
        "cron runs this line on days {} of the month and on each {}, but a job supports only one of these fields: "
        "write two lines, each with * for the other field; a day that matches both then has two runs",
        dates.text, names));
  for (int week = 1; week <= 5; ++week)  // */32,1-7 with a weekday is known as "the first Monday"
    if (dates.bits == (std::uint64_t{0xfe} << 7 * (week - 1) & each_date))
      return {"?", weekdays_in_words(of_week, fmt::format("#{}", week))};
  refuse_times(
      fmt::format("cron runs this line on days {} of the month that are {}, but a job supports only one of these "
                  "fields: write * for one, and let the command test it, e.g. [ \"$(date +\\%u)\" = 1 ] && ...",
                  dates.text, names));
}

}  // namespace

std::string job_times_of(const std::array<std::string_view, 5>& fields) {
  std::array<time_values, 5> v;
  for (std::size_t i = 0; i < v.size(); ++i) v[i] = values_of(time_fields[i], fields[i]);
  const auto& [minutes, hours, dates, months, weekdays] = v;
  const auto [date, weekday] = days_of(dates, weekdays);
  auto text = fmt::format("0 {} {} {} {} {}", minutes.text, hours.text, date, months.text, weekday);
  if (text.size() > longest_expression)
    refuse_times(fmt::format("the schedule has more than {} characters: use ranges to shorten it", longest_expression));
  return text;
}

}  // namespace coterie::command
