// Parses JSON that comes from a file, a pipe or a socket.
#pragma once

#include <string_view>

#include "shell/output.hpp"

namespace coterie::command {

/// Returns a value without keys if the text is not JSON, or is nested so deeply that copying or printing it could
/// overflow the stack.
inline json parse_json_input(std::string_view text) {
  constexpr int max_depth = 32;
  int depth = 0;
  bool in_string = false;
  for (std::size_t i = 0; i < text.size() && depth <= max_depth; ++i) {
    const char c = text[i];
    if (c == '\\') ++i;
    if (c == '"') in_string = !in_string;
    if (!in_string) depth += int{c == '[' || c == '{'} - int{c == ']' || c == '}'};
  }
  return depth > max_depth ? json() : json::parse(text, nullptr, false);
}

}  // namespace coterie::command
