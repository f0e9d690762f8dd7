// Finds out whether a node would start, by taking the steps of a start that can fail and undoing them. It runs no
// engine and talks to no peer.
#pragma once

#include "base/address.hpp"
#include "base/result.hpp"
#include "runtime/driver.hpp"

namespace coterie::runtime {

/// Returns the error with which a start would fail. It recovers a temporary copy of the data directory, which takes as
/// long as a restart, and then briefly holds all ports and sockets at once. `monitoring` is the address of `--http`, or
/// empty. The calling thread receives no signals meanwhile, so an interrupt does not leave the copy behind.
result<void> trial_start(driver_options, const address& monitoring);

}  // namespace coterie::runtime
