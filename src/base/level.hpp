// Feature levels (docs/how-to/upgrade.md): what all members of a cluster must know before any of it is used. A level
// has the commands, records, peer messages and rules of apply that came with it. The replicated state holds the
// cluster's level, and apply goes by that, never by the program's version: so every node does the same at the same
// entry.
#pragma once

#include <cstdint>

namespace coterie {

/// Also the protocol version that nodes tell each other (docs/internals/protocol.md, Versions).
using feature_level = std::uint16_t;

inline constexpr feature_level first_level = 1, newest_level = 11;

/// The level of the previous release, and the lowest at which a cluster serves. Below it, a node only replays the log.
inline constexpr feature_level base_level = 10;
/// The release whose newest level is `base_level`.
inline constexpr const char* previous_release = "2.0.0";

/// The first level that has each feature. Code compares with these names, never with a number.
namespace level_with {
/// A leader can set the time of the log back.
inline constexpr feature_level time_corrections = 2;
/// What an ended session owned is freed over several entries.
inline constexpr feature_level gradual_freeing = 2;
/// Runs of a closed session are `lost`; those that never began go on.
inline constexpr feature_level owed_runs = 2;
/// Jobs remember their claimed times, and are claimed ahead.
inline constexpr feature_level job_claims = 2;
/// Jobs have time zones and bounds.
inline constexpr feature_level job_zones = 2;
/// Jobs are paused, cancelled and retried, and keep their output.
inline constexpr feature_level job_orders = 2;

/// Nodes sign what they say of themselves and of others.
inline constexpr feature_level signatures = 3;
/// Locks have readers, permits and delays, and can be broken.
inline constexpr feature_level shared_locks = 3;
/// An effect may depend on a lock.
inline constexpr feature_level lock_guards = 3;
/// The kv store.
inline constexpr feature_level kv = 3;
/// Journals may allow longer messages.
inline constexpr feature_level long_entries = 3;

/// Homes have stored format 7.
inline constexpr feature_level format_7 = 4;
/// Members that are gone for good lose their place.
inline constexpr feature_level forgotten_members = 4;
/// Fences stay above those of a cluster that a member comes from.
inline constexpr feature_level carried_fences = 4;
/// All voters know what each has acknowledged.
inline constexpr feature_level shared_promises = 4;
/// An earlier fence of a grant breaks no later owner.
inline constexpr feature_level exact_breaks = 4;
/// A run goes to the node that can begin it soonest.
inline constexpr feature_level job_places = 4;
/// Runs that a stopping node interrupts are repeated.
inline constexpr feature_level cut_off_runs = 4;
/// Jobs that never run again leave the table.
inline constexpr feature_level forgotten_jobs = 4;
/// Queues.
inline constexpr feature_level queues = 4;
/// Values of the kv store are on the disk, and may be long.
inline constexpr feature_level kv_on_disk = 4;
/// The kv store has steps, counters, and values that end at a time.
inline constexpr feature_level kv_steps = 4;
/// A job follows another's success, a runner is told of its failure, and its last success is known.
inline constexpr feature_level job_outcomes = 4;
/// Tokens of the HTTP API.
inline constexpr feature_level tokens = 4;
/// Voters tell their leader how far the others are, and an operator may name the zone that leads.
inline constexpr feature_level lead_by_distance = 4;

/// Data directories have stored format 8.
inline constexpr feature_level format_8 = 5;
/// A lock's delay applies whenever its holder did not release it, even if the holder's node survives.
inline constexpr feature_level strict_lock_delays = 5;
/// A dropped queue disappears in one log entry, and its idempotency keys are removed afterwards.
inline constexpr feature_level atomic_queue_drops = 5;
/// One queue cannot use up a table that all queues share.
inline constexpr feature_level queue_quotas = 5;
/// Applications that use the HTTP API have sessions of their own.
inline constexpr feature_level client_sessions = 5;
/// Queue names may contain hyphens.
inline constexpr feature_level queue_hyphens = 5;
/// Queues have controls, results, bulk changes and handler timeouts, and isolate entries that fail.
inline constexpr feature_level queue_control = 5;
/// A transaction may also change queues and journals.
inline constexpr feature_level cross_service_transactions = 5;

/// Data directories have stored format 9.
inline constexpr feature_level format_9 = 6;
/// Narrowing a token revokes the client sessions that were opened with it.
inline constexpr feature_level token_revocation = 6;
/// A keyed write can be resent in a later session, because the state records how recent its forgotten keys are.
inline constexpr feature_level safe_resends = 6;
/// A named instance's new cursor starts at the oldest retained entry.
inline constexpr feature_level retained_cursor_start = 6;
/// An empty journal is removed when its place is needed for a new one.
inline constexpr feature_level freed_journals = 6;
/// Removing a queue entry invalidates only the reads of that entry.
inline constexpr feature_level exact_removals = 6;
/// The handler timeout of a queue entry still applies after the entry is cancelled.
inline constexpr feature_level cancelled_timeouts = 6;
/// Queue entries can wait for an absolute time, and record when their events happened.
inline constexpr feature_level absolute_entry_times = 6;
/// A refusal with errc::limit says whether a retry can succeed.
inline constexpr feature_level limit_kinds = 6;
/// Queue entries carry the W3C tracestate.
inline constexpr feature_level trace_states = 6;
/// Queue entries have their own number of attempts, can be postponed, and record their unsuccessful deliveries.
inline constexpr feature_level attempt_history = 6;
/// A transaction can require that a key exists.
inline constexpr feature_level existence_conditions = 6;
/// A job run records the instance that runs it.
inline constexpr feature_level run_instances = 6;

/// Data directories have stored format 10.
inline constexpr feature_level format_10 = 7;
/// A handler timeout counts only if the worker was still alive afterwards.
inline constexpr feature_level confirmed_timeouts = 7;
/// A queue adds a notice to another queue when an entry is dead-lettered or expires.
inline constexpr feature_level failure_notices = 7;
/// A worker can replace the handler timeout and the number of attempts of an entry that it has received.
inline constexpr feature_level delivery_options = 7;
/// A job run records whether it was cancelled explicitly.
inline constexpr feature_level aborted_cancellations = 7;
/// Replacing a job keeps its next time unless its schedule changes.
inline constexpr feature_level kept_next_times = 7;
/// A cluster that feeds an index issues journal ids from a range of its own.
inline constexpr feature_level own_id_ranges = 7;

/// Data directories have stored format 11.
inline constexpr feature_level format_11 = 8;
/// A session states the slots of each job runner, and how many slots its hung handlers occupy.
inline constexpr feature_level runner_slots = 8;
/// A run with rerun_if_lost counts as interrupted if it fails during a drain.
inline constexpr feature_level drained_runs = 8;
/// A node that lets its session expire at a graceful stop counts as stopped.
inline constexpr feature_level expiring_stops = 8;
/// A client can say that it closes its session because it has lost its lease.
inline constexpr feature_level lapsed_closes = 8;

/// Data directories have stored format 12.
inline constexpr feature_level format_12 = 9;
/// Tokens record when they were added, and an expired one makes room for a new one.
inline constexpr feature_level token_lifetimes = 9;
/// The registry forgets reaped members first, and then the oldest removal.
inline constexpr feature_level ordered_removals = 9;
/// An operator can drop the cursors of named instances that no longer run.
inline constexpr feature_level pruned_instances = 9;

/// Data directories have stored format 13.
inline constexpr feature_level format_13 = 10;
/// A job that runs once, immediately, can get new options without running again.
inline constexpr feature_level updated_jobs = 10;
/// A catch_up of one hour differs from the default, and the run of a one-time job is never given up before it starts.
inline constexpr feature_level late_jobs = 10;
/// The TTL of a key also counts the time in which the cluster is down.
inline constexpr feature_level counted_downtime = 10;
/// An idempotency key that is in use can fail a transaction.
inline constexpr feature_level failing_duplicates = 10;
/// The runs of a removed job still block its id, and an operator can abandon a run.
inline constexpr feature_level lingering_runs = 10;
/// A journal remembers the keys that client libraries generate apart from those of the application.
inline constexpr feature_level separate_automatic_keys = 10;
/// An operator can remove one cursor of a named instance, or move it past its gap.
inline constexpr feature_level edited_cursors = 10;
/// An operator can set the key-value store's quotas.
inline constexpr feature_level kv_quotas = 10;

/// Data directories have stored format 14.
inline constexpr feature_level format_14 = 11;
}  // namespace level_with

}  // namespace coterie
