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

/// Returns the addresses of nodes which show that the origin of `copy` is still running, or none. These are more than
/// half of `old_voters`, or a node with a quorum that dials the copy's founder as its member. The second test covers
/// the changes since the state was saved. Takes up to 3 s, and fails if the node's port cannot be opened.
result<std::vector<address>> find_origin(const net::transport_options&, const engine::options&,
                                         const swim::genesis_record& copy, std::vector<address> old_voters);

}  // namespace coterie::runtime
