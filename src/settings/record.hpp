// The record of its settings that every node writes to its data directory when it starts. `coterie config`, `doctor`,
// `debug` and the managed node read it, even if the node hangs or has stopped. It contains no secrets.
// Programs of other versions read and write the same file, so its format must remain compatible.
#pragma once

#include <cstdint>
#include <filesystem>
#include <string>

#include "settings/table.hpp"

namespace coterie::settings {

inline std::filesystem::path record_file(const std::filesystem::path& data) { return data / "run" / "settings.json"; }

/// Returns the duration in the largest unit that expresses it exactly, e.g. "90s".
std::string duration_text(ms);
/// Returns the value as JSON, in the form that a configuration file uses. An unset value is null.
std::string value_as_json(const setting&, const values&);
/// Returns a JSON list of {name, value, from}. `sources` says where each setting that is not a default was set.
std::string describe(const values&, const pairs& sources);

/// Returns the wall clock minus the time since boot, in milliseconds. It changes only when the clock is set.
std::int64_t clock_offset();

/// Returns the contents of the record for a node that has just started.
std::string record_text(const values&, const std::string& node_name, const std::string& address);

}  // namespace coterie::settings
