// The environment variables that `queue work` sets for its commands, and that the CLI reads when they call it.
#pragma once

#include <filesystem>
#include <string>
#include <utility>
#include <vector>

#include "services/queues/protocol.hpp"

namespace coterie::command {

std::vector<std::pair<std::string, std::string>> delivery_environment(const std::string& queue,
                                                                      const wire::queue_entry&,
                                                                      const std::filesystem::path& socket);
/// Returns the delivery in COTERIE_DELIVERY, or throws a usage error that begins with `needed_by`.
machine::delivery_guard inherited_delivery(const char* needed_by);
/// Sets the item's trace context from TRACEPARENT and TRACESTATE unless it has one. An invalid value is ignored, as
/// the W3C specifies.
void inherit_traceparent(machine::queue_item&);

}  // namespace coterie::command
