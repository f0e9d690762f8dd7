// The log entry at which replicas are compared. This file does not know how they are compared.
#pragma once

#include "machine/types.hpp"

namespace coterie::engine {

struct comparison_marker {
  log_index index{};
  /// The leader proposed it without a session, for the voters and standbys. A caller's marker is for all members.
  bool is_periodic = false;
};

/// No session has the epoch 0, so every version applies this command without an effect.
inline machine::command_body marker_command() { return machine::close_session{}; }

inline bool is_marker(const machine::command_body& body) {
  const auto* close = get_if<machine::close_session>(&body);
  return close != nullptr && !close->epoch;
}

}  // namespace coterie::engine
