#include "settings/check.hpp"

#include <algorithm>
#include <optional>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "settings/words.hpp"

namespace coterie::settings {

namespace {

std::string either(texts all) {
  auto last = std::move(all.back());
  all.pop_back();
  return all.empty() ? last : fmt::format("{} or {}", fmt::join(all, ", "), last);
}

std::pair<std::int64_t, std::string_view> with_unit(std::int64_t milliseconds) {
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

result<void> check(const values& all) {
  for (const auto& s : table())
    if (const auto wrong = with_value(s, all, [&](const auto& value) { return refused(s, value); }))
      return fail(errc::bad_argument,
                  fmt::format("{} must be {}, not {}", name_for(reader_of(all), s), allowed(s), *wrong));
  return {};
}

}  // namespace coterie::settings
