// Describes a struct's JSON form as a list of fields. The list drives the output (object_of), the parser
// (gateway::arguments::parse) and the OpenAPI schema (gateway/shapes.cpp).
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <string>
#include <string_view>
#include <variant>

#include <nlohmann/json.hpp>

#include "base/overloaded.hpp"
#include "base/time_text.hpp"

namespace coterie::render {

template <class Struct>
struct field {
  const char* key;
  std::variant<std::string Struct::*, std::chrono::milliseconds Struct::*, std::uint8_t Struct::*,
               std::uint32_t Struct::*, std::uint64_t Struct::*, bool Struct::*, wall_time Struct::*>
      member;
  std::string_view help;  ///< It completes the sentence "`key` is ...".
  bool required = false;  ///< The schema lists it as required. The route must check that it is present.
  std::uint64_t max = std::numeric_limits<std::uint64_t>::max();  ///< It limits an integer further than its type does.
};

/// Returns a JSON object with the fields in the order of the list.
template <class Struct, std::size_t N>
nlohmann::ordered_json object_of(const field<Struct> (&fields)[N], const Struct& from) {
  nlohmann::ordered_json out;
  for (const auto& f : fields)
    std::visit(overloaded{
                   [&](std::chrono::milliseconds Struct::*m) { out[f.key] = (from.*m).count(); },
                   [&](wall_time Struct::*m) { out[f.key] = rfc3339(from.*m); },
                   [&](auto m) { out[f.key] = from.*m; },
               },
               f.member);
  return out;
}

}  // namespace coterie::render
