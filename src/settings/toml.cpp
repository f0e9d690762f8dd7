#include "settings/toml.hpp"

#include <algorithm>
#include <cstddef>

namespace coterie::settings {

namespace {

constexpr int max_toml_depth = 32;

/// Returns the length of the string that `text` begins with, including its quotes.
std::size_t length_of_toml_string(std::string_view text) {
  const char quote = text.front();
  const bool is_multiline = text.starts_with(quote == '"' ? R"(""")" : "'''");
  const auto delimiter = text.substr(0, is_multiline ? 3 : 1);
  auto end = delimiter.size();
  while (end < text.size() && !text.substr(end).starts_with(delimiter))
    end += quote == '"' && text[end] == '\\' ? 2 : 1;
  // The contents of a multi-line string may end with quotes.
  return std::min(is_multiline ? text.find_first_not_of(quote, end) : end + 1, text.size());
}

/// toml++ recurses once for each part of a dotted key, without a limit, so a long key would overflow the stack.
void refuse_deep_toml(std::string_view text) {
  int key_parts = 1, brackets = 0;
  for (std::size_t at = 0; at < text.size(); ++at) {
    const char c = text[at];
    if (c == '"' || c == '\'') at += length_of_toml_string(text.substr(at)) - 1;
    if (c == '#') at = std::min(text.find('\n', at), text.size()) - 1;
    if (c == '\n' || c == '=' || c == ',') key_parts = 1;
    key_parts += c == '.' ? 1 : 0;
    brackets += c == '[' || c == '{' ? 1 : c == ']' || c == '}' ? -1 : 0;
    if (key_parts <= max_toml_depth && brackets <= max_toml_depth) continue;
    const auto line = static_cast<toml::source_index>(std::ranges::count(text.substr(0, at), '\n') + 1);
    throw toml::parse_error(brackets > max_toml_depth ? "arrays and tables are nested more than 32 levels deep"
                                                      : "a key or unquoted value has more than 32 dotted parts",
                            toml::source_position{line, 1});
  }
}

}  // namespace

toml::table parse_toml(std::string_view text) {
  refuse_deep_toml(text);
  return toml::parse(text);
}

}  // namespace coterie::settings
