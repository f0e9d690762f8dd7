// How long calls of this thread may take that were given no time-out of their own (coterie::call_within).
#pragma once

#include <optional>

#include "coterie/common.hpp"

namespace coterie::runtime {

/// Nothing = the setting `call-timeout`, and for ever where a call waits for its turn.
std::optional<ms> call_limit() noexcept;

}  // namespace coterie::runtime
