// Finds the routes that a path can belong to. It knows nothing of methods or callers.
#pragma once

#include <span>
#include <string_view>
#include <vector>

#include "gateway/routes.hpp"

namespace coterie::gateway {

struct indexed_route {
  const route* row;
  std::vector<std::string_view> parameters;  ///< The names that its query string may contain.
};

/// Returns the routes whose paths begin with the same segment as this path below /v1/, in the order of routes().
std::span<const indexed_route> routes_near(std::string_view path);

}  // namespace coterie::gateway
