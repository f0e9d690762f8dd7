// Settings from environment variables. COTERIE_NODE_SESSION_TTL sets `session-ttl`, and so on.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/result.hpp"
#include "settings/table.hpp"

namespace coterie::settings {

/// Returns the name of the variable for a setting, or for key_data_name.
std::string variable_of(std::string_view name);
/// Returns the names of the variables of all settings, including the cluster key's.
texts all_variables();

enum class used_by : std::uint8_t { cli, application };

/// Applies the variables in `environment`, an array like `environ`, and returns the names of the settings that they
/// set. It skips empty variables and the settings in `fixed`.
///
/// Fails, and leaves `to` unchanged, if a value is invalid or a name resembles that of a setting. Any other unknown
/// name with the prefix may belong to the user's own scripts, so it only adds to values::warnings. So does, for an
/// application, a valid setting that only the CLI has.
result<texts> read_environment(values& to, const char* const* environment, used_by, const texts& fixed = {});

}  // namespace coterie::settings
