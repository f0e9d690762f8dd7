// The time of the log, beside the clocks that it is made of.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>

#include "sim/committed_log.hpp"

namespace coterie::sim {

/// While most of three or more voters have a right clock the log's time is never ahead of all right ones, whatever the
/// others say and whoever leads (docs/internals/consensus.md 1.11). Afterwards no job waits for a time that no clock
/// will show soon. The TTLs of keys count an outage of all nodes, and no jump that a running leader sees.
class time_checker {
 public:
  time_checker(world&, committed_log&);
  /// A process has started.
  void on_start(std::size_t node);
  void after_step(std::size_t node);
  /// A job that waits too long by the right clocks, or missed its time; empty = none.
  std::string waiting(const std::function<bool(wall_time next)>& makes_up) const;

 private:
  std::optional<std::size_t> place_of(node_id) const;
  /// `by_those_up`: a right clock counts only while its node runs.
  bool outvoted(const raft::core& leader, bool by_those_up = false) const;
  void allow_for_drift(const raft::core& leader);
  void check_downtime(const committed_log::item&);
  world& world_;
  const committed_log& log_;
  wall_time told_, newest_stamp_;
  virtual_time trusted_from_{};  ///< the log had time to find back to the right clocks
  virtual_time last_led_{};
  virtual_time undecided_{};
  duration drift_{};    ///< what the leaders' own clocks may have gained until then
  bool right_ = false;  ///< it has found back
  term_number led_in_{};
  std::optional<term_number> outage_after_;  ///< The last term before an outage that no command has followed yet.
  std::chrono::milliseconds max_lag_{0};     ///< The state's value after the previous command.
  std::map<std::size_t, virtual_time> started_;
  /// The most downtime that each term's leader may record.
  std::map<term_number, duration> max_downtime_;
};

}  // namespace coterie::sim
