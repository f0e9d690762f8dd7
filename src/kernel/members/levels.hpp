// When a cluster takes the next feature level (docs/how-to/upgrade.md): as soon as every member supports it, those that
// are away included.
#pragma once

#include <optional>
#include <vector>

#include "kernel/context.hpp"
#include "kernel/log/disk_queue.hpp"
#include "kernel/log/replica.hpp"
#include "machine/types.hpp"
#include "swim/membership.hpp"

namespace coterie::engine {

/// A member, and what it says: the highest level that it supports, and its key. What is not told is as the registry has
/// it.
struct level_sighting {
  const machine::member_record* member = nullptr;
  std::optional<feature_level> says;
  public_key key{};
};

/// What the leader of a state with level `now` should propose: first what changed of members, then, by itself, the next
/// level. Below `base_level`, the result is always a rise to at least that level.
std::vector<machine::command_body> next_level(feature_level now, const std::vector<level_sighting>&);

/// What this node says that it supports, and what it sees of the others.
class levels {
 public:
  levels(context& c, disk_queue& d, swim::membership& m, const std::optional<replica>& r, bool held)
      : ctx_(c),
        disk_(d),
        members_(m),
        replica_(r),
        held_(held),
        is_hold_inherited_(held),
        is_held_by_setting_(c.opt->hold_level) {}

  /// Returns the level that this node states in its hellos, which is at least `base_level`.
  feature_level supported() const;
  /// Adds a notice while this node holds the level.
  void add_condition(wire::conditions&) const;
  /// Returns a sighting for every member of the registry.
  std::vector<level_sighting> sightings() const;
  wire::level_info report() const;
  /// The state has that level; else what to tell who needs it. `for_good`: this version never will.
  result<void> has(feature_level needed, bool& for_good) const;
  /// An operator keeps the cluster at its level: one node that holds is enough, for all members have to support the
  /// next. It holds after a restart, too. A release also overrides the setting, until the next start.
  void hold(call_id, bool);
  /// The state is there, or has another level: gossip is told what this node supports by it, and whose word counts.
  void on_level();

 private:
  feature_level offered() const;
  void announce();

  context& ctx_;
  disk_queue& disk_;
  swim::membership& members_;
  const std::optional<replica>& replica_;
  bool held_;
  bool is_hold_inherited_;  // The hold was on the disk at this start, so an older release may have stored it.
  bool is_held_by_setting_;
  bool is_founding_ = false;  // The node has founded its cluster at this start, so there is nothing to roll back to.
};

}  // namespace coterie::engine
