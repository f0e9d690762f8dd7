// The durations that one node has measured since it started. Each event is measured by a single node, so the histograms
// of all nodes add up to those of the cluster.
#pragma once

#include <string>
#include <vector>

#include "base/histogram.hpp"

namespace coterie::wire {

struct route_latency {
  std::string method, route;
  histogram requests;
};

struct queue_latency {
  std::string queue;
  histogram wait, handler;
};

struct latencies {
  histogram fsync{}, commit{}, lock_wait{};
  std::vector<route_latency> routes{};
  std::vector<queue_latency> queues{};
};

}  // namespace coterie::wire
