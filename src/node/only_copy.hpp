// Notices that a sole voter acknowledges writes which none of the cluster's other members stores.
#pragma once

#include <map>
#include <optional>

#include "kernel/kernel.hpp"
#include "kernel/members/health_report.hpp"

namespace coterie::engine {

class only_copy {
 public:
  explicit only_copy(kernel& k) : k_(k), since_(k.initial.only_copy_since), is_stored_(since_ != wall_time()) {}

  /// Returns false unless the cluster has one voter and other members.
  bool is_possible() const;
  /// It must be called regularly. `laggards` is read only while is_possible() holds.
  void watch(const std::map<node_id, observation>& laggards);
  /// Returns the time since which one disk has had the only copy, once that has lasted longer than a restart.
  std::optional<wall_time> since() const;
  void add_condition(wire::conditions&) const;

 private:
  bool stores_log(node_id, const std::map<node_id, observation>& laggards) const;

  kernel& k_;
  instant noticed_ = never;  // Since then, this node has had a quorum and has seen no second copy.
  wall_time since_;          // It is zero while there is a second copy, and survives restarts.
  bool is_stored_;
};

}  // namespace coterie::engine
