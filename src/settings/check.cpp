#include "settings/check.hpp"

#include <algorithm>
#include <optional>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/address.hpp"
#include "settings/seeds.hpp"

namespace coterie::settings {

namespace {

std::string either(texts all) {
  auto last = std::move(all.back());
  all.pop_back();
  return all.empty() ? last : fmt::format("{} or {}", fmt::join(all, ", "), last);
}

std::pair<std::int64_t, std::string_view> with_unit(std::int64_t milliseconds) {
  if (milliseconds > 7'200'000 && milliseconds % 3'600'000 == 0) return {milliseconds / 3'600'000, " h"};
  if (milliseconds > 120'000 && milliseconds % 60'000 == 0) return {milliseconds / 60'000, " min"};
  if (milliseconds % 1'000 == 0) return {milliseconds / 1'000, " s"};
  return {milliseconds, " ms"};
}

template <class Number>
bool is_within(const range* r, Number n) {
  return r == nullptr || (std::cmp_greater_equal(n, r->least) && std::cmp_less_equal(n, r->most) &&
                          (static_cast<std::int64_t>(n) - r->least) % r->step == 0);
}

/// The value as people read it, when its row does not allow it.
template <class T>
std::optional<std::string> refused(const setting& s, const T& value) {
  if constexpr (std::is_same_v<T, ms>) {
    if (!is_within(std::get_if<range>(&s.may), value.count())) return fmt::format("{} ms", value.count());
  } else if constexpr (std::is_integral_v<T> && !std::is_same_v<T, bool>) {
    if (!is_within(std::get_if<range>(&s.may), value)) return std::to_string(value);
  } else if constexpr (std::is_same_v<T, std::string>) {
    const auto* only = std::get_if<one_of>(&s.may);
    if (only != nullptr && !value.empty() &&
        std::find(only->words.begin(), only->words.end(), value) == only->words.end())
      return value;
  }
  return std::nullopt;
}

result<void> check_addresses(const setting& s, const values& all) {
  const auto discard = [](const auto&) {};
  if (!std::holds_alternative<an_address>(s.may)) return {};
  if (s.where == member(&values::seeds)) return read_seeds(all.seeds).map(discard);
  const auto& text = all.*std::get<std::string values::*>(s.where);
  return text.empty() ? result<void>() : address::parse(text).map(discard);
}

/// Returns true if a line of `text` begins with a key, which is 64 hexadecimal digits or the Base64 of 32 bytes.
bool contains_key(std::string_view text) {
  while (!text.empty()) {
    const auto line = text.substr(0, text.find('\n')), word = line.substr(0, line.find_first_of(" \t\r#"));
    if (word.size() == 64 && word.find_first_not_of("0123456789abcdefABCDEF") == word.npos) return true;
    if (word.size() == 44 && word.ends_with('=')) return true;
    text.remove_prefix(std::min(line.size() + 1, text.size()));
  }
  return false;
}

}  // namespace

std::string allowed(const setting& s) {
  if (const auto* only = std::get_if<one_of>(&s.may)) {
    const auto words = only->list();
    return words.size() == 1 ? words.front() + " or unset" : either(words);
  }
  const auto* r = std::get_if<range>(&s.may);
  if (r == nullptr) return {};
  if (std::holds_alternative<ms values::*>(s.where)) {
    const auto [least, unit] = with_unit(r->least);
    const auto [most, last_unit] = with_unit(r->most);
    return fmt::format("{}{} to {}{}", least, unit == last_unit ? "" : unit, most, last_unit);
  }
  if (r->step == 1) return fmt::format("{} to {}", r->least, r->most);
  texts each;
  for (auto n = r->least; n <= r->most; n += r->step) each.push_back(std::to_string(n));
  return either(std::move(each));
}

result<void> check(const setting& s, const values& all, std::string_view called) {
  if (const auto wrong = with_value(s, all, [&](const auto& value) { return refused(s, value); }))
    return fail(errc::bad_argument, fmt::format("{} must be {}, not {}", called, allowed(s), *wrong));
  if (const auto parsed = check_addresses(s, all); !parsed)
    return fail(errc::bad_argument, fmt::format("{}: {}", called, parsed.error().message));
  // Paths appear in messages and in diagnostics, so a key must not get any further.
  if (s.where == member(&values::key_file) && contains_key(all.key_file.native()))
    return fail(errc::bad_argument,
                fmt::format("{}: expected the path of a key file, but got a key itself: pass its file, or put the key "
                            "in COTERIE_NODE_KEY_DATA, and generate a new key if other users may have seen this one",
                            called));
  return {};
}

result<void> check(const values& all) {
  for (const auto& s : table())
    if (auto ok = check(s, all, fmt::format("--{}", s.name)); !ok) return ok;
  return {};
}

texts all_warnings(const values& all) {
  auto warnings = all.warnings;
  if (const auto seeds = read_seeds(all.seeds); seeds && !seeds->warning.empty()) warnings.push_back(seeds->warning);
  return warnings;
}

}  // namespace coterie::settings
