// The check that precedes a request which the previous release does not know, and at which it would close the
// connection.
#pragma once

#include <string_view>

#include <fmt/format.h>

#include "base/level.hpp"
#include "shell/errors.hpp"
#include "wire/cluster_requests.hpp"

namespace coterie::command {

/// Throws command_error unless the node's version supports the level. `lack` continues "runs version X, which".
inline void require_level(const wire::status_info& s, feature_level level, std::string_view lack) {
  if (s.level.supported < level)
    throw command_error(failed, fmt::format("{} runs version {}, which {}", s.node, s.version, lack),
                        errc::unavailable);
}

}  // namespace coterie::command
