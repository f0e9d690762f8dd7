// Decides when the leadership moves to a better voter, so that it does not move back and forth. Every node counts the
// changes of leader, because it may be the next one to lead.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <vector>

#include "kernel/leader/leaders.hpp"

namespace coterie::engine {

/// Why a leader hands over. The numbers are sent to other nodes.
enum class motive : std::uint8_t { none, asked, zone, nearer, unfit };

/// An operator's choice of the leader, or of the only voter, lasts this long.
inline constexpr duration operator_hold = 1h;

class lead_damper {
 public:
  struct verdict {
    node_id better;  ///< It is zero if the leader should stay.
    motive why = motive::none;
    bool is_due = false;
  };

  void on_new_leader(instant now);
  /// A transfer has begun. It counts as a change of leader even if it fails.
  void on_attempt(instant now);
  /// An operator has chosen this node, which suspends the moves.
  void hold(instant now);
  bool holds(instant now) const { return now < held_until_; }
  /// An operator has changed the preferred zone. That ends a hold, and a move to the zone needs no backoff.
  void on_new_zone();
  /// Load distorts the measurements, so any gain has to be observed again from the start.
  void on_congestion() { nearer_since_.clear(); }
  /// The leader calls this every second.
  verdict look(const std::vector<lead_candidate>& ranking, node_id leader, instant now);

 private:
  bool has_backed_off(instant now) const;

  std::deque<instant> changes_;
  std::map<node_id, instant> nearer_since_;
  instant held_until_ = instant::min();
  bool is_attempting_ = false, was_eligible_ = false, is_zone_new_ = false;
};

}  // namespace coterie::engine
