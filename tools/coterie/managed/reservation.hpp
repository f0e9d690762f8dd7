// The turn of one voter to restart (tests/model/restarts.cpp). It is a key with a TTL, so it outlives the voter's
// process, and nodes of every version can store it.
#pragma once

#include <string>

#include "connection/client.hpp"

namespace coterie::command {

/// Returns an empty string if this node has its turn and is replaceable, or else what it waits for.
/// The caller must stop the node within `process_rules::reservation_validity` of the call.
std::string reserve_restart(client& node, node_id self);

/// Removes the reservation if it is this node's. Throws command_error if a request fails.
void release_restart(client& node, node_id self);

}  // namespace coterie::command
