// Collects the problems that this node can see, and gossips them, so that every node can describe the whole cluster.
#pragma once

#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "kernel/context.hpp"
#include "kernel/log/disk_queue.hpp"
#include "kernel/log/replica.hpp"
#include "kernel/members/clones.hpp"
#include "kernel/members/health_report.hpp"
#include "kernel/members/link_checks.hpp"

namespace coterie::engine {

class health_watch {
 public:
  struct parts {
    swim::membership& members;
    const std::optional<coterie::engine::replica>& replica;
    const disk_queue& disk;
    const coterie::engine::clones& clones;
    coterie::engine::link_checks& link_checks;
  };
  health_watch(context& c, const parts& p) : ctx_(c), all_(p) {}

  void chore();
  /// Returns the warnings about this node's own machine. They do not name the node.
  std::vector<std::string> machine_warnings() const;

 private:
  void add_lag(health_report&);

  context& ctx_;
  parts all_;
  instant next_ = instant::min();
  std::deque<log_index> commits_;  // the commit index of each recent second, the newest first
  unsigned seconds_without_leader_ = 0;
};

}  // namespace coterie::engine
