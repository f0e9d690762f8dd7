// Where each setting acts: the options of a host become those of the driver and the engine. What a setting may be
// stands in settings/table.cpp.
#pragma once

#include "runtime/driver.hpp"
#include "settings/table.hpp"

namespace coterie::detail {

/// Refuses values out of range, and addresses that are none.
result<runtime::driver_options> driver_options_of(const settings::values&);
/// Refuses all that a start refuses before it opens the home or a port.
result<void> check_options(const settings::values&);

}  // namespace coterie::detail
