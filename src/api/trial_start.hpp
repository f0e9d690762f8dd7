// The trial start of `coterie doctor`. It is not part of the public API, because it briefly occupies the node's ports.
// The CLI includes this header, so it must not expose the node's internals.
#pragma once

#include "base/result.hpp"
#include "settings/table.hpp"

namespace coterie::detail {

/// Returns the error with which node::start() would fail. The node must not be running; see runtime/trial_start.hpp.
result<void> trial_start(const settings::values&);

}  // namespace coterie::detail
