// Finds out which clusters answer at some addresses, before the engine starts. A survey sends no hello of its own, so
// no peer takes it for a member or for another cluster.
#pragma once

#include <vector>

#include "base/result.hpp"
#include "kernel/options.hpp"
#include "net/transport.hpp"

namespace coterie::runtime {

/// Waits up to 10 s for a member of a cluster at one of the seeds, or for a member of `former` that dials this node.
/// Returns false if none has answered. Fails if the node's port cannot be opened.
result<bool> await_member(const net::transport_options&, const engine::options&, cluster_id former);

/// Dials each address once, and returns those at which a node still runs the cluster that `copy` was made of. Takes up
/// to 3 s. Fails if the node's port cannot be opened.
result<std::vector<address>> find_origin(const net::transport_options&, const engine::options&,
                                         const swim::genesis_record& copy, const std::vector<address>&);

}  // namespace coterie::runtime
