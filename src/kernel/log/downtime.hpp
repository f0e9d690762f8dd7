// Distinguishes the time in which the cluster was down from a jump of its clocks (docs/internals/consensus.md 1.11).
// Both appear to a leader as a leap of log time. The leap is downtime if the cluster has stamped no command since this
// node started, or as far as this node's boot clock has measured it.
#pragma once

#include <chrono>
#include <optional>
#include <span>

#include "base/ids.hpp"
#include "base/level.hpp"
#include "base/planted_bug.hpp"
#include "machine/command.hpp"
#include "machine/types.hpp"

namespace coterie::engine {

class downtime_meter {
 public:
  using milliseconds = std::chrono::milliseconds;

  explicit downtime_meter(planted_bug bug) : bug_(bug) {}

  /// This node knows a running leader of this term.
  void on_leader(term_number);
  /// This node has applied a command or a snapshot of this term.
  void on_applied(term_number);
  /// Returns true if the cluster may have been down since the last applied command.
  bool is_unknown() const { return !has_resumed_; }

  // ---- on the leader only ----
  /// `end_of_log` has the globals after the last entry, which may not be applied yet. Log time resumes from that
  /// entry's stamp, which discards the time that this node has `waited` for a quorum since.
  void on_lead(const machine::global_record& end_of_log, milliseconds waited);
  void on_follow() { log_.reset(); }
  /// The commands were appended. `sets_ttl` says whether any of them gives a key a TTL.
  void on_proposed(std::span<const machine::command>, bool sets_ttl);
  /// Returns true if a leap before this leader's next command may be downtime.
  bool is_measuring() const;
  /// Returns the downtime to record before the next command, given the correction of log time that is due.
  milliseconds due(const std::optional<machine::set_time>& correction) const;
  /// Returns the value of global_record::max_lag to record, given how far the voters' time may be ahead of log time
  /// now. Only an outage raises it. The result equals logged_lag() unless the change is worth a command.
  milliseconds max_lag(milliseconds uncertainty) const;
  milliseconds logged_lag() const { return log_ ? log_->max_lag : milliseconds(0); }
  /// Returns the sum that the state will have after this leader's entries, or nullopt on a follower.
  std::optional<milliseconds> logged() const { return log_ ? std::optional(log_->downtime) : std::nullopt; }

 private:
  struct leader_log {
    feature_level level = first_level;
    bool has_proposed = false;
    milliseconds downtime{0}, max_lag{0}, waited{0};
    /// The downtime that waits for its feature level. A new TTL cancels it, because that key would expire early.
    milliseconds postponed{0};
  };
  milliseconds downtime_in(const machine::set_time&) const;

  planted_bug bug_;
  std::optional<term_number> first_term_;  // The term of the first leader that this node has known since its start.
  bool has_resumed_ = false;
  std::optional<leader_log> log_;
};

}  // namespace coterie::engine
