// Estimates the round trip to any member for timeouts, from gossip's measurements or its network coordinates.
#pragma once

#include <algorithm>

#include "kernel/context.hpp"
#include "swim/membership.hpp"

namespace coterie::engine {

class distances {
 public:
  distances(const context& c, const swim::membership& m) : ctx_(c), members_(m) {}

  /// Returns zero if nothing is known, and at most 2 s. Gossip's mean quickly follows a link that has become slower.
  duration to(node_id id) const {
    const auto *other = members_.find(id), *own = members_.find(ctx_.self);
    if (other == nullptr || own == nullptr || other == own) return {};
    const auto round_trip = other->rtt ? other->rtt : estimate(own->place, other->place);
    return std::min<duration>(round_trip.value_or(duration()), 2s);
  }
  bool lives(node_id id) const { return members_.lives(id); }

 private:
  const context& ctx_;
  const swim::membership& members_;
};

}  // namespace coterie::engine
