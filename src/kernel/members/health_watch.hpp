// Gossips what this node observes of its links and of members that lag, so that every node can report them.
#pragma once

#include <deque>
#include <optional>

#include "kernel/context.hpp"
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
    const coterie::engine::clones& clones;
    coterie::engine::link_checks& link_checks;
  };
  health_watch(context& c, const parts& p) : ctx_(c), all_(p) {}

  void chore();

 private:
  void add_lag(health_report&);

  context& ctx_;
  parts all_;
  instant next_ = instant::min();
  std::deque<log_index> commits_;  // the commit index of each recent second, the newest first
  unsigned seconds_without_leader_ = 0;
};

}  // namespace coterie::engine
