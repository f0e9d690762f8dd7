// Orders the versions that nodes report. It depends on nothing else.
#pragma once

#include <charconv>
#include <string_view>
#include <utility>

namespace coterie::command {

/// Returns whether a version such as "0.10.2" precedes `major`.`minor`.0. A missing number counts as 0.
inline bool is_version_before(std::string_view version, unsigned major, unsigned minor) {
  std::pair<unsigned, unsigned> found;
  const auto* const end = version.data() + version.size();
  const auto* const dot = std::from_chars(version.data(), end, found.first).ptr;
  if (dot != end) std::from_chars(dot + 1, end, found.second);
  return found < std::pair(major, minor);
}

}  // namespace coterie::command
