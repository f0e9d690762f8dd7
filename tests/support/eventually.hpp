// The one way in which the C++ tests wait for a condition. It needs neither Catch2 nor coterie.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <source_location>
#include <sstream>
#include <stdexcept>
#include <string>
#include <thread>
#include <type_traits>
#include <utility>

namespace coterie::test {

/// A correct build never reaches this deadline, even on a busy machine.
inline constexpr std::chrono::seconds patience{60};

[[noreturn]] inline void time_out(std::source_location caller, std::chrono::seconds after, const std::string& problem) {
  std::ostringstream text;
  text << caller.file_name() << ':' << caller.line() << ": after " << after.count() << " s, " << problem;
  throw std::runtime_error(text.str());
}

namespace waiting {

template <class T>
concept printable = requires(std::ostream& out, const T& value) {
  out << value;
};

template <class T>
std::string describe(const T& value) {
  std::ostringstream out;
  if constexpr (printable<T>)
    out << std::boolalpha << value;
  else if constexpr (std::is_enum_v<T>)
    out << static_cast<long>(value);
  else if constexpr (requires { value.second; })
    out << describe(value.first) << ", " << describe(value.second);
  else
    for (const auto& element : value) out << '(' << describe(element) << ')';
  return out.str();
}

template <class T, class Expected>
bool matches(const T& value, const Expected& expected) {
  if constexpr (std::is_invocable_v<Expected, const T&>)
    return expected(value);
  else
    return value == static_cast<T>(expected);
}

/// Sleeps before the next attempt, or returns false at the deadline. A longer wait polls less often.
inline bool back_off(std::chrono::steady_clock::time_point began, std::chrono::steady_clock::duration within) {
  const auto waited = std::chrono::steady_clock::now() - began;
  std::this_thread::sleep_for(std::min(waited / 10, within / 10'000));
  return waited < within;
}

}  // namespace waiting

/// Calls `read` until its value equals `expected`, or satisfies it if it is a predicate, and then returns true. Throws
/// with the caller's location and the last value otherwise. Set `within` only for work that takes minutes.
template <class Read, class Expected = bool>
bool eventually(Read read, const Expected& expected = true, std::chrono::seconds within = patience,
                std::source_location caller = std::source_location::current()) {
  for (const auto began = std::chrono::steady_clock::now();;) {
    const auto value = read();
    if (waiting::matches(value, expected)) return true;
    if (!waiting::back_off(began, within))
      time_out(caller, within, "the last value was '" + waiting::describe(value) + "'");
  }
}

/// Returns a predicate for eventually().
inline auto at_least(std::size_t minimum) {
  return [minimum](auto value) { return std::cmp_greater_equal(value, minimum); };
}

/// Returns a predicate for eventually().
template <class T>
auto other_than(T unwanted) {
  return [unwanted](const auto& value) { return !waiting::matches(value, unwanted); };
}

}  // namespace coterie::test
