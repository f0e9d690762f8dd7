// What came of applying a command, for the node that cares: it compares sessions with its own. Data only.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <variant>
#include <vector>

#include "base/wide_variant.hpp"
#include "machine/types.hpp"

namespace coterie::machine {

struct session_opened {
  session_record session;
};

struct session_ended {
  session_epoch epoch;
  node_id node;
  bool expired = false;
};

/// A node with a session takes work from now on, or does not any more.
struct activity_changed {
  node_id node;
};

struct lock_granted {
  std::string name;
  lock_holder holder;
  bool shared = false;
};

/// Somebody of that session waits behind the holder now.
struct lock_waited {
  std::string name;
  lock_holder holder;  ///< one of them, when they share it
  session_epoch waiter;
  bool shared = false;  ///< the waiter would share it
};

struct lock_freed {
  std::string name;
  std::uint64_t fence = 0;
};

/// An operator ended that hold, whose owner may not know it yet.
struct lock_broken {
  std::string name;
  lock_holder holder;
};

struct run_claimed {
  job_run_record run;
  std::string runner;
  job_params params;
  wall_time begins;  ///< it was claimed before, or after
};

/// It is due, and begins when the run before has ended.
struct run_waits {
  job_run_record run;
};

/// It is to stop, and its message says why.
struct run_cancelled {
  job_run_record run;
};

/// Also recorded-only fires.
struct run_finished {
  job_run_record run;
};

struct job_changed {
  std::string id;
  bool removed = false;
};

/// Or it goes on.
struct job_paused {
  std::string id;
  bool paused = false;
};

/// By other rules of its zone.
struct job_retimed {
  retimed_job job;
};

/// Zero = nobody.
struct job_assigned {
  std::string id;
  session_epoch owner;
};

struct journal_grew {
  std::string journal;
  std::uint64_t last = 0;
};

/// The first entry still there, or the next id that could be.
struct journal_trimmed {
  std::string journal;
  std::uint64_t first = 0;
};

/// A client changed a value in the kv store, or the value ended: with its owner's session, or at its time.
struct kv_changed {
  std::string key;
  std::optional<std::string> value;  ///< nullopt = removed
  std::uint64_t revision = 0;
  session_epoch owner{};  ///< as of kv_value
  bool ended = false;
};

/// The card names the session that got it.
struct entry_taken {
  std::string queue;
  entry_card card;
  std::shared_ptr<const entry_text> text;  ///< null: this node has it on its disk alone
};

struct entry_put_aside {
  std::string queue;
  std::uint64_t id = 0;
  std::string error;
};

/// The entry was cancelled or has timed out, so its handler should stop.
struct entry_stopped {
  std::string queue;
  session_epoch session;
  std::uint64_t fence = 0;
};

/// An entry has finished or was removed. Only queues that keep results report this.
struct entry_finished {
  std::uint64_t id = 0;
};

enum class member_change : std::uint8_t { added, moved, left, removed, failed, back };
const char* to_string(member_change);
struct member_changed {
  member_record member;
  member_change what{};
  std::uint64_t view = 0;
};

/// From now on that node signs with this key, and no other.
struct key_bound {
  node_id id;
  public_key key{};
};

struct level_raised {
  feature_level level = first_level;
};

struct token_changed {
  std::string id;
  bool removed = false;
};

enum class client_change : std::uint8_t { opened, activated, passivated, revoked, closed, exited, expired };
const char* to_string(client_change);
struct client_changed {
  session_epoch epoch;
  instance_id instance;
  client_change what{};
  std::vector<std::string> runners{};
  bool has_ended() const { return what >= client_change::closed; }
};

struct happening
    : wide_variant<session_opened, session_ended, activity_changed, lock_granted, lock_waited, lock_freed, lock_broken,
                   run_waits, run_claimed, run_cancelled, run_finished, job_changed, job_paused, job_retimed,
                   job_assigned, journal_grew, journal_trimmed, kv_changed, member_changed, key_bound, level_raised,
                   entry_taken, entry_put_aside, entry_stopped, entry_finished, token_changed, client_changed> {
  using compiled_once::compiled_once;
};

struct applied {
  answer result;
  bool duplicate = false;  ///< (session, seq) was used before: result is the stored answer, nothing happened
  std::vector<happening> happened;
};

}  // namespace coterie::machine
