// Caches that are measured side by side: what each can be asked, and the keys for it. Knows nothing of nodes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "commands.hpp"

namespace coterie::command {

using cache_keys = std::vector<std::int32_t>;

struct cache_speed {
  double per_s = 0;   ///< of all threads together
  double cpu_ns = 0;  ///< processor time of one
};

/// A way to ask for values that are there.
struct cache_read {
  std::string name;
  std::function<cache_speed(unsigned threads, ms lasts)> by;
};

struct cache_system {
  std::string name, about;  ///< `about`: for people
  std::vector<cache_read> reads;
  /// The part of these keys that a cache with so much room has when it is asked for them.
  std::function<double(const cache_keys&, std::size_t room)> hit_ratio;
};

/// With the same `entries` keys, asked for by each thread in turns. Throws command_error when it is not installed.
cache_system caffeine(std::size_t entries);

/// Where this process has the command's jemalloc, it begins again without: then this does not return. An allocator that
/// the user preloads stays. Called before anything is started.
void allocate_as_hosts_do();
/// The name of the file that has this process's malloc.
std::string allocator_library();

/// The keys of the caches whose speed is measured, in the order in which they are asked for.
std::vector<std::string> spread_keys(std::size_t entries);

struct cache_mix {
  std::string name;
  cache_keys keys;
};
/// For a cache with so much room: Zipf's distribution, scans in between, and a loop that is too long.
std::vector<cache_mix> cache_mixes(std::size_t room);

}  // namespace coterie::command
