// The names of instances on the command line. It does not contact a node.
#pragma once

#include <string>

#include "services/clients/types.hpp"

namespace coterie::command {

/// Parses APPLICATION/INSTANCE, or throws a usage error.
machine::instance_id instance_named(const std::string& path);

}  // namespace coterie::command
