// Shortens text for people so that it fits into a gossip datum.
#pragma once

#include <cstddef>
#include <string>

#include "machine/check.hpp"

namespace coterie::engine {

/// Returns the text, or its first whole characters followed by three dots.
inline std::string abridged(const std::string& text, std::size_t max_bytes) {
  return text.size() <= max_bytes ? text : machine::cut_text(text, max_bytes - 3) + "...";
}

}  // namespace coterie::engine
