// Reads the JSON documents of a node, which may have any version or may not be a node at all. A key that is missing or
// has another type yields an empty value. It must not depend on how a document was fetched.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "shell/output.hpp"

namespace coterie::command {

/// Returns null if `object` has no such key.
inline const json& value_at(const json& object, std::string_view key) {
  static const json missing;
  const auto found = object.find(key);
  return found == object.end() ? missing : *found;
}

inline bool flag_at(const json& object, const std::string& key) { return value_at(object, key) == true; }

inline std::uint64_t number_at(const json& object, const std::string& key) {
  const auto& value = value_at(object, key);
  return value.is_number_unsigned() ? value.get<std::uint64_t>() : 0;
}

/// Returns a string with its control characters escaped, so that it is safe to print.
inline std::string printable(const json& value) {
  return value.is_string() ? visible(value.get_ref<const std::string&>()) : "";
}

inline std::string text_at(const json& object, const std::string& key) { return printable(value_at(object, key)); }

inline std::vector<std::string> texts_at(const json& object, const std::string& key) {
  std::vector<std::string> texts;
  for (const auto& value : value_at(object, key)) texts.push_back(printable(value));
  return texts;
}

/// Returns the short form of a node or cluster ID.
inline std::string short_id_at(const json& object, const std::string& key) {
  const auto id = node_id::parse(text_at(object, key));
  return id ? id->short_str() : "-";
}

}  // namespace coterie::command
