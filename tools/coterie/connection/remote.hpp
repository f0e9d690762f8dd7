// Nodes on other machines: a connection that looks like one to a control socket, with TLS and the cluster's key behind
// it.
#pragma once

#include <string>

namespace coterie::command {

/// Whether use_cluster_key() was called.
bool is_remote();
/// A descriptor for a client. Throws command_error(no_node), with what to do.
int connect_remotely(const std::string& address);

}  // namespace coterie::command
