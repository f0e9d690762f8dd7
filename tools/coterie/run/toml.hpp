// The TOML parser for plugin manifests and for the files that `init` reads back.
#pragma once

#include "settings/toml.hpp"

namespace coterie::command {

using settings::parse_toml;

}  // namespace coterie::command
