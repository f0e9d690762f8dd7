// The machines that `coterie init` sets up: how they are written on the command line, and in their configuration files.
// Knows no secrets.
#pragma once

#include <cstdint>
#include <filesystem>
#include <string>
#include <vector>

#include "base/address.hpp"
#include "commands.hpp"

namespace coterie::command {

struct planned_machine {
  std::string name;
  std::string cluster;  ///< It is empty unless the operator has named the cluster.
  address at;           ///< Other nodes connect to this address.
  std::uint16_t api_port = 0;
  std::vector<std::string> api_names;
  std::vector<address> seeds;
  bool is_new = false;  ///< It has no configuration file yet.

  address api() const { return {at.host, api_port}; }
  /// Returns whether the machine is one of its own seeds.
  bool is_founder() const;
  /// Returns the host names and IP addresses that its certificate must contain.
  std::vector<std::string> certificate_hosts() const;
  /// Returns its coterie.toml for the packaged service.
  std::string configuration() const;
};

/// Returns the machines that have a NAME/coterie.toml in the directory, sorted by name. Throws command_error.
std::vector<planned_machine> read_machines(const std::filesystem::path& directory);

/// Adds the machines of the command line that are not in the list yet, and keeps it sorted. They become founders only
/// if the list was empty. Throws command_error for invalid or conflicting names and addresses.
void add_machines(std::vector<planned_machine>&, const init_options&);

}  // namespace coterie::command
