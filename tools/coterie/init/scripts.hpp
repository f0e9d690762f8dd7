// The shell scripts that `coterie init` writes. Knows the layout of the Debian package, and the output of the CLI.
#pragma once

#include <filesystem>
#include <string>
#include <string_view>
#include <vector>

namespace coterie::command {

struct machine_files {
  std::string_view configuration, cluster_key, ca, certificate, key;
};

/// Returns a script that contains the files, installs them, starts the service and reports whether it has joined.
std::string install_script(const std::string& machine_name, const machine_files&);

/// Returns a script that exports the variables of the clients. `directory` is absolute.
std::string client_script(const std::vector<std::string>& urls, const std::filesystem::path& directory);

}  // namespace coterie::command
