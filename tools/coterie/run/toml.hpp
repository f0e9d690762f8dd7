// toml++ as headers alone, also where the system has it as a library: each command would load that, and few read a
// file.
#pragma once

#undef TOML_HEADER_ONLY
#undef TOML_SHARED_LIB
#include <toml++/toml.h>
