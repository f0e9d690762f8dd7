// The stream of a key's or a prefix's changes. Without a position, and after a gap, it lists everything first. It keeps
// nothing for a slow client: it ends the node's watch, and begins another one when the client has caught up.
#pragma once

#include <string>

#include "gateway/exchange.hpp"

namespace coterie::gateway {

void watch_values(exchange&, std::string key, bool is_prefix);

/// Reserves one of the caller's views, after freeing those of expired listings. Returns null if it has none left.
quotas::slot take_view_slot(exchange&);

}  // namespace coterie::gateway
