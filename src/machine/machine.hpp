// The replicated state machine (docs/internals/consensus.md 1.9 and 1.10). It has the members and sessions, executes
// each command at most once, and passes everything else to the states of the services. It is deterministic, and reads
// no clock, time zone rules or disk. The data that it decides from is in memory, and bounded by `limits`.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string_view>
#include <type_traits>
#include <vector>

#include "base/counters.hpp"
#include "machine/registry.hpp"
#include "machine/service_state.hpp"

namespace coterie::machine {

/// Applies only the command's effect on the time and the feature level.
void foresee(global_record&, const command&);

class machine {
 public:
  explicit machine(limits = {});
  machine(machine&&) noexcept;
  machine& operator=(machine&&) noexcept;
  ~machine();

  /// Creates the state that a genesis record stands for: its seeds are the members of view 1.
  void bootstrap(const std::vector<member_record>&);
  /// Replaces the state with stored records. `more` passes further records to its argument one by one, so that they
  /// need not all be in memory at once. The global record must be in the vector.
  void restore(const std::vector<record>&, const std::function<void(const record_sink&)>& more = {});

  /// Stamps and completes a command. The leader calls this for every command before it proposes it.
  void prepare(command&, const outlook&) const;
  /// Applies a committed command. One that cannot be executed is refused and changes nothing. The command's service may
  /// move from its members.
  applied apply(log_index, term_number, command&&);
  applied apply(log_index index, term_number term, const command& c) { return apply(index, term, command(c)); }
  /// Calls `change` with a turn at the time `now` that belongs to no entry. Only the founding of a new cluster from
  /// saved state may do this, because that state has no log and no other replica yet.
  void change_saved_state(wall_time now, const std::function<void(turn&)>& change);
  /// Returns the changes since the last call, which must be written in this order.
  std::vector<write> take_writes();
  std::size_t unsaved() const;
  std::size_t unsaved_large() const;
  /// Records latencies for the entries of this term. Only its leader calls this, so no entry is measured twice, either
  /// by another node or in a replay.
  void measure_term(term_number term) { measured_term_ = term; }

  // ---- queries: references and pointers are valid until the next apply ----
  const global_record& globals() const { return globals_; }
  const limits& max() const { return max_; }
  /// Returns turn::lived of the last command.
  wall_time lived() const { return globals_.last_stamp - globals_.leapt; }
  /// Returns turn::key_time() of the last command.
  wall_time key_time() const { return lived() + globals_.downtime; }
  const registry& who() const { return registry_; }
  const std::map<node_id, member_record>& members() const { return registry_.members(); }
  const std::map<session_epoch, session_record>& sessions() const { return registry_.sessions(); }
  const std::map<session_epoch, session_record>& client_sessions() const { return registry_.client_sessions(); }
  const session_record* session(session_epoch e) const { return registry_.session(e); }
  /// Returns APPLICATION/INSTANCE for a client session, and an empty string for any other.
  std::string instance_of(session_epoch epoch) const {
    const auto* s = session(epoch);
    return s != nullptr && s->is_client ? clients().name_of(epoch) : "";
  }
  const member_record* member(node_id id) const { return registry_.member(id); }
  bool has_session(node_id id) const { return registry_.has_session(id); }
  const session_record* newest_session(node_id id) const { return registry_.newest_session(id); }
  bool may_work(session_epoch e) const { return registry_.may_work(e); }
  bool runnable(std::string_view runner) const { return registry_.runnable(runner); }
  /// Validates a command's arguments against the limits that this state has for them.
  result<void> allows(const command_body&) const;
  /// Returns a hash of the whole in-memory state, which is equal on nodes with the same applied index.
  std::uint64_t digest() const;
  const counters& stats() const { return stats_; }

  // ---- these combine the functions of service_state that have the same names ----
  due_work duties(const outlook&, std::size_t max) const;
  std::optional<wall_time> next_duty(wall_time now) const;
  std::optional<wall_time> expiry_after(wall_time) const;
  std::vector<command_body> expiry_commands() const;
  std::vector<std::string_view> time_zones() const;

  // ---- the services ----
  template <class State>
  void add() {
    auto state = std::make_unique<State>();
    if constexpr (std::is_base_of_v<client_authority, State>) clients_ = state.get();
    services_.push_back({&State::commands::id, &State::records::id, std::move(state)});
  }
  template <class State>
  State& state() {
    return static_cast<State&>(*with_commands(&State::commands::id));
  }
  template <class State>
  const State& state() const {
    return static_cast<const State&>(*with_commands(&State::commands::id));
  }
  /// Returns the service that the command belongs to, or null for one of kernel_commands.
  const service_state* owner_of(const command_body& c) const { return with_commands(c.type().list); }
  client_authority& clients() { return *clients_; }
  const client_authority& clients() const { return *clients_; }

  // ---- for the services, while they apply a command or load their records ----
  /// Executes a command that has passed allows().
  answer execute(turn&, command_body&);
  /// Removes the session, and ends it in every service.
  void end_session(turn&, const session_end&);
  /// Notifies every service that the session has begun or ceased to take work.
  void notify_activity(turn&, session_epoch, bool takes_work);
  /// Notes the owner of restored data, so that releasing it continues if the session has ended.
  void note_owner(session_epoch);

 private:
  struct service {
    const char *commands, *records;  // the ids of its lists
    std::unique_ptr<service_state> state;
  };

  service_state* with_commands(const char* list) const {
    for (const auto& s : services_)
      if (s.commands == list) return s.state.get();
    return nullptr;
  }
  answer admit(turn&, command_body&);
  answer raise(turn&, const raise_level&);
  void leap(milliseconds by);
  answer set(turn&, const set_time&);
  answer open(turn&, const open_session&);
  answer expire(turn&, const expire_session&);
  answer close(turn&, const close_session&);
  void end_any_session(turn&, const session_end&);
  void release(turn&, session_epoch, bool expired);
  bool owns(session_epoch) const;
  answer activity(turn&, const set_activity&);
  answer remove(turn&, const remove_member&);
  void load(const record&);
  void raise_stamp(wall_time);
  void forget();  // everything but the counters

  limits max_;
  global_record globals_;
  bool globals_changed_ = false;
  registry registry_;
  std::vector<service> services_;
  client_authority* clients_ = nullptr;
  std::set<session_epoch> unfreed_;  ///< Ended sessions that still own something. This is derived.
  std::vector<write> data_;          ///< Changes of records that are only on disk, since the last take_writes().
  counters stats_;
  std::optional<term_number> measured_term_;
};

/// Adds the state of every service. src/node defines this.
void add_services(machine&);

}  // namespace coterie::machine
