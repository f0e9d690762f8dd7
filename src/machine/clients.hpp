// The identities of client sessions, and the state of named instances. The registry has the sessions themselves, and
// each service has what they hold.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "machine/digest.hpp"
#include "machine/turn.hpp"

namespace coterie::machine {

/// Returns client_credential::token for the callers that present this token.
std::uint64_t credential_of(const token_record&);

class client_table {
 public:
  const std::map<session_epoch, client_record>& all() const { return clients_; }
  const client_record* find(session_epoch) const;
  /// Returns null unless the session exists and the header's credential may use it.
  const client_record* find(const client_header&) const;
  /// Returns the open session that has this key, or zero.
  session_epoch with_key(std::uint64_t key) const;
  std::vector<session_epoch> sessions_of(const instance_id&) const;
  std::vector<session_epoch> opened_with(const token_record&) const;
  /// Returns the position of an instance's cursor, or nullopt if it has none.
  std::optional<std::uint64_t> position(const instance_id&, std::string_view journal, std::string_view consumer) const;

  /// Returns a refusal if the cluster or the token has too many sessions.
  std::optional<answer> no_room_for(const open_client&, const limits&) const;
  const client_record& open(const turn&, const open_client&);
  client_record& change(session_epoch);
  void end(const turn&, session_epoch);
  /// Changes the instance and all its sessions.
  answer set_passive(const turn&, const passivate_instance&);
  /// `journal` is null if it has never had an entry.
  answer use(const turn&, const use_cursor&, const journal_record* journal);

  void restore(const client_record&);
  void restore(const instance_record& r) { instances_[r.id] = r; }
  void collect(std::vector<write>&);
  std::size_t unsaved() const { return changed_.size() + changed_instances_.size(); }
  void add_to(digest_builder&) const;

 private:
  /// Returns null if the table is full.
  instance_record* find_or_add(const turn&, const instance_id&);
  void expire_cursors(const turn&);

  std::map<session_epoch, client_record> clients_;
  std::map<instance_id, instance_record> instances_;
  // These three are derived.
  std::map<std::uint64_t, session_epoch> by_key_;
  std::map<std::uint64_t, std::size_t> count_by_token_;
  std::set<std::pair<instance_id, session_epoch>> by_instance_;
  passing_keys<session_epoch> changed_;
  dirty_keys<instance_id> changed_instances_;
};

}  // namespace coterie::machine
