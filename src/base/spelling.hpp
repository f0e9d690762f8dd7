// Suggestions for misspelled names.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace coterie {

/// Returns the known name that `word` probably means, or nullopt if none is similar enough.
std::optional<std::string> nearest(std::string_view word, const std::vector<std::string>& known);

}  // namespace coterie
