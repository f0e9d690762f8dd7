// The time that a leader stamps by (docs/internals/consensus.md 1.11): what the voters' clocks agree on, never one
// clock alone. Where they can't decide, the log's own time goes on. Every node follows the stamps, since any may lead
// next. Knows nothing of how clocks are compared (raft/clocks.hpp) or of what stamps are for.
#pragma once

#include <optional>

#include "base/ids.hpp"
#include "base/time.hpp"
#include "machine/types.hpp"
#include "raft/clocks.hpp"

namespace coterie::engine {

class log_time {
 public:
  /// The stored state ends with that stamp. When that was is not known.
  log_time(const machine::global_record&, const times& now);

  /// An entry is applied, and these are the globals behind it.
  void on_applied(log_index, const machine::global_record&, const times& now);
  /// This leader appended entries up to there, the last one with this stamp. Where they raise the level, they tell what
  /// `untold` was. `leap` is the clock jump that they record.
  void on_proposed(log_index, wall_time stamp, const times& now, feature_level raised = first_level,
                   std::chrono::milliseconds leap = {});
  /// This node begins to lead a log that ends there. These are the globals behind it, of which some may not be applied
  /// yet: a level raised there, or a time set back, holds for what this leader appends.
  void on_lead(log_index last, const machine::global_record&, const times& now);
  /// This node leads no more: what it appended may be gone.
  void on_follow() { proposed_.reset(); }
  /// Returns the clock jumps that this leader's log records, but that it has not applied yet.
  std::chrono::milliseconds unapplied_leaps() const;

  struct reading {
    wall_time now;    ///< it may lie before the last stamp
    wall_time stamp;  ///< the stamp for what is proposed now, behind the correction if there is one
    /// To be proposed first, where the state has the level for it.
    std::optional<machine::set_time> correction;
    /// So much of `now` is a leap forward that the state does not know of: before it has the level nothing tells it.
    std::chrono::milliseconds untold{0};
  };
  /// A leader reads the time of the log. `voters` comes from its Raft core.
  reading read(const std::optional<raft::clock_bounds>& voters, const times& now) const;

 private:
  struct anchor {  // the newest stamp, and when it was the time, or later
    wall_time stamp;
    boot_instant at;
    bool trusted = false;  ///< stamped by more than one clock, where there is more than one
    wall_time at_moment(boot_instant now) const;
    std::chrono::milliseconds leap_to(wall_time, boot_instant now) const;
  };
  struct proposal {
    log_index upto;
    anchor last;
    bool corrects = false;
    std::chrono::milliseconds leapt{0};  ///< The state has this value once the entries are applied.
  };
  const anchor& last() const { return proposed_ ? proposed_->last : applied_; }
  std::chrono::milliseconds untold() const;
  bool corrects() const;  ///< the state can tell leaps, behind what is proposed

  anchor applied_;
  std::optional<proposal> proposed_;
  feature_level level_;
  std::chrono::milliseconds leapt_;      ///< as the state has it
  std::chrono::milliseconds untold_{0};  ///< and what it lacks
};

}  // namespace coterie::engine
