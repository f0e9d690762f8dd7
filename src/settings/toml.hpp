// Includes toml++ as a header-only library, even where the system has a shared one. It is thus hidden inside
// libcoterie, and neither applications nor the CLI load it at run time.
#pragma once

#undef TOML_HEADER_ONLY
#undef TOML_SHARED_LIB
#include <string_view>

// toml++ asserts things about its input before it reports them as errors. With NDEBUG, it would instead let the
// compiler assume them.
#pragma push_macro("NDEBUG")
#undef NDEBUG
#define TOML_ASSERT(condition) static_assert(true)
#include <toml++/toml.h>
#pragma pop_macro("NDEBUG")

namespace coterie::settings {

/// Parses a document. Throws toml::parse_error if it is invalid or nested too deeply.
toml::table parse_toml(std::string_view text);

}  // namespace coterie::settings
