// What a single member is fit for. Every decision about votes, leadership and fault tolerance builds on these rules.
#pragma once

#include <cstdint>

#include "kernel/leader/health_table.hpp"

namespace coterie::engine {

/// Gossip reports the member as alive or suspect.
inline bool lives(const member_row& m) { return m.state && is_living(*m.state); }

inline bool stops_or_has_stopped(const member_row& m) { return m.is_stopping || m.has_stopped; }

inline bool can_store(const member_row& m) { return !m.is_disk_full && !m.is_disk_failing; }

/// An impaired member does not count towards the fault tolerance, and ranks last for a vote and for the leadership,
/// as far as the zones allow. Only the two conditions of `can_store` also exclude it from some roles.
inline bool is_impaired(const member_row& m) { return !m.impairment.empty(); }

/// The member responds to the leader, and has nearly the whole log.
inline bool keeps_up(const member_row& m) {
  constexpr std::uint64_t max_backlog = 1'000;
  return m.responds && !m.needs_snapshot && m.backlog && *m.backlog <= max_backlog;
}

/// A nearly full disk does not count here, because it still works, and because disks often fill together.
inline bool is_caught_up(const member_row& m) { return keeps_up(m) && !m.is_disk_failing; }

/// The member has not ruled itself out for a vote. A follower knows this too, from gossip.
inline bool is_candidate(const member_row& m) { return !m.is_non_voter && !m.is_disk_failing; }

/// The standby may receive a vote now.
inline bool may_vote(const member_row& m) {
  return is_candidate(m) && keeps_up(m) && m.address == address_state::reached && !stops_or_has_stopped(m);
}

/// A demand for fresh evidence. A member that failed just before the probe began still seems to keep up, but it cannot
/// answer this heartbeat round and store this entry.
struct probe {
  std::uint64_t round = 0;
  log_index entry{};
};
inline bool has_passed(const member_row& m, const probe& p) {
  return keeps_up(m) && m.round >= p.round && m.stored >= p.entry;
}

/// The standby may replace the only voter. That change needs both nodes, and makes the standby the leader.
inline bool may_take_sole_vote(const member_row& m, const probe& p) {
  return may_vote(m) && has_passed(m, p) && lives(m) && m.has_session && can_store(m);
}

/// The voter may lead, as far as its own health is concerned. leaders.hpp adds the rules about its links.
inline bool may_lead(const member_row& m, bool leads_now) {
  if (m.is_non_voter || !can_store(m)) return false;
  if (leads_now) return m.is_active || !m.has_session;  // A leader without a session is about to open one.
  return m.is_active && m.state == swim::member_state::alive && keeps_up(m) && !m.is_lossy;
}

}  // namespace coterie::engine
