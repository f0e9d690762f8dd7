#include "settings/assign.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "base/duration_text.hpp"
#include "base/spelling.hpp"
#include "settings/check.hpp"

namespace coterie::settings {

std::string_view trimmed(std::string_view text) {
  constexpr std::string_view blanks = " \t\r\n";
  text.remove_prefix(std::min(text.find_first_not_of(blanks), text.size()));
  return text.substr(0, text.find_last_not_of(blanks) + 1);
}

texts split_at_commas(std::string_view text) {
  texts all;
  while (!text.empty()) {
    const auto item = text.substr(0, text.find(','));
    text.remove_prefix(std::min(item.size() + 1, text.size()));
    if (!trimmed(item).empty()) all.emplace_back(trimmed(item));
  }
  return all;
}

namespace {

std::optional<bool> truth_of(std::string word) {
  for (auto& c : word) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  const auto is_word = [&](const char* known) { return word == known; };
  if (std::ranges::any_of(std::array{"true", "on", "yes", "enable", "1", "t", "y", "+"}, is_word)) return true;
  if (std::ranges::any_of(std::array{"false", "off", "no", "disable", "0", "f", "n", "-"}, is_word)) return false;
  return std::nullopt;
}

/// Stores the given value in a member of `all`. Each overload returns what the value should have been, or an empty
/// string if it was stored.
struct converter {
  const setting& row;
  const given_value& given;
  values& all;
  const std::string* const text = std::get_if<std::string>(&given);

  template <class T>
  std::optional<T> given_as() const {
    const auto* value = std::get_if<T>(&given);
    return value == nullptr ? std::nullopt : std::optional(*value);
  }

  template <class T, class Value>
  static std::string store(T& to, const std::optional<Value>& value, std::string_view expected) {
    if (!value) return std::string(expected);
    to = *value;
    return {};
  }

  std::string operator()(bool& to) const {
    auto truth = text != nullptr ? truth_of(*text) : given_as<bool>();
    if (const auto* only = std::get_if<one_of>(&row.may))
      return store(to, text != nullptr && *text == only->words.front() ? true : truth, allowed(row));
    if (const auto* other = std::get_if<or_text>(&row.may)) {
      const bool has_word = text != nullptr && !truth;
      all.*other->where = has_word ? *text : "";
      if (has_word) truth = true;
    }
    return store(to, truth, "true or false");
  }
  template <std::unsigned_integral Number>
  std::string operator()(Number& to) const {
    auto number = given_as<std::int64_t>();
    if (std::int64_t parsed = 0; text != nullptr) {
      const auto* end = text->data() + text->size();
      if (const auto read = std::from_chars(text->data(), end, parsed); read.ec == std::errc{} && read.ptr == end)
        number = parsed;
    }
    if (!number) return "a whole number";
    if (!std::in_range<Number>(*number)) return allowed(row).empty() ? "0 or more" : allowed(row);
    to = static_cast<Number>(*number);
    return {};
  }
  std::string operator()(ms& to) const {
    return store(to, text != nullptr ? parse_duration(*text) : given_as<ms>(), "a duration such as 5s or 1m30s");
  }
  std::string operator()(std::string& to) const { return store(to, given_as<std::string>(), "a string"); }
  std::string operator()(std::filesystem::path& to) const { return store(to, given_as<std::string>(), "a path"); }
  std::string operator()(texts& to) const {
    return store(to, text != nullptr ? split_at_commas(*text) : given_as<texts>(), "a list of strings");
  }
  std::string operator()(pairs& to) const {
    constexpr std::string_view expected = "KEY=VALUE pairs";
    texts items;
    if (!(*this)(items).empty()) return store(to, given_as<pairs>(), expected);
    to.clear();
    for (const auto& item : items) {
      const auto equals = item.find('=');
      if (equals == 0 || equals == item.npos) return std::string(expected);
      to.insert_or_assign(item.substr(0, equals), item.substr(equals + 1));
    }
    return {};
  }
};

}  // namespace

result<const setting*> find_for_application(std::string_view name) {
  const auto* s = find(name);
  if (s != nullptr && !is_for_cli_only(*s)) return s;
  if (s != nullptr)
    return fail(errc::bad_argument,
                fmt::format("the setting '{}' applies only to the CLI, not to an embedded node", name));
  const auto meant = nearest(name, names());
  return fail(errc::bad_argument,
              fmt::format("the setting '{}' is not known: {}", name,
                          meant ? "did you mean " + *meant + "?" : "coterie config --sample lists all settings"));
}

void ignore_cli_settings(values& all, std::string_view called) {
  const values defaults{};
  for (const auto& s : table())
    if (is_for_cli_only(s)) std::visit([&](auto where) { all.*where = defaults.*where; }, s.where);
  all.warnings.push_back(fmt::format("an embedded node ignores the settings that apply only to the CLI: {}", called));
}

result<void> assign(values& to, const setting& s, const given_value& given, std::string_view called) {
  auto changed = to;
  const converter convert{s, given, changed};
  if (const auto expected = with_value(s, changed, convert); !expected.empty())
    return fail(errc::bad_argument, fmt::format("{} must be {}{}", called, expected,
                                                convert.text != nullptr ? ", not '" + *convert.text + "'" : ""));
  if (auto ok = check(s, changed, called); !ok) return ok;
  if (s.where == member(&values::key_file)) changed.key_data.reset();
  to = std::move(changed);
  return {};
}

result<void> assign(values& to, std::string_view name, const given_value& given) {
  if (name != key_data_name)
    return find_for_application(name).and_then([&](const setting* s) { return assign(to, *s, given, name); });
  const auto* text = std::get_if<std::string>(&given);
  if (text == nullptr || trimmed(*text).empty())
    return fail(errc::bad_argument, "key-data must be the contents of a key file");
  to.key_data = secret_text(*text);
  to.key_file.clear();
  return {};
}

}  // namespace coterie::settings
