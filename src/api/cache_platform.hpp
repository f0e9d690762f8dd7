// The facilities of Linux and glibc that a cache uses. src/local makes no system calls, so it receives them as options.
#pragma once

#include "local/cache_contents.hpp"

namespace coterie::detail {

/// Returns the default options, with the functions that this system offers.
local::cache_contents::options platform_cache_options();

}  // namespace coterie::detail
