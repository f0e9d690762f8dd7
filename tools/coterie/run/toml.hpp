// toml++ as headers alone, also where the system has it as a library: each command would load that, and few read a
// file.
#pragma once

#undef TOML_HEADER_ONLY
#undef TOML_SHARED_LIB
#include <string_view>

#include <toml++/toml.h>

namespace coterie::command {

/// Parses a document. Throws toml::parse_error if it is invalid or nested too deeply.
toml::table parse_toml(std::string_view text);

}  // namespace coterie::command
