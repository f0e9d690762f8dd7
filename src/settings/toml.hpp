// Includes toml++ as a header-only library, even where the system has a shared one. It is thus hidden inside
// libcoterie, and neither applications nor the CLI load it at run time.
#pragma once

#undef TOML_HEADER_ONLY
#undef TOML_SHARED_LIB
#include <string_view>

#include <toml++/toml.h>

namespace coterie::settings {

/// Parses a document. Throws toml::parse_error if it is invalid or nested too deeply.
toml::table parse_toml(std::string_view text);

}  // namespace coterie::settings
