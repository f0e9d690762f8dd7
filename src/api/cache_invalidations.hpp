// Sends and receives the invalidations of a cache by its name. It must not depend on what a cache contains.
#pragma once

#include <functional>
#include <memory>
#include <string_view>

#include "api/core/errand.hpp"
#include "api/core/node_core.hpp"
#include "coterie/caches.hpp"
#include "services/messages/protocol.hpp"

namespace coterie::detail {

result<void> check_max_staleness(std::string_view cache, ms);
result<void> check_cache_key(const node_core&, std::string_view key);

/// Sends a request that has `wait` set. If too many calls are waiting, it fails, but sends the request without a wait.
errand<void> until_invalidated(std::shared_ptr<node_core>, wire::invalidate_cache);

// These implement the functions of cache_manager that take a cache's name.
result<void> invalidate_entries(node_core&, std::string_view cache, const cache_selection&);
errand<void> invalidate_entries_within(std::shared_ptr<node_core>, std::string_view cache, const cache_selection&,
                                       ms timeout);
cache_watch watch_cache(const std::shared_ptr<node_core>&, std::string_view cache,
                        std::function<void(const cache_invalidation&)>, ms max_staleness, executor);

}  // namespace coterie::detail
