#include "sim/replica_checks.hpp"

#include <string>
#include <vector>

#include "node/protocol.hpp"

namespace coterie::sim {

void compare_replicas(world& w) {
  const auto verdicts = [&](std::size_t i) { return w.up(i) ? w.node(i).look().stats->get("replica.comparisons") : 0; };
  // A periodic comparison, or a stop that the workload has ordered earlier, can interrupt an attempt.
  for (int attempt = 0; attempt < 10; ++attempt) {
    std::vector<std::uint64_t> before(w.size());
    for (std::size_t i = 0; i < w.size(); ++i) before[i] = verdicts(i);
    const auto is_complete = [&] {
      for (std::size_t i = 0; i < w.size(); ++i)
        if (verdicts(i) <= before[i]) return false;
      return true;
    };
    if (w.up(0)) w.call(0, wire::start_comparison{});
    if (w.run_while_not(is_complete, 10s)) return;
  }
  w.watch.violation("the replicas of the healed cluster cannot be compared");
}

void check_alarms(const report& run, world& w) {
  for (const std::string counter : {"replica.differences", "raft_two_leaders", "raft_conflict_below_commit"})
    if (run.marks.contains(counter)) w.watch.violation("a node has counted " + counter);
}

}  // namespace coterie::sim
