// Lets root check a node with the rights of the node's user, so that the checks succeed and fail as they do for the
// node.
#pragma once

#include <string>
#include <vector>

#include <sys/types.h>

#include "run/settings.hpp"
#include "shell/account.hpp"

namespace coterie::command {

/// If this process is root's, all of its threads have the node's user and groups while this object exists. That user is
/// the one of the running node, or else the first owner other than root of the data directory and the private keys.
class as_node_user {
 public:
  explicit as_node_user(const looked_at&);
  ~as_node_user();
  as_node_user(const as_node_user&) = delete;

  /// Returns a phrase such as "coterie, who owns /var/lib/coterie", or an empty string if the user has not changed.
  const std::string& who() const { return who_; }

 private:
  void restore();
  std::string who_;
  gid_t own_group_ = 0;
  std::vector<gid_t> own_groups_;
};

/// Calls refuse_what_cannot_run() as the node's user, and names that user in the error.
void check_as_node_user(const looked_at&);

}  // namespace coterie::command
