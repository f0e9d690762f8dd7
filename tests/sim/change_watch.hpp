// Counts the changes of the leader and of the voters, and checks that they stop once the faults are steady.
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <vector>

#include "sim/world.hpp"

namespace coterie::sim {

/// Observes every step of the world while it exists. The world's previous observer of steps is still called.
class change_watch {
 public:
  explicit change_watch(world&);
  ~change_watch();
  change_watch(const change_watch&) = delete;
  change_watch& operator=(const change_watch&) = delete;

  /// Declares that no fault begins or ends from now on. Only later changes count against the limit.
  void on_steady_faults();
  /// Returns true if there were more changes since on_steady_faults() than steady faults can explain.
  bool is_flapping() const;
  /// Runs the world until the faults have been steady and nothing has changed for `quiet()`. Returns an empty string,
  /// or a description of the changes if they go on.
  std::string await_calm(const std::function<duration()>& quiet);

  /// Returns how long the manual lets a move wait after the last change of the leader. The result is too short if the
  /// nodes remember changes from before this watch.
  duration placement_backoff() const;
  virtual_time last_leader_change() const { return last_leader_change_; }

  /// If set, this is called for each committed change of the voters.
  std::function<void(const raft::configuration& before, const raft::configuration& after)> on_voters;

 private:
  void after_step(std::size_t node);
  void record(const std::string& change);

  world& world_;
  std::function<void(std::size_t)> previous_observer_;
  term_number term_;
  raft::configuration conf_;
  std::size_t all_leader_changes_ = 0;
  virtual_time last_leader_change_{};
  /// The remaining members cover the time since on_steady_faults().
  std::size_t leader_changes_ = 0, voter_changes_ = 0;
  virtual_time calm_since_{};
  std::vector<std::string> changes_;
};

}  // namespace coterie::sim
