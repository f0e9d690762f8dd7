// Durations and times. The library counts in milliseconds, and converts any other std::chrono type.
#pragma once

#include <algorithm>
#include <chrono>
#include <concepts>
#include <type_traits>

#include "coterie/abi.hpp"

namespace coterie {

/// A duration in milliseconds. any_duration converts any other std::chrono::duration.
using ms = std::chrono::milliseconds;
/// A point in time, in UTC. any_time converts any other std::chrono::time_point.
using wall_time = std::chrono::sys_time<std::chrono::milliseconds>;

namespace detail {

/// Rounds away from zero, because a duration of 0 often means "no limit". The result saturates instead of overflowing.
template <class Rep, class Period>
constexpr ms round_duration(std::chrono::duration<Rep, Period> d) {
  constexpr double limit = 9e18;
  const double estimate = std::chrono::duration<double, std::milli>(d).count();
  if (estimate <= -limit) return ms::min();
  if (estimate < 0) return std::chrono::floor<ms>(d);
  return estimate < limit ? std::chrono::ceil<ms>(d) : ms::max();
}

}  // namespace detail

/// Converts any std::chrono::duration to `ms`, rounding away from zero. Most functions do this themselves. Wrap a
/// finer duration for a struct member, or for a function that takes only `ms`:
///
///     mail.add({.type = "reminder", .delay = coterie::any_duration(deadline - std::chrono::steady_clock::now())});
class any_duration {
 public:
  constexpr any_duration() noexcept = default;
  template <class Rep, class Period>
  constexpr any_duration(std::chrono::duration<Rep, Period> d) : value_(detail::round_duration(d)) {}
  /// Accepts an application's own type that converts to `ms`.
  template <std::convertible_to<ms> T>
  constexpr any_duration(const T& d) : value_(d) {}
  constexpr operator ms() const noexcept { return value_; }

 private:
  ms value_{0};
};

/// Converts any std::chrono::time_point to a wall_time, rounding up. A time of another clock than
/// std::chrono::system_clock keeps its distance from now. Like any_duration, it also serves to assign a member:
///
///     coterie::once{.at = coterie::any_time(std::chrono::system_clock::now() + 5s)}
class any_time {
 public:
  constexpr any_time() noexcept = default;
  template <class Clock, class Duration>
  constexpr any_time(std::chrono::time_point<Clock, Duration> t) {
    if constexpr (std::same_as<Clock, std::chrono::system_clock>) {
      value_ += detail::round_duration(t.time_since_epoch());
    } else {
      const auto since_epoch = [](auto time) {
        return std::clamp(detail::round_duration(time.time_since_epoch()), ms::min() / 4, ms::max() / 4);
      };
      value_ += since_epoch(t) - since_epoch(Clock::now());
      value_ += since_epoch(std::chrono::system_clock::now());
    }
  }
  /// Accepts an application's own type that converts to wall_time.
  template <std::convertible_to<wall_time> T>
  constexpr any_time(const T& t) : value_(t) {}
  constexpr operator wall_time() const noexcept { return value_; }

 private:
  wall_time value_{};
};

namespace detail {

/// Accepts only the durations that `ms` refuses, so an overload that takes it never competes with one that takes `ms`.
struct inexact_duration {
  template <class Rep, class Period,
            std::enable_if_t<!std::convertible_to<std::chrono::duration<Rep, Period>, ms>, int> = 0>
  constexpr inexact_duration(std::chrono::duration<Rep, Period> d) : rounded(round_duration(d)) {}
  ms rounded;
};

/// Converts a time whose successors must not be skipped.
template <class Clock, class Duration>
constexpr wall_time round_time_down(std::chrono::time_point<Clock, Duration> t) {
  if constexpr (std::same_as<Clock, std::chrono::system_clock>)
    return std::chrono::floor<ms>(t);
  else
    return any_time(t);
}

}  // namespace detail

}  // namespace coterie
