// The project that an application belongs to, which locates the data of its development node.
#pragma once

#include <filesystem>
#include <optional>

namespace coterie::command {

/// Returns the data directory of the development node for the working directory's project. Returns nothing if neither
/// HOME nor XDG_STATE_HOME is set.
std::optional<std::filesystem::path> development_directory();

}  // namespace coterie::command
