// The project that an application belongs to. It locates the data of a development node, and keeps a script that has
// lost its settings from starting such a node beside the project's production node.
#pragma once

#include <filesystem>

namespace coterie::command {

/// Marks this process's projects as running in production, until it exits. Every user of the machine sees the mark.
void mark_production();
/// Throws command_error if another process has marked one of this process's projects.
void refuse_development_beside_production();

/// Returns the data directory of the development node for the working directory's project.
std::filesystem::path development_directory();

}  // namespace coterie::command
