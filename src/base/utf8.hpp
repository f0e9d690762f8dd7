// Whether bytes are UTF-8, and its characters.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <optional>
#include <string_view>

namespace coterie {

/// The next code point of valid UTF-8 (no overlong forms, no surrogates), advancing `at`; nullopt for anything else.
inline std::optional<char32_t> next_point(std::string_view s, std::size_t& at) {
  const auto byte = [&](std::size_t i) { return static_cast<unsigned char>(s[i]); };
  const unsigned lead = byte(at);
  if (lead < 0x80) return ++at, static_cast<char32_t>(lead);
  const std::size_t size = lead >= 0xf0 && lead <= 0xf4   ? 4
                           : lead >= 0xe0 && lead <= 0xef ? 3
                           : lead >= 0xc2 && lead <= 0xdf ? 2
                                                          : 0;
  if (size == 0 || s.size() - at < size) return std::nullopt;
  char32_t point = lead & (0xffu >> (size + 1));
  for (std::size_t i = 1; i < size; ++i) {
    if ((byte(at + i) & 0xc0) != 0x80) return std::nullopt;
    point = point << 6 | (byte(at + i) & 0x3fu);
  }
  static constexpr char32_t smallest[] = {0, 0, 0x80, 0x800, 0x10000};
  if (point < smallest[size] || point > 0x10ffff || (point >= 0xd800 && point <= 0xdfff)) return std::nullopt;
  at += size;
  return point;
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
