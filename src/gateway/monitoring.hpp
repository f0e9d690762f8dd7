// The health checks and metrics of `--http`. They need no token, so they must not show locks, keys or payloads.
#pragma once

#include <functional>
#include <string>

namespace coterie::gateway {

class exchange;

/// The part of a node's state that is known even if its loop does not respond.
struct node_health {
  std::string state;
  bool has_stopped = false, accepts_requests = false;
};
using health_source = std::function<node_health()>;

/// Answers one request to a hub that has hub_options::monitoring. Never blocks.
void serve_monitoring(exchange&);

}  // namespace coterie::gateway
