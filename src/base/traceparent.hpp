// The `traceparent` of W3C Trace Context.
#pragma once

#include <algorithm>
#include <string_view>

namespace coterie {

inline bool is_traceparent(std::string_view text) {
  constexpr std::string_view pattern = "xx-xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx-xxxxxxxxxxxxxxxx-xx";
  const auto fits = [](char c, char p) {
    return p == '-' ? c == '-' : (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f');
  };
  const auto is_zero = [](std::string_view id) { return id.find_first_not_of('0') == id.npos; };
  return std::equal(text.begin(), text.end(), pattern.begin(), pattern.end(), fits) && !text.starts_with("ff") &&
         !is_zero(text.substr(3, 32)) && !is_zero(text.substr(36, 16));
}

}  // namespace coterie
