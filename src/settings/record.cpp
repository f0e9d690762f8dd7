#include "settings/record.hpp"

#include <ctime>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/time_text.hpp"
#include "base/utf8.hpp"
#include "base/version.hpp"
#include "settings/assign.hpp"

namespace coterie::settings {

namespace {

/// Replaces bytes that are not valid UTF-8, which JSON cannot contain.
std::string json_string(std::string_view text) {
  std::string out = "\"";
  for (std::size_t at = 0, begin = 0; at < text.size(); begin = at) {
    const auto point = next_point(text, at);
    if (!point) ++at;
    if (!point || *point < ' ' || *point == '"' || *point == '\\')
      out += fmt::format("\\u{:04x}", static_cast<unsigned>(point.value_or(0xfffd)));
    else
      out += text.substr(begin, at - begin);
  }
  return out + '"';
}

std::string as_json(const std::string& text) { return text.empty() ? "null" : json_string(text); }
std::string as_json(const std::filesystem::path& path) { return as_json(path.string()); }
std::string as_json(ms duration) { return json_string(duration_text(duration)); }
std::string as_json(std::integral auto number) { return fmt::format("{}", number); }
std::string as_json(const texts& list) {
  texts items;
  for (const auto& item : list) items.push_back(json_string(item));
  return fmt::format("[{}]", fmt::join(items, ", "));
}
std::string as_json(const pairs& map) {
  texts items;
  for (const auto& [key, value] : map) items.push_back(json_string(key) + ": " + json_string(value));
  return fmt::format("{{{}}}", fmt::join(items, ", "));
}

/// Paths become absolute, because an application may change its working directory.
std::string describe_embedded(values all, const std::string& node_name) {
  const values defaults{};
  pairs sources;
  if (all.key_data) sources.emplace(key_data_name, "application");
  for (const auto& s : table()) {
    if (value_as_json(s, all) == value_as_json(s, defaults)) continue;
    sources.emplace(s.name, "application");
    std::error_code ignored;
    if (const auto* path = std::get_if<std::filesystem::path values::*>(&s.where))
      all.** path = absolute(all.**path, ignored);
  }
  all.name = node_name;
  return describe(all, sources);
}

std::int64_t milliseconds_on(clockid_t clock) {
  timespec t{};
  ::clock_gettime(clock, &t);
  return std::int64_t{t.tv_sec} * 1'000 + t.tv_nsec / 1'000'000;
}

}  // namespace

std::string duration_text(ms duration) {
  const auto n = duration.count();
  if (n != 0 && n % 3'600'000 == 0) return fmt::format("{}h", n / 3'600'000);
  if (n != 0 && n % 60'000 == 0) return fmt::format("{}m", n / 60'000);
  return n % 1'000 == 0 ? fmt::format("{}s", n / 1'000) : fmt::format("{}ms", n);
}

std::string value_as_json(const setting& s, const values& all) {
  const auto* only = std::get_if<one_of>(&s.may);
  if (const auto* flag = std::get_if<bool values::*>(&s.where); flag != nullptr && only != nullptr)
    return all.**flag ? json_string(only->words.front()) : "null";
  return with_value(s, all, [](const auto& value) { return as_json(value); });
}

std::string describe(const values& all, const pairs& sources) {
  texts entries;
  const auto add = [&](std::string_view name, std::string_view shown_as, const std::string& value) {
    const auto source = sources.find(std::string(name));
    entries.push_back(fmt::format(R"({{"name": "{}", "value": {}, "from": {}}})", shown_as, value,
                                  json_string(source == sources.end() ? "default" : source->second)));
  };
  for (const auto& s : table()) add(s.name, released_name(s), value_as_json(s, all));
  if (all.key_data) add(key_data_name, key_data_name, json_string("(hidden)"));
  return fmt::format("[\n{}\n]", fmt::join(entries, ",\n"));
}

std::int64_t clock_offset() { return milliseconds_on(CLOCK_REALTIME) - milliseconds_on(CLOCK_BOOTTIME); }

std::string record_text(const values& all, const std::string& node_name, const std::string& address) {
  return fmt::format(
      R"({{"node": {}, "version": "{}", "started": "{}", "clock_ms": {}, "address": {}, "settings": {}}})",
      json_string(node_name), coterie_version, rfc3339(wall_time(ms(milliseconds_on(CLOCK_REALTIME)))), clock_offset(),
      json_string(address), all.description.empty() ? describe_embedded(all, node_name) : all.description);
}

}  // namespace coterie::settings
