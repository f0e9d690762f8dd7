// Reads text as editors save it, in any of the usual encodings and with any line endings. It knows no file format.
#pragma once

#include <cstddef>
#include <string>

#include "base/result.hpp"

namespace coterie::settings {

/// Returns a whole file as UTF-8. Fails with errc::bad_argument if it cannot be read, is too large or is not text.
result<std::string> read_text(const std::string& file, std::size_t max_bytes = 1u << 20);
/// Replaces a leading ~ with the user's home directory.
std::string expand_home(const std::string& path);

}  // namespace coterie::settings
