// The beginning of a cluster's id, as people type it or copy it from a message.
#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>

namespace coterie {

/// Returns the leading digits in lowercase. Messages omit the middle of an id, so the text may continue with an
/// ellipsis. Returns nothing for fewer than four digits, which might fit another id by chance.
inline std::optional<std::string> id_prefix_in(std::string_view text) {
  std::string id(text.substr(0, std::min(text.find("…"), text.find("..."))));
  for (auto& c : id) c = c >= 'A' && c <= 'F' ? static_cast<char>(c - 'A' + 'a') : c;
  if (id.size() < 4 || id.find_first_not_of("0123456789abcdef") != id.npos) return std::nullopt;
  return id;
}

}  // namespace coterie
