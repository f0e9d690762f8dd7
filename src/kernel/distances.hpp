// How far other nodes are (docs/how-to/multi-region.md). Those that matter for who leads are pinged each second; of all
// others gossip knows a round trip now and then, or estimates it. Decides nothing.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "kernel/context.hpp"
#include "swim/membership.hpp"

namespace coterie::engine {

/// The last minute's pings to one node.
class soundings {
 public:
  void on_sent(instant);
  void on_answer(instant sent, instant now);
  /// The time within which a quarter of the answers came: late ones, as of a busy node, don't make it far. Nullopt
  /// before three answers, and after 10 s without one.
  std::optional<duration> round_trip(instant now) const;
  /// A third of the pings got no answer.
  bool is_lossy(instant now) const;
  /// Returns true if several recent answers took far longer than the fastest, as they do when they wait in a queue.
  bool is_unsteady() const;

 private:
  struct ping {
    instant sent;
    std::optional<duration> took;
  };
  std::deque<ping> pings_;
  instant answered_ = instant::min();
};

class distances {
 public:
  distances(context& c, swim::membership& m) : ctx_(c), members_(m) {}

  /// Pings these, and forgets what was measured of others. To be called each second.
  void sound(const std::vector<node_id>&);
  void on_echo(const swim::echo&);

  /// Of a node that is pinged, as soundings has it.
  std::optional<duration> measured(node_id) const;
  bool is_lossy(node_id) const;
  /// Returns true if the round trips to all responding nodes are unsteady, so that they measure load and not distance.
  bool is_congested() const;
  /// The best guess for any node, for time-outs: zero when nothing is known, and at most 2 s.
  duration to(node_id) const;
  bool lives(node_id id) const { return members_.lives(id); }

 private:
  context& ctx_;
  swim::membership& members_;
  std::map<node_id, soundings> pinged_;
};

}  // namespace coterie::engine
