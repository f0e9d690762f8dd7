// Reads coterie.toml, for the CLI and for node_settings::read_file(). Errors name the file and the line.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.hpp"
#include "settings/table.hpp"

namespace coterie::settings {

/// A [runner.NAME] table, which defines a command that `coterie run` executes for jobs.
struct runner_table {
  texts command{};
  std::string user{}, directory{};
  std::vector<std::pair<std::string, std::string>> environment{};
  std::optional<ms> timeout{}, grace{};
};

struct config_source {
  std::string file;
  std::optional<std::string> text{};  ///< If it is set, the file is not opened.
  texts overridden{};                 ///< The names of the settings whose values in the file are skipped.
  /// If it is set, it returns why a runner cannot run as this user, or an empty string.
  std::function<std::string(const std::string& user)> check_user{};
};

struct config_contents {
  std::map<std::string, runner_table> runners{};
  pairs sources{};  ///< FILE:LINE for the name of each setting that was applied, and for each "runner.NAME".
};

struct config_error {
  std::string message;
  bool is_malformed = true;  ///< It is false if a value has the right form, but its setting does not allow it.
};

/// Applies the settings in the file, with a leading ~ in paths expanded. A failure leaves `to` unchanged.
tl::expected<config_contents, config_error> read_config_file(values& to, const config_source&);
/// Does the same for an embedded node, which ignores with a warning what only the CLI can honour.
result<void> read_application_config(values& to, const std::string& file);

}  // namespace coterie::settings
