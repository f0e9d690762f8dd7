// The replicated state machine of a group (docs/internals/consensus.md 1.9, 1.10 and 2, and the pages of the services):
// in the meta group registry, sessions, locks, jobs, journals, queues; in a data group journals, and of sessions what
// exactly-once needs. Deterministic: the same commands at the same indexes give the same state, answers and writes on
// every node. Reads no clock, no zone rules, no disk. What it decides from is in memory and bounded by `limits`; what
// it only stores (journal entries, histories, long values) goes out as writes.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/counters.hpp"
#include "machine/clients.hpp"
#include "machine/due.hpp"
#include "machine/happening.hpp"
#include "machine/jobs.hpp"
#include "machine/journals.hpp"
#include "machine/kv.hpp"
#include "machine/limits.hpp"
#include "machine/locks.hpp"
#include "machine/queues.hpp"
#include "machine/registry.hpp"
#include "machine/tokens.hpp"
#include "machine/types.hpp"

namespace coterie::machine {

/// Counts the bytes in the texts of a command that may share a log entry with others. Nullopt: the command numbers
/// something by the entry's index, so it has an entry to itself.
std::optional<std::size_t> shared_size(const command_body&);

/// What the command will do to the time and the level, and to nothing else.
void foresee(global_record&, const command&);

using record_sink = std::function<void(const record&)>;

class machine {
 public:
  explicit machine(limits = {});
  machine(machine&&) noexcept = default;
  machine& operator=(machine&&) noexcept = default;

  /// The state that a genesis record stands for: its seeds are the members, view 1. Same on every founder.
  void bootstrap(const std::vector<member_record>&);
  /// Replaces everything by stored records (those held in memory), e.g. at start or after a snapshot was installed.
  /// `more` passes further records to its argument one by one, so that they need not all be in memory at once. The
  /// global record must be in the vector.
  void restore(const std::vector<record>&, const std::function<void(const record_sink&)>& more = {});

  /// The leader's last touch before it proposes a command, whoever sent it: sets the stamp and, of a schedule_job, the
  /// times that apply can't compute. A schedule_job that did not pass here never fires. The stamp is not before the
  /// last one in the log, but behind a set_time.
  void prepare(command&, const outlook&) const;
  /// Total: a command that can't be executed gives an answer with a code and changes nothing.
  applied apply(log_index, term_number, command);
  /// What changed since the last call, collected over many applies, to be carried out in the order given.
  std::vector<write> take_writes();
  /// How many it would give, about.
  std::size_t unsaved() const;
  /// Those of them that are jobs: a small command changes one, and it is written with all its parameters.
  std::size_t unsaved_jobs() const { return jobs_.unsaved(); }
  /// Records queue latencies for the entries of this term. Only its leader calls this, so no entry is measured twice,
  /// either by another node or in a replay.
  void measure_term(term_number term) { measured_term_ = term; }

  // ---- what stands there; references and pointers are valid until the next apply ----
  const global_record& globals() const;
  /// turn::lived of the last command.
  wall_time lived() const { return globals_.last_stamp - globals_.leapt; }
  const std::map<node_id, member_record>& members() const;
  const std::map<session_epoch, session_record>& sessions() const;
  const std::map<std::string, lock_record, std::less<>>& locks() const;
  const std::map<std::string, job_record, std::less<>>& jobs() const;
  const std::map<std::string, journal_record, std::less<>>& journals() const;
  const token_table::map& tokens() const { return tokens_.all(); }
  /// Returns the client sessions whose token has expired, and that are not revoked yet.
  std::vector<session_epoch> sessions_of_expired_tokens(wall_time now) const;
  const kv_table& kv() const { return kv_; }
  const queue_table& queues() const { return queues_; }
  /// Returns how many more idempotency keys the queue may add now.
  std::size_t key_room(const std::string& name) const { return queues_.key_room(name, max_, globals_.level); }
  /// check() of a command, by what this state allows in that journal.
  result<void> allows(const command_body&) const;
  /// Jobs that run, then those that are due next, then others: at most so many.
  std::vector<const job_record*> soonest_jobs(std::size_t max) const;
  /// Jobs whose last time did not end well: how many, and the first of them by id.
  std::pair<std::size_t, std::vector<const job_record*>> troubled_jobs(std::size_t max) const;
  /// Who runs the job, or would if it were due now; zero = nobody. Of one that asks for tags only the first is known.
  session_epoch runs_at(const job_record&) const;
  /// It is due, and no node has a place for it.
  bool waits(const job_record&, wall_time now) const;
  /// Something may be due that duties() gave no node for, or not yet.
  bool is_behind(wall_time now) const;
  /// Time zones other than UTC that jobs name.
  std::vector<std::string_view> job_zones() const { return jobs_.zones(); }
  /// As of lock_table.
  std::optional<answer> why_not(const lock_guard& g) const { return locks_.why_not(g, registry_); }
  const client_table& clients() const { return clients_; }
  const std::map<session_epoch, session_record>& client_sessions() const { return registry_.client_sessions(); }
  std::vector<lock_request> lock_requests_of(session_epoch e) const { return locks_.requests_of(e); }
  std::uint64_t fence_held(std::string_view lock, session_epoch e, request_seq r) const {
    return locks_.fence_held(lock, e, r);
  }
  std::vector<const job_run_record*> runs_of(session_epoch e) const { return jobs_.running_in(e); }
  /// Returns the node whose own session has the lock exclusively, or zero. Only that node knows whether it is in use.
  node_id caching_node(std::string_view lock) const;
  const session_record* session(session_epoch) const;
  const member_record* member(node_id) const;
  bool has_session(node_id) const;
  const session_record* newest_session(node_id) const;  ///< null = it has none
  bool may_work(session_epoch e) const { return registry_.may_work(e); }
  /// A node that takes work has this runner.
  bool runnable(std::string_view runner) const;
  /// A hash of the whole in-memory state, equal on nodes with the same applied index.
  std::uint64_t digest() const;
  const counters& stats() const;

  // ---- duties of a leader: what it should propose now. Pure; proposing twice does no harm. ----
  /// Owners for jobs (rendezvous-first among active sessions of live members that have the runner), due fires by their
  /// policies (misfire, overlap, unavailable, rerun_if_lost), journal trims. At most `max` commands.
  due_work duties(const outlook&, std::size_t max) const;
  /// The earliest time after `now` at which duties() may have something new, given no further apply; nullopt = only
  /// after one.
  std::optional<wall_time> next_duty(wall_time now) const;

 private:
  void leave_to_others(schedule_job&, const job_record& old, wall_time given_up) const;
  void skip_surplus(schedule_job&, const job_record& old) const;
  answer execute(turn&, command_body&&);
  answer raise(turn&, const raise_level&);
  void leap(milliseconds by);
  answer set(const set_time&);
  answer open(turn&, const open_session&);
  answer expire(turn&, const expire_session&);
  answer close(turn&, const close_session&);
  void end_session(turn&, session_epoch, bool expired, const std::vector<std::uint64_t>* begun = nullptr);
  void free(turn&, session_epoch, bool expired);
  bool owns(session_epoch) const;
  answer activity(turn&, const set_activity&);
  answer cancel(turn&, const lock_cancel&);
  std::optional<answer> refuse_resend(const turn&, log_index resent_after, log_index forgotten_key) const;
  answer append(turn&, journal_append&&);
  answer enqueue(turn&, queue_add&&);
  answer change(turn&, change_kv&&);
  std::string worker_name(session_epoch) const;
  std::optional<answer> forbids(const std::optional<lock_guard>&);
  answer remove(turn&, const remove_member&);
  void raise_stamp(wall_time);
  void forget();  // everything but the counters

  // transactions.cpp defines these.
  answer step(turn&, step_kv&&);
  std::optional<answer> no_room_for(const turn&, const std::vector<command_body>& appends) const;

  // client_commands.cpp defines these.
  answer execute_for_client(turn&, command_body&&);
  void acknowledge(const client_header&);
  answer admit_for_client(const turn&, const command_body&) const;
  answer execute(turn&, const open_client&);
  answer execute(turn&, const close_client&);
  answer execute(turn&, const update_client&);
  answer execute(turn&, const revoke_client&);
  answer execute(turn&, const passivate_instance&);
  answer execute(turn&, const use_cursor&);
  answer add(turn&, const token_add&);
  answer remove(turn&, const token_remove&);
  void end_client(turn&, session_epoch, client_change, const std::vector<std::uint64_t>* started);
  void revoke(turn&, const std::vector<session_epoch>&);
  void refresh_activity(turn&, std::vector<session_epoch>);

  limits max_;
  global_record globals_;
  bool globals_changed_ = false;
  registry registry_;
  client_table clients_;
  lock_table locks_;
  std::set<session_epoch> unfreed_;  ///< ended, and may own locks or values yet; derived
  job_table jobs_;
  journal_table journals_;
  kv_table kv_;
  token_table tokens_;
  queue_table queues_;
  std::vector<write> data_;  ///< records that are on disk alone, since the last take_writes
  counters stats_;
  std::optional<term_number> measured_term_;
};

}  // namespace coterie::machine
