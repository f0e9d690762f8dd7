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

  // A *relief* is the transfer by a leader that has a `handicap`. It ignores a hold. It waits for the backoff only if
  // the leadership was moved back to this node within an hour of its previous relief, and then for at most 30 s.
  /// This node is the new leader. Call this after on_new_leader().
  void on_leading(motive, instant now);
  /// The leader calls this every 100 ms. While the handicap lasts, it returns true at most once per second.
  bool is_relief_due(bool has_handicap, instant now);
  /// A relief has begun.
  void on_relief(instant now) { relieved_at_ = now; }

 private:
  duration backoff() const;

  std::deque<instant> changes_;
  std::map<node_id, instant> nearer_since_;
  instant held_until_ = instant::min();
  instant relieved_at_ = instant::min(), relief_backoff_ends_ = instant::min(), next_relief_ = instant::min();
  bool is_attempting_ = false, was_eligible_ = false, is_zone_new_ = false;
};

}  // namespace coterie::engine
