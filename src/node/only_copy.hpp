// Notices that a sole voter acknowledges writes which none of the cluster's other members stores.
#pragma once

#include <map>
#include <optional>

#include "kernel/kernel.hpp"
#include "kernel/members/health_report.hpp"

namespace coterie::engine {

class only_copy {
 public:
  explicit only_copy(const kernel& k) : k_(k) {}

  /// Returns false unless this node has a quorum of one voter, in a cluster with other members.
  bool is_possible() const;
  /// It must be called regularly. `laggards` is read only while is_possible() holds.
  void watch(const std::map<node_id, observation>& laggards);
  /// Returns the time since which one disk has had the only copy, once that has lasted longer than a restart.
  std::optional<wall_time> since() const;
  void add_condition(wire::conditions&) const;

 private:
  std::optional<wall_time> stopped_storing(const machine::member_record&, const std::map<node_id, observation>&) const;

  const kernel& k_;
  instant noticed_ = never;
  wall_time since_;
};

}  // namespace coterie::engine
