#include "zones/tzif.hpp"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "calendar/fields.hpp"
#include "zones/posix_rule.hpp"

namespace coterie::zones {
namespace {

using calendar::transition;
using std::chrono::seconds;
using std::chrono::sys_seconds;

constexpr std::size_t header_size = 44;
// These span the years of cron expressions, whose local times begin and end up to a day before and after UTC's.
constexpr sys_seconds begin =
    std::chrono::sys_days(std::chrono::year(calendar::first_year) / 1 / 1) - std::chrono::days(2);
constexpr std::chrono::year last_year(calendar::last_year + 1);
constexpr sys_seconds end = std::chrono::sys_days(last_year / 1 / 1) + std::chrono::days(2);

std::int64_t number_at(byte_view b, std::size_t at, std::size_t size) {
  std::uint64_t v = 0;
  for (std::size_t i = 0; i < size; ++i) v = v << 8 | std::to_integer<std::uint64_t>(b[at + i]);
  return size == 4 ? static_cast<std::int32_t>(v) : static_cast<std::int64_t>(v);
}

/// The numbers at the head of a data block, and how long its parts are.
struct block {
  std::size_t utc_marks, standard_marks, leaps, times, types, letters;

  static std::optional<block> at_head(byte_view b) {
    if (!is_tzif(b) || b.size() < header_size) return std::nullopt;
    const auto count = [&](std::size_t i) { return static_cast<std::uint32_t>(number_at(b, 20 + 4 * i, 4)); };
    block x{count(0), count(1), count(2), count(3), count(4), count(5)};
    for (const auto n : {x.utc_marks, x.standard_marks, x.leaps, x.times, x.types, x.letters})
      if (n > max_file_size) return std::nullopt;
    return x;
  }
  std::size_t size(std::size_t time_size) const {
    return times * (time_size + 1) + types * 6 + letters + leaps * (time_size + 4) + standard_marks + utc_marks;
  }
};

/// What the file lists: the offset before its first change, and the changes. Nullopt: it is damaged.
std::optional<std::pair<seconds, std::vector<transition>>> listed(const block& x, byte_view data,
                                                                  std::size_t time_size) {
  if (x.types == 0 || x.types > 256 || data.size() < x.size(time_size)) return std::nullopt;
  const auto types = x.times * (time_size + 1);
  const auto offset_of = [&](std::size_t type) { return seconds(number_at(data, types + 6 * type, 4)); };
  std::vector<transition> all;
  all.reserve(x.times);
  for (std::size_t i = 0; i < x.times; ++i) {
    const auto type = std::to_integer<std::size_t>(data[x.times * time_size + i]);
    if (type >= x.types) return std::nullopt;
    all.push_back({sys_seconds(seconds(number_at(data, i * time_size, time_size))), offset_of(type)});
    if (i > 0 && all[i].at <= all[i - 1].at) return std::nullopt;
  }
  return std::pair(offset_of(0), std::move(all));
}

/// The text between the last two line ends.
std::optional<std::string_view> footer(byte_view rest) {
  const auto text = as_text(rest);
  if (text.size() < 2 || text.front() != '\n') return std::nullopt;
  const auto line_end = text.find('\n', 1);
  return line_end == text.npos ? std::nullopt : std::optional(text.substr(1, line_end - 1));
}

/// Without what was before us, changes of nothing but letters, and all but the last of several at one moment.
void tidy(calendar::zone_rules& zone, const std::vector<transition>& all) {
  for (const auto& t : all) {
    const auto before = [&] { return zone.transitions.empty() ? zone.initial_offset : zone.transitions.back().offset; };
    if (t.at < begin) {
      zone.initial_offset = t.offset;
      continue;
    }
    if (!zone.transitions.empty() && zone.transitions.back().at == t.at) zone.transitions.pop_back();
    if (t.offset != before()) zone.transitions.push_back(t);
  }
}

}  // namespace

bool is_tzif(byte_view b) { return as_text(b).starts_with("TZif"); }

result<calendar::zone_rules> read_tzif(std::string name, byte_view file) {
  const auto damaged = [&] {
    return fail(errc::unavailable, fmt::format("the rules of time zone {} are damaged: install tzdata again", name));
  };
  auto head = block::at_head(file);
  if (!head || file.size() > max_file_size) return damaged();
  auto data = file.subspan(header_size);
  // Since version 2 the same follows with times of 64 bits, and a rule for all that comes later.
  const bool first_version = file[4] == std::byte{0};
  if (!first_version) {
    if (data.size() < head->size(4)) return damaged();
    const auto second = data.subspan(head->size(4));
    head = block::at_head(second);
    if (!head) return damaged();
    data = second.subspan(header_size);
  }
  const std::size_t time_size = first_version ? 4 : 8;
  if (head->leaps != 0)
    return fail(errc::unavailable, fmt::format("time zone {} counts leap seconds, which coterie does not support: use "
                                               "the zone name without the prefix 'right/'",
                                               name));
  auto found = listed(*head, data, time_size);
  if (!found) return damaged();
  auto& [initial, all] = *found;

  if (!first_version) {
    const auto text = footer(data.subspan(head->size(time_size)));
    if (!text) return damaged();
    if (!text->empty()) {  // else nobody knows
      const auto rule = posix_rule::parse(*text);
      if (!rule) return damaged();
      const auto since = all.empty() ? sys_seconds::min() : all.back().at;
      const std::chrono::year_month_day from(std::chrono::floor<std::chrono::days>(std::max(since, begin)));
      for (const auto& t : rule->changes(from.year() - std::chrono::years(1), last_year))
        if (t.at > since && t.at < end) all.push_back(t);
    }
  }
  calendar::zone_rules zone{std::move(name), initial, {}};
  tidy(zone, all);
  if (!zone.well_formed()) {
    name = std::move(zone.name);
    return damaged();
  }
  zone.digest = calendar::digest_of(zone);
  return zone;
}

}  // namespace coterie::zones
