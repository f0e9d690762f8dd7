// Decides whether an application may use the node that runs in its data directory, and what it must be told.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/address.hpp"
#include "connection/client.hpp"
#include "managed/request.hpp"
#include "shell/output.hpp"

namespace coterie::command {

/// Throws command_error if a node with these settings could not take the place of the one that is running in their data
/// directory. It briefly opens their new ports, so the caller must hold the entrance lock.
void refuse_what_cannot_replace(const run_options&);

class admission {
 public:
  explicit admission(const node_request& r) : request_(r) {}

  /// Returns the `ready` line, or nothing if the node cannot serve yet. Throws if the application must not use it.
  std::optional<json> check();
  /// Describes how the running node's version and settings differ from the request, or returns an empty string.
  std::string differences(const std::string& node_version) const;

 private:
  bool is_seed(const address&) const;

  const node_request& request_;
  std::optional<deadline> seeds_answered_;
};

}  // namespace coterie::command
