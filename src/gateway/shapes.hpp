// The JSON objects that the API takes and gives, and the options in its queries, each once. The OpenAPI document
// follows from them, and so does what a body may have in it.
#pragma once

#include <span>
#include <string_view>
#include <vector>

namespace coterie::gateway {

struct shape_member {
  std::string_view name, type;
  bool needed = true;
  std::string_view help{};  ///< Only the members from a field list have one.
};

/// A type is one of string, integer, number, boolean, object, time and fence, the name of a shape, `[type]` for a list,
/// `(one|other)` for words, or `shape|shape` for alternatives. A trailing `?` allows null.
struct shape {
  std::string_view name, help;
  std::string_view members{};  ///< `name:type` with blanks between; `name?:type` may be missing
  /// It replaces `members` for a struct that has a field list (render/fields.hpp).
  std::vector<shape_member> (*fields)() = nullptr;
};
std::span<const shape> shapes();

std::vector<shape_member> members_of(std::string_view shape);

struct option {
  std::string_view name, type, help;  ///< a name that begins with a capital is a header
};
const option& option_called(std::string_view);

/// Without empty ones.
std::vector<std::string_view> parts_of(std::string_view, char between);

}  // namespace coterie::gateway
