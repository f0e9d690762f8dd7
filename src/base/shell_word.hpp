// Quoting for the commands that the product prints or runs. It depends only on the standard library.
#pragma once

#include <string>
#include <string_view>

namespace coterie {

/// Returns the text as one word of a POSIX shell, in quotes that give no character a special meaning.
inline std::string in_single_quotes(std::string_view text) {
  std::string quoted = "'";
  for (const char c : text) quoted += c == '\'' ? std::string("'\\''") : std::string(1, c);
  return quoted + "'";
}

/// Returns the text as one word of a POSIX shell, in quotes if it needs them.
inline std::string shell_word(std::string_view text) {
  constexpr std::string_view plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-+.,:/@";
  if (!text.empty() && text.find_first_not_of(plain) == std::string_view::npos) return std::string(text);
  return in_single_quotes(text);
}

}  // namespace coterie
