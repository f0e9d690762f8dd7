// The settings of a node as people see them, and as it notes them at its start. settings/table.cpp says which there
// are.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>

#include <sys/types.h>

#include "commands.hpp"
#include "coterie/node.hpp"
#include "shell/output.hpp"

namespace coterie::command {

/// As people write it in a file; null = not set.
json value_of(const settings::setting&, const settings::values&);
/// Returns the name of the setting if `name` is an alias, or else `name` itself.
std::string standard_name(const std::string& name);
/// With what stands for a setting that nobody made: the machine's name, the address that is listened on.
run_options in_force(run_options);
/// A list of {name, value, from}; of runners' environments only the names of the variables.
json to_json(const run_options&);
/// Back from there, for what this version knows.
run_options options_from(const json&);
/// Throws what `coterie run` would say of these. Touches no data and no port.
void refuse_what_cannot_run(const run_options&);

/// Returns the id of the node's process, or 0 if it is not visible from here.
pid_t process_behind(const client&);

/// Whose settings somebody looks at.
struct looked_at {
  run_options options;
  std::filesystem::path home, socket;          ///< its data and its control socket; empty = none, or not known
  std::string node;                            ///< of a node that runs there, if only to hang: its name
  pid_t pid = 0;                               ///< and its process, as far as visible
  std::optional<std::int64_t> clock_at_start;  ///< its wall clock minus the time since boot, in ms
  bool noted = false;                          ///< the options are those that the node noted at its last start
  bool has_settings = true;                    ///< If false, `options` holds defaults that say nothing about the node.
};
/// Returns the settings from the options and their file. Without options, it returns those of the node that is named or
/// running. Throws command_error if the options are invalid or no node is found.
looked_at locate(const common&, const run_options& said);
/// Does the same, but also throws if there is neither a running node nor a record of its settings.
looked_at look_at(const common&, const run_options& said);
/// Returns the error message for a node whose settings are not known.
std::string missing_settings(const looked_at&);

}  // namespace coterie::command
