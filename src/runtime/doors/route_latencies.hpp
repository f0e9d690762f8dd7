// Collects request durations on the API's thread, for readers on other threads. The route table bounds its size.
#pragma once

#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "gateway/routes.hpp"
#include "wire/latencies.hpp"

namespace coterie::runtime {

class route_latencies {
 public:
  void observe(const gateway::route& route, duration took) {
    const std::scoped_lock lock(mutex_);
    by_route_[&route].observe(took);
  }

  /// Returns the routes that have been used.
  std::vector<wire::route_latency> snapshot() const {
    const std::scoped_lock lock(mutex_);
    std::vector<wire::route_latency> out;
    out.reserve(by_route_.size());
    for (const auto& [route, requests] : by_route_)
      out.push_back({std::string(route->method), "/v1/" + std::string(route->path) + (route->has_name() ? "NAME" : ""),
                     requests});
    return out;
  }

 private:
  mutable std::mutex mutex_;
  std::map<const gateway::route*, histogram> by_route_;
};

}  // namespace coterie::runtime
