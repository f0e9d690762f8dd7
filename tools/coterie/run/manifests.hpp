// What a host is made of, as said by the manifests in its shared home: one small TOML file for each plugin
// (docs/how-to/shared-files-and-plugins.md). It does not depend on a running node.
#pragma once

#include <filesystem>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "connection/client.hpp"
#include "settings/table.hpp"

namespace coterie::command {

struct manifest {
  std::string file, version;
  bool cluster_compatible = false;  ///< its author says that it works on several nodes at once
};
struct manifests {
  std::map<std::string, manifest> plugins;  ///< by name
  std::vector<std::string> wrong;           ///< of files that are not among them: which, and why
  bool found = false;                       ///< there is a folder for them
};

/// Reads `plugins/*.toml`; there need not be any. Throws command_error: timed_out when the shared home does not answer
/// within `patience`, failed when it can't be read or has too many.
manifests read_manifests(const std::filesystem::path& shared_home, ms patience);

/// Adds the plugins of the shared home that the options do not name. A problem with the manifests goes to `warn`. With
/// refuse_on_plugin_mismatch it throws command_error instead, because a node with only some of the plugins would keep
/// out the nodes that have all.
void add_manifests(settings::values&, const std::function<void(const std::string&)>& warn);

}  // namespace coterie::command
