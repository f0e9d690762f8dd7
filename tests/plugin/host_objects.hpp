// The objects that the host creates and lends to the plugin. They outlive each generation of the plugin.
#pragma once

#include <chrono>
#include <functional>
#include <string>

#include <coterie/coterie.hpp>

struct host_objects {
  coterie::cache<int, std::string> cache;
  coterie::local_cache<int, std::string> local;
  coterie::cached_reference<std::string> reference;
  /// The host opens "host.first" before the plugin does.
  coterie::config<int> config;
  /// Makes the host open "plugin.first", which the plugin has opened already, and returns the host's handle.
  std::function<coterie::config<int>&()> open_second;
};

inline constexpr coterie::cache_settings host_cache_settings{
    .max_entries = 100, .max_staleness = std::chrono::minutes(1), .serve_unverified = true};
