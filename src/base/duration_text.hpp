// Durations as people write them.
#pragma once

#include <chrono>
#include <optional>
#include <string_view>

namespace coterie {

/// Parses one or more numbers with the units ms, s, m (or min), h and d, e.g. "500ms", "1.5h" or "1m30s". A number
/// alone means seconds. Returns nullopt for any other text, and for more than about 10,000 years.
std::optional<std::chrono::milliseconds> parse_duration(std::string_view);

}  // namespace coterie
