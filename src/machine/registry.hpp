// Who is there: members, their sessions, and which session has which runner. Knows nothing of what sessions hold
// (locks, jobs).
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "machine/digest.hpp"
#include "machine/turn.hpp"
#include "machine/types.hpp"

namespace coterie::machine {

/// Runs of that runner take none of the session's places.
inline bool is_apart(const session_record& s, std::string_view runner) {
  return std::binary_search(s.apart.begin(), s.apart.end(), runner);
}

/// Returns the slots of one of the session's runners. A node states its hung handlers once for all its runners.
inline runner_slots slots_of(const session_record& s, std::string_view runner) {
  const auto stated = s.slots.find(runner);
  return stated != s.slots.end() ? stated->second : runner_slots{0, is_apart(s, runner) ? 0 : s.hung};
}

/// Returns the id by which job placement tells this session from the others.
inline node_id placement_id(const session_record& s) { return s.is_client ? node_id{0, s.epoch.value} : s.node; }

class registry {
 public:
  const std::map<node_id, member_record>& members() const { return members_; }
  const std::map<session_epoch, session_record>& sessions() const { return sessions_; }
  /// sessions() has only those of nodes. All other functions take both kinds.
  const std::map<session_epoch, session_record>& client_sessions() const { return client_sessions_; }
  /// Does not count removed members.
  std::size_t member_count() const;
  const member_record* member(node_id) const;
  const session_record* session(session_epoch) const;
  /// For bookkeeping of requests; marks the record as changed.
  session_record* change(session_epoch);

  // ---- members; `view` is raised by each change ----
  void found(const std::vector<member_record>&);
  answer add(turn&, const add_member&, std::uint64_t& view);
  answer remove(turn&, const remove_member&, std::uint64_t& view);
  answer judge(turn&, const change_view&, std::uint64_t& view);
  /// To the turn's level: all members support it, and nothing else is known of them.
  void raise(const turn&);

  // ---- sessions ----
  /// value = epoch; a living session of the same node and nonce is answered as it is.
  answer open(turn&, const open_session&);
  /// Adds a client's session.
  void open(const session_record&);
  void end(const turn&, session_epoch, bool expired);
  answer register_runner(turn&, const std::string& runner, runner_slots);
  answer unregister_runner(turn&, const std::string& runner);
  answer give_places(turn&, std::uint32_t places, const std::vector<std::string>& apart, std::uint32_t hung);
  /// Sessions of a node, rising.
  std::vector<session_epoch> sessions_of(node_id) const;
  bool has_session(node_id) const;
  const session_record* newest_session(node_id) const;  ///< null = it has none

  /// Takes new work: it is there, active and not stopping.
  bool takes_work(session_epoch) const;
  /// Somebody who takes work has this runner.
  bool runnable(std::string_view runner) const;
  /// Takes work, and is a client's session or the newest session of a member.
  bool may_work(session_epoch) const;
  /// May own jobs of this runner: may work, and has the runner.
  bool may_own(session_epoch, std::string_view runner) const;
  /// Sessions that may own jobs of this runner.
  std::vector<std::pair<session_epoch, node_id>> owners(std::string_view runner) const;
  /// Who has which runner, whether or not it may own jobs now.
  const std::map<std::string, std::set<session_epoch>, std::less<>>& with_runner() const { return with_runner_; }

  void restore(const member_record&);
  void restore(const session_record&);
  void collect(std::vector<write>&);
  std::size_t unsaved() const { return changed_members_.size() + changed_sessions_.size(); }
  void add_to(digest_builder&, bool levels) const;  ///< levels: what members support is known alike on all nodes

 private:
  void mark_stopped(const turn&, node_id, bool stopped);
  static void note_away(const turn&, member_record&);
  void forget_oldest_removed(const turn&);

  std::map<node_id, member_record> members_;
  std::map<session_epoch, session_record> sessions_, client_sessions_;
  std::set<std::pair<node_id, session_epoch>> by_node_;                      // derived
  std::map<std::string, std::set<session_epoch>, std::less<>> with_runner_;  // derived
  dirty_keys<node_id> changed_members_;
  dirty_keys<session_epoch> changed_sessions_;
};

}  // namespace coterie::machine
