// How quickly a node notices a changed DNS record. The resolver and cluster bootstrap both depend on it.
#pragma once

#include <chrono>

namespace coterie {

/// The resolver caches an answer for this long.
inline constexpr std::chrono::seconds name_ttl{5};
/// The transport asks the resolver for the seeds' addresses this often.
inline constexpr std::chrono::seconds seed_poll_period{1};
/// The longest time between two lookups of a seed's name.
inline constexpr std::chrono::seconds seed_lookup_interval = name_ttl + seed_poll_period;

}  // namespace coterie
