// Which voter should lead, and when (docs/how-to/multi-region.md): pure functions of what a leader knows of the ways
// between members.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.hpp"
#include "base/time.hpp"

namespace coterie::engine {

/// Why a leader hands over. The numbers go to other nodes.
enum class motive : std::uint8_t { none, asked, zone, nearer, unfit };

/// A voter or standby, as the leader sees it.
struct site {
  node_id id;
  std::string zone{};
  bool votes = true;
  bool willing = true;  ///< it is active, has room, answers and keeps up
  duration usual_sync{}, slow_sync{};
  /// Its round trips to the others that answer it; nullopt: it tells nothing, as an earlier version.
  std::optional<std::map<node_id, duration>> ways{};
  bool follows = true;  ///< It responds to the leader's appends.
};

struct site_map {
  std::vector<site> sites;  ///< those that live, and the leader in any case
  std::size_t voters = 0;   ///< with those that don't live
  /// For each other member that lives its estimated round trip to each of `sites`.
  std::vector<std::vector<duration>> others{};
};

struct lead_candidate {
  node_id id;
  /// What a command takes, on average of all members, if that one leads; nullopt: it reaches no majority.
  std::optional<duration> cost;
  bool fit = false, in_zone = false;
};

/// The larger of what both ends tell, so that a node that is wrong only makes itself far. Nullopt: one of them gets no
/// answer, or neither tells.
std::optional<duration> round_trip(const site&, const site&);

/// The voters, the best leader first: who is fit, then of the zone, then by cost.
std::vector<lead_candidate> rank_leaders(const site_map&, node_id leader, const std::string& zone);

/// Keeps leadership from going to and fro. Every node has one, for it may be the next to lead.
class lead_damper {
 public:
  struct verdict {
    node_id better;  ///< zero: nobody should lead instead
    motive why = motive::none;
    bool now = false;  ///< else it is too early
  };

  /// Another node leads from now on, or this one.
  void on_new_leader(instant now);
  /// An operator has chosen this node.
  void hold(instant now);
  /// An operator has named another zone, or none. That ends an earlier choice, and does not wait.
  void on_new_zone();
  /// Load distorts the measurements, so any gain has to be observed again from the start.
  void on_congestion() { nearer_since_.clear(); }
  bool holds(instant now) const { return now < held_until_; }
  /// To be called by the leader each second.
  verdict look(const std::vector<lead_candidate>& ranked, node_id leader, instant now);
  /// Handing over has begun. If this node goes on to lead it failed, which counts as a change.
  void on_attempt(instant now);

 private:
  instant calm_from(instant now) const;

  std::deque<instant> changes_;  // of the last hour
  std::map<node_id, instant> nearer_since_;
  instant held_until_ = instant::min();
  std::optional<instant> attempt_;
  bool fit_while_held_ = false, new_zone_ = false;
};

}  // namespace coterie::engine
