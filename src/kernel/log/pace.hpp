// How fast this node and the voters are, as time-outs need to know it (docs/internals/consensus.md 1.5).
#pragma once

#include <deque>
#include <vector>

#include "base/time.hpp"
#include "kernel/context.hpp"
#include "kernel/distances.hpp"
#include "raft/types.hpp"
#include "swim/membership.hpp"

namespace coterie::engine {

class replica;

/// How long the latest synced writes took, from the order to the answer, with what they had to wait for.
class sync_times {
 public:
  void add(instant done, duration took);
  /// The time that all but two of the last 128 samples keep to, about the p99. Samples older than a minute do not
  /// count. Zero when there are no more than two.
  duration slow(instant now) const;
  /// Of the same samples; zero when they are fewer than 16.
  duration median(instant now) const;

 private:
  std::vector<duration> recent(instant now) const;
  struct sample {
    instant done;
    duration took;
  };
  std::deque<sample> samples_;
};

/// The round trip to the nearest quorum of the voters that gossip sees, this node included if it is one; to the
/// farthest of them when they are no quorum. What was never measured, and where coordinates say nothing, counts as
/// zero.
duration quorum_round_trip(const raft::configuration&, const swim::membership&);

/// Keeps election time-outs in proportion to both, and says so when they change much.
class election_pace {
 public:
  explicit election_pace(context& c) : ctx_(c), told_(c.opt->raft.election_timeout_max) {}
  void look(replica&, const swim::membership&, duration sync);
  /// What waits for the leader waits longer when that is far: the core's reads, and all that goes by ctx.way_to_log.
  void look_at_leader(replica&, const swim::membership&, const distances&);

 private:
  context& ctx_;
  duration told_;
};

}  // namespace coterie::engine
