// The name of a node's shared stream of invalidations (see bus.hpp), as it appears between nodes.
#pragma once

#include <string>
#include <string_view>

#include "services/messages/protocol.hpp"

namespace coterie::wire {

/// No cache can have this name. An invalidation of the shared stream has it in front of its cache's name.
inline constexpr std::string_view shared_stream = "\n";

inline bool is_shared(const invalidation& v) { return v.cache.starts_with(shared_stream); }
inline std::string cache_in(const invalidation& v) { return v.cache.substr(is_shared(v) ? shared_stream.size() : 0); }

}  // namespace coterie::wire
