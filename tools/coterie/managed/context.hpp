// Gives `coterie attach`, and thereby its node, the same user and descriptors whichever process has started it.
#pragma once

#include <filesystem>
#include <string>

namespace coterie::command {

/// If this process is root's and another user owns the data, it becomes that user for good, and returns the user's
/// name. Otherwise, it returns an empty string. Throws command_error if it cannot change its user.
std::string become_owner_of(const std::filesystem::path& data);

/// Creates the directory and its missing parents for this user only, and returns its absolute path.
std::filesystem::path private_directory(const std::filesystem::path&);

/// Returns the first line of the file. If the file does not exist, it first creates it durably with `initial`.
std::string stored_line(const std::filesystem::path&, const std::string& initial);

}  // namespace coterie::command
