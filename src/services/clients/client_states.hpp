// Derives what a client is told about its session from the replicated state.
#pragma once

#include "kernel/context.hpp"
#include "kernel/log/replica.hpp"
#include "services/clients/protocol.hpp"

namespace coterie::engine {

enum class client_standing : std::uint8_t {
  live,
  gone,
  unknown,  ///< This node has not applied the entry that opened the session.
};
client_standing standing_of(const machine::client_header&, const replica&);

/// Returns the state of a live session, without its deliveries.
wire::client_state state_of(session_epoch, const replica&);

}  // namespace coterie::engine
