// The identities of client sessions, and the state of named instances. The registry has the sessions themselves, and
// each service has what they hold.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "machine/machine.hpp"
#include "services/clients/types.hpp"
#include "services/journals/types.hpp"

namespace coterie::machine {

class client_table final : public service_state, public client_authority {
 public:
  using commands = client_commands;
  using records = client_records;
  using happenings = client_happenings;

  const std::map<session_epoch, client_record>& all() const { return clients_; }
  const std::map<instance_id, instance_record>& instances() const { return instances_; }
  const client_record* find(session_epoch) const;
  /// Returns null unless the session exists and the header's credential may use it.
  const client_record* find(const client_header&) const;
  /// Returns the open session that has this key, or zero.
  session_epoch with_key(std::uint64_t key) const;
  std::vector<session_epoch> sessions_of(const instance_id&) const;
  bool has_session(const instance_id&) const;
  std::vector<session_epoch> opened_with(std::uint64_t credential) const;
  std::size_t most_sessions_of_a_token() const;
  /// Returns the number of named instances that could not be dropped to make room for new ones.
  std::size_t instances_in_use(wall_time lived, const limits&) const;
  /// Returns whether a new session of the instance would start passive.
  bool is_passive(const instance_id&) const;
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
  answer edit(const edit_cursor&, const journal_record* journal);

  void restore(const client_record&);
  void restore(const instance_record& r) { instances_[r.id] = r; }

  answer execute(turn&, command_body&) override;
  void load(const machine&, const record&) override;
  void loaded(machine&) override {}
  void collect(std::vector<write>&) override;
  std::size_t unsaved() const override { return changed_.size() + changed_instances_.size(); }
  void add_to(digest_builder&) const override;
  void release(turn&, session_epoch, bool) override {}
  bool owns(session_epoch) const override { return false; }
  void recall_work(turn&, const session_end&) override {}

  answer execute_for_client(turn&, command_body&) override;
  void expire(turn& t, session_epoch epoch) override { end_client(t, epoch, client_change::expired, nullptr); }
  void revoke_credential(turn& t, std::uint64_t token) override { revoke(t, opened_with(token)); }
  bool is_revoked(session_epoch) const override;
  std::string name_of(session_epoch) const override;
  std::vector<command_body> revocations_due(const machine&, wall_time now, std::size_t max) const override;

 private:
  // client_commands.cpp defines these.
  void acknowledge(turn&, const client_header&);
  answer apply(turn&, const open_client&);
  answer apply(turn&, const close_client&);
  answer apply(turn&, const update_client&);
  answer apply(turn&, const revoke_client&);
  answer apply(turn&, const passivate_instance&);
  answer apply(turn&, const use_cursor&);
  answer apply(turn&, const prune_instances&);
  answer apply(turn&, const edit_cursor&);
  void end_client(turn&, session_epoch, client_change, const std::vector<std::uint64_t>* started);
  void revoke(turn&, const std::vector<session_epoch>&);
  void refresh_activity(turn&, std::vector<session_epoch>);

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

inline const client_table& clients_in(const machine& m) { return m.state<client_table>(); }

}  // namespace coterie::machine
