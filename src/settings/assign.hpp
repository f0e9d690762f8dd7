// Converts a value, or its text, to the type of a setting. Environment variables and the public APIs share these rules.
#pragma once

#include <string_view>

#include "base/result.hpp"
#include "settings/table.hpp"

namespace coterie::settings {

using given_value = detail::setting_value;

/// The name under which the cluster key itself is given. It is not in the table, because a secret must not be a
/// command-line option or be displayed. It replaces `key`, and `key` replaces it.
inline constexpr std::string_view key_data_name = "key-data";

std::string_view trimmed(std::string_view);
/// Returns the trimmed items that are not empty.
texts split_at_commas(std::string_view);

/// Returns the setting that an application calls `name`. Fails if there is none, or if only the CLI has it.
result<const setting*> find_for_application(std::string_view name);

/// Resets the settings that only the CLI has, and adds a warning that names them as `called`. The CLI and embedded
/// nodes can share a file and an environment, so these settings are no error there.
void ignore_cli_settings(values&, std::string_view called);

/// Converts, checks and stores a value. An error calls the setting `called`, and leaves `to` unchanged.
result<void> assign(values& to, const setting&, const given_value&, std::string_view called);
/// Does the same for the setting that an application calls `name`, which may be key_data_name.
result<void> assign(values& to, std::string_view name, const given_value&);

}  // namespace coterie::settings
