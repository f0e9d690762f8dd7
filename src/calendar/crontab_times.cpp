#include "calendar/crontab_times.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdint>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "base/ascii.hpp"
#include "calendar/fields.hpp"

namespace coterie::calendar {

namespace {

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

struct day_fields {
  std::string of_month, of_week;
};

tl::unexpected<failure> refuse_times(std::string why) { return fail(errc::bad_cron, std::move(why)); }

/// Splits off up to six fields, which is enough to tell the two syntaxes apart.
std::vector<std::string_view> leading_fields(std::string_view text) {
  std::vector<std::string_view> parts;
  for (auto at = text.find_first_not_of(" \t"); at != text.npos && parts.size() <= time_fields.size();) {
    parts.push_back(text.substr(at, text.find_first_of(" \t", at) - at));
    at = text.find_first_not_of(" \t", at + parts.back().size());
  }
  return parts;
}

std::string in_words(const time_field& f, int value) {
  if (f.names.empty()) return fmt::format("{}", value);
  return std::string(f.names.substr(static_cast<std::size_t>(value - f.min) * 3, 3));
}

bool read_number(std::string_view text, int& to) {
  const auto r = std::from_chars(text.data(), text.data() + text.size(), to);
  return r.ec == std::errc{} && r.ptr == text.data() + text.size();
}

result<int> value_in(const time_field& f, std::string_view text) {
  int value = 0;
  if (read_number(text, value) && value >= f.min && value <= f.max) return value;
  std::string name(text);
  std::transform(name.begin(), name.end(), name.begin(),
                 [](char c) { return c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c; });
  for (value = f.min; !f.names.empty() && value <= f.max; ++value)
    if (in_words(f, value) == name) return value;
  return refuse_times(
      fmt::format("{} '{}' is not {}-{}{}", f.name, text, f.min, f.max, f.names.empty() ? "" : " or a name"));
}

/// A part of a field's list: `*`, `a` or `a-b`, the first and the last also with a step.
result<void> add_values(const time_field& f, std::string_view part, time_values& to) {
  if (part.find('~') != part.npos)
    return refuse_times(
        fmt::format("choosing a random {} from {} is not supported: specify a fixed value", f.name, part));
  const auto slash = part.find('/');
  const auto range = part.substr(0, slash);
  const auto dash = range.find('-');
  const bool all = range == "*";
  int low = f.min, high = f.max, step = 1;
  if (!all) {
    const auto first = value_in(f, range.substr(0, dash));
    if (!first) return tl::unexpected(first.error());
    const auto last = dash == range.npos ? first : value_in(f, range.substr(dash + 1));
    if (!last) return tl::unexpected(last.error());
    low = *first;
    high = *last;
    if (f.max == 7 && high == 0 && low > 0) high = 7;  // SAT-SUN
    if (low > high)
      return refuse_times(
          fmt::format("{} {} runs backwards: write {}-{},{}-{}", f.name, range, low, f.max, f.min, high));
  }
  if (slash != part.npos) {
    const auto said = part.substr(slash);
    if (!read_number(said.substr(1), step) || step < 1)
      return refuse_times(fmt::format("{} {} has a step that is not a positive number", f.name, part));
    if (!all && dash == range.npos)
      return refuse_times(
          fmt::format("{} {} has a step without a range: write {}-{}{}", f.name, part, low, f.max, said));
  }
  if (step > high - low) {  // jobs have no such steps
    high = low;
    step = 1;
  }
  for (int v = low; v <= high; v += step) to.bits |= std::uint64_t{1} << v;
  if (!to.text.empty()) to.text += ',';
  to.text += all && high > low ? "*" : in_words(f, low) + (high > low ? "-" + in_words(f, high) : "");
  if (step > 1) to.text += fmt::format("/{}", step);
  return {};
}

result<time_values> values_of(const time_field& f, std::string_view text) {
  time_values r;
  r.starred = text.starts_with('*');
  for (std::size_t at = 0; at <= text.size();) {
    const auto end = std::min(text.find(',', at), text.size());
    if (const auto ok = add_values(f, text.substr(at, end - at), r); !ok) return tl::unexpected(ok.error());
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
result<day_fields> days_of(const time_values& dates, const time_values& weekdays) {
  constexpr std::uint64_t each_date = 0xfffffffe, each_weekday = 0xff, sunday = 0x81;
  const bool both = dates.starred || weekdays.starred;
  const auto of_week = (weekdays.bits & sunday) != 0 ? weekdays.bits | sunday : weekdays.bits;
  const bool any_date = dates.bits == each_date, any_weekday = of_week == each_weekday;
  if (both ? any_date && any_weekday : any_date || any_weekday) return day_fields{"*", "?"};
  if (any_weekday) return day_fields{dates.text, "?"};
  const auto names = weekdays_in_words(of_week);
  if (any_date) return day_fields{"?", names};
  if (!both)
    return refuse_times(fmt::format(
        "cron runs this schedule on days {} of the month and on each {}, but a job supports only one of these fields: "
        "write two schedules, each with * for the other field; a day that matches both then has two runs",
        dates.text, names));
  for (int week = 1; week <= 5; ++week)  // */32,1-7 with a weekday is known as "the first Monday"
    if (dates.bits == (std::uint64_t{0xfe} << 7 * (week - 1) & each_date))
      return day_fields{"?", weekdays_in_words(of_week, fmt::format("#{}", week))};
  return refuse_times(fmt::format(
      "cron runs this schedule on days {} of the month that are {}, but a job supports only one of these "
      "fields: write * for one, and let the job test it, e.g. in a crontab with [ \"$(date +\\%u)\" = 1 ] && ...",
      dates.text, names));
}

constexpr std::array<std::pair<std::string_view, std::string_view>, 7> macros{{{"@hourly", "0 0 * * * ?"},
                                                                               {"@daily", "0 0 0 * * ?"},
                                                                               {"@midnight", "0 0 0 * * ?"},
                                                                               {"@weekly", "0 0 0 ? * SUN"},
                                                                               {"@monthly", "0 0 0 1 * ?"},
                                                                               {"@yearly", "0 0 0 1 JAN ?"},
                                                                               {"@annually", "0 0 0 1 JAN ?"}}};

/// Returns whether all dialects agree on the days that a weekday field means. They number the days differently, so only
/// the week after `#` may be a number, and only Quartz reads a lone `L` as Saturday.
bool names_its_weekdays(std::string_view field) {
  std::size_t letters = 0;
  char previous = 0;
  for (const char c : lowered(field) + ',') {
    const bool is_letter = c >= 'a' && c <= 'z', is_week = previous == '#';
    if (!is_letter && (letters == 1 || (c != ',' && c != '-' && c != '#' && !is_week))) return false;
    letters = is_letter ? letters + 1 : 0;
    previous = c;
  }
  return true;
}

/// Spring and BullMQ write `*` for the unrestricted day field, where Quartz requires `?`.
std::string with_question_mark(std::string_view text, std::string_view of_month, std::string_view of_week) {
  std::string quartz(text);
  const auto replace = [&](std::string_view star) {
    quartz[static_cast<std::size_t>(star.data() - text.data())] = '?';
  };
  if (of_week == "*" && of_month != "*" && of_month != "?") replace(of_week);
  if (of_month == "*" && names_its_weekdays(of_week)) replace(of_month);
  return quartz;
}

}  // namespace

result<std::string> normalize_cron(std::string_view text) {
  const auto parts = leading_fields(text);
  if (parts.empty()) return std::string(text);
  if (parts.size() > time_fields.size()) return with_question_mark(text, parts[3], parts[5]);
  const auto refuse_at = [text](std::string_view part, std::string why) {
    return fail(errc::bad_cron, std::move(why), static_cast<std::size_t>(part.data() - text.data()), part.size());
  };
  const auto too_long = [&] {
    return refuse_at(
        text, fmt::format("the schedule has more than {} characters: use ranges to shorten it", max_expression_length));
  };
  if (text.size() > max_expression_length) return too_long();
  if (parts.size() == 1 && parts[0].starts_with('@')) {
    for (const auto& [name, quartz] : macros)
      if (name == lowered(parts[0])) return std::string(quartz);
    return refuse_at(
        parts[0],
        fmt::format("the schedule {} is not known: write @hourly, @daily, @weekly, @monthly, @yearly or five fields",
                    parts[0]));
  }
  if (parts.size() < time_fields.size())
    return refuse_at(text,
                     "too few fields: write 5 (minute hour day-of-month month day-of-week), or 6 or 7 (second minute "
                     "hour day-of-month month day-of-week [year])");
  if (const auto at = text.find('?'); at != text.npos)
    return refuse_at(text.substr(at, 1),
                     "five fields with ? are ambiguous: write * instead if the first field is the minute, or write all "
                     "six fields of Quartz syntax, starting with the second");

  std::array<time_values, time_fields.size()> v;
  for (std::size_t i = 0; i < v.size(); ++i) {
    auto values = values_of(time_fields[i], parts[i]);
    if (!values) return refuse_at(parts[i], values.error().message);
    v[i] = std::move(*values);
  }
  const auto& [minutes, hours, dates, months, weekdays] = v;
  const auto days = days_of(dates, weekdays);
  if (!days) return refuse_at(parts.back(), days.error().message);
  auto quartz = fmt::format("0 {} {} {} {} {}", minutes.text, hours.text, days->of_month, months.text, days->of_week);
  if (quartz.size() > max_expression_length) return too_long();
  return quartz;
}

std::string cron_warning(std::string_view text) {
  const auto parts = leading_fields(text);
  if (parts.size() <= time_fields.size()) return {};
  const auto weekdays = parts.back();
  const auto with_names = [weekdays](int sunday) {
    std::string named;
    bool is_count = false;  // A step or a week of the month follows `/` or `#`.
    for (const char c : weekdays) {
      is_count = c == '/' || c == '#' || (is_count && c != ',');
      if (is_count || c < '0' || c > '7')
        named += c;
      else if (c != '0')
        named += in_words(time_fields.back(), c - '0' - sunday);
    }
    return named;
  };
  if (with_names(1) == weekdays) return {};
  return fmt::format(
      "the weekday field '{}' of the schedule '{}' means {}, as in Quartz, whereas Spring and BullMQ read it as {}: "
      "write the days by name",
      weekdays, text, with_names(1), with_names(0));
}

}  // namespace coterie::calendar
