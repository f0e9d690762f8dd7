// The `traceparent` and `tracestate` values of W3C Trace Context. Depends on nothing else in the project.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>

namespace coterie {

inline constexpr std::size_t traceparent_size = 55;
/// The size that the specification asks every system to forward.
inline constexpr std::size_t max_tracestate_size = 512;

/// Returns whether an entry can carry this `traceparent`.
inline bool is_traceparent(std::string_view text) {
  constexpr std::string_view pattern = "xx-xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx-xxxxxxxxxxxxxxxx-xx";
  const auto fits = [](char c, char p) {
    return p == '-' ? c == '-' : (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f');
  };
  const auto is_zero = [](std::string_view id) { return id.find_first_not_of('0') == id.npos; };
  return std::equal(text.begin(), text.end(), pattern.begin(), pattern.end(), fits) && !text.starts_with("ff") &&
         !is_zero(text.substr(3, 32)) && !is_zero(text.substr(36, 16));
}

/// Returns whether an entry can carry this `tracestate`. Its list members are opaque.
inline bool is_tracestate(std::string_view text) {
  const auto is_printable = [](char c) { return (c >= ' ' && c <= '~') || c == '\t'; };
  return text.size() <= max_tracestate_size && std::all_of(text.begin(), text.end(), is_printable);
}

/// Returns the `traceparent` to forward for a received one, or an empty string if it is invalid. A later version with
/// additional fields is converted to version 00 and keeps only its sampled flag. A comma indicates a repeated header.
inline std::string traceparent_to_forward(std::string_view received) {
  const auto known = received.substr(0, traceparent_size), added = received.substr(known.size());
  if (!is_traceparent(known)) return {};
  if (added.empty()) return std::string(known);
  if (known.starts_with("00") || !added.starts_with('-') || added.find(',') != added.npos) return {};
  const bool is_sampled = std::string_view("13579bdf").find(known.back()) != known.npos;
  return std::string("00").append(known.substr(2, traceparent_size - 4)).append(is_sampled ? "01" : "00");
}

/// Returns the `tracestate` to forward for a received one, or an empty string if it is invalid. If it is too long,
/// whole list members are removed from its end.
inline std::string tracestate_to_forward(std::string_view received) {
  if (received.size() > max_tracestate_size) received = received.substr(0, received.rfind(',', max_tracestate_size));
  return is_tracestate(received) ? std::string(received) : std::string();
}

}  // namespace coterie
