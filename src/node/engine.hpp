// One node, composed: gossip, genesis, consensus, the replicated machine and the node-local services, as one
// deterministic function of its events. Knows no socket, file, thread or clock (docs/internals/architecture.md).
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "kernel/current_work.hpp"
#include "kernel/log/recovery.hpp"
#include "kernel/options.hpp"
#include "kernel/seam.hpp"
#include "machine/machine.hpp"

namespace coterie::engine {

struct node;

class engine {
 public:
  engine(const options&, recovered_state, const times& now, std::uint64_t seed);
  ~engine();
  engine(engine&&) noexcept;

  /// One turn: handles the events in order, then appends what has to be done for all of them to `out`, in order. What
  /// one turn brings shares its frames and its write to the disk. Calls may be moved from. Never blocks.
  /// It throws only for a lack of memory or a bug. The state may then be half changed, so the caller must discard `out`
  /// and must not take another step.
  void step(std::span<event>, const times& now, std::vector<action>& out);
  /// Returns what step() was working on when it threw. All members are zero if it has not thrown.
  current_work interrupted_work() const noexcept;
  /// When wake has to come at the latest.
  instant next_wake() const;
  /// Returns true if the last turn used up its budget, so that the next one should follow without a pause.
  bool has_backlog() const;
  /// When this node had contact with a majority, as its caches go by (services/cache_trust); while there are any.
  instant heard() const;

  /// For tests and status: what the node is made of.
  struct view {
    const raft::core* raft = nullptr;  ///< null before the cluster is formed
    const machine::machine* machine = nullptr;
    const swim::membership* members = nullptr;
    const swim::genesis* genesis = nullptr;
    const counters* stats = nullptr;  ///< the counters of the engine's own parts
    session_epoch session;
    lease validity;
  };
  view look() const;
  /// As replica::key_time(); zero before the cluster is formed.
  wall_time key_time() const;
  /// Describes a violated invariant of the node's components, or returns an empty string. The node never calls this:
  /// the simulator does, after each turn.
  std::string_view violation() const;

 private:
  std::unique_ptr<node> node_;
};

}  // namespace coterie::engine
