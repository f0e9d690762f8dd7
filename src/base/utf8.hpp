// Whether bytes are UTF-8, and its characters.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <optional>
#include <string_view>

#include <boost/locale/utf.hpp>

namespace coterie {

/// The next code point of valid UTF-8 (no overlong forms, no surrogates), advancing `at`; nullopt for anything else.
inline std::optional<char32_t> next_point(std::string_view s, std::size_t& at) {
  const char* next = s.data() + at;
  const auto point = boost::locale::utf::utf_traits<char>::decode(next, s.data() + s.size());
  if (!boost::locale::utf::is_valid_codepoint(point)) return std::nullopt;
  at = static_cast<std::size_t>(next - s.data());
  return static_cast<char32_t>(point);
}

/// Eight bytes at a time: most text is.
inline bool is_ascii(std::string_view s) {
  std::uint64_t all = 0, part = 0;
  for (; s.size() >= sizeof part; s.remove_prefix(sizeof part)) {
    std::memcpy(&part, s.data(), sizeof part);
    all |= part;
  }
  for (const char c : s) all |= static_cast<unsigned char>(c);
  return (all & 0x8080808080808080u) == 0;
}

/// Number of code points; nullopt when it is not UTF-8.
inline std::optional<std::size_t> points_of(std::string_view s) {
  if (is_ascii(s)) return s.size();
  std::size_t n = 0;
  for (std::size_t at = 0; at < s.size(); ++n)
    if (!next_point(s, at)) return std::nullopt;
  return n;
}

}  // namespace coterie
