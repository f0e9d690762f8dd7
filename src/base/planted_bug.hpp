// Mutations that the simulator has to find (it is tested too). One place each in the product's code asks for its own;
// nothing outside the tests ever sets one.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace coterie {

enum class planted_bug : std::uint8_t {
  none,
  double_vote,                ///< raft: votes again in a term
  commit_old_term,            ///< raft: commits an older term's entry by counting replicas (paper, figure 8)
  early_ack,                  ///< raft: acknowledges entries before they are durable
  skip_read_confirmation,     ///< raft: serves a linearizable read without asking a quorum
  lost_fsync,                 ///< engine: tells the disk that nothing has to be synced
  unordered_apply,            ///< engine: applies what was committed together in another order
  silent_isolation,           ///< engine: a node that has lost its quorum does not tell the callers that require one
  minority_confirmation,      ///< engine: a waiting invalidation trusts the node's own gossip
  surviving_session,          ///< machine: a session outlives the narrowing of its token
  stale_lease,                ///< engine: counts a session's validity from the answer, not from the question
  reused_token,               ///< machine: hands a lock on under the fence of the one before
  missing_incarnation_check,  ///< swim: believes statements of an older incarnation
  trusted_copy,               ///< engine: lets an older copy of a member's disk in
  early_commit,               ///< raft: a new leader commits while its predecessor may hold a read lease
  uncommitted_relay,          ///< engine: passes entries on to observers that may still be replaced
  kept_grant,                 ///< engine: goes on using a lock's grant that it has given back
  careless_heal,              ///< engine: heals damage by any state, without the end of the log
  unscoped_gossip,            ///< swim: takes gossip of any seed list before genesis
  lazy_learner,               ///< raft: a learner acknowledges what is only written
  young_age,                  ///< engine: counts the age of a stale read from the answer, not from the question
  early_cut,                  ///< engine: cuts the log whether or not the disk keeps the state that it made
  borrowed_name,              ///< swim: believes what one node says in the name of another
  spare_permit,               ///< machine: a semaphore has one owner more than permits
  open_door,                  ///< machine: a lock that somebody has alone can be shared
  unchecked_guard,            ///< machine: an effect may name any fence of a lock
  blind_write,                ///< machine: a value is changed whatever its revision is
  old_numbers,                ///< engine: a restored cluster gives the numbers that follow those of its snapshot
  short_memory,               ///< engine: what a member acknowledged is forgotten with the leader
  stale_load,                 ///< machine: cards of a queue are loaded though some have left the disk since
  open_group,                 ///< machine: an entry that failed lets the next of its group pass
  eager_worker,               ///< engine: the entries of a worker that was killed go to others at once
  late_end,               ///< engine: a read is confirmed though the log does not say yet that a value's end has come
  paused_ttl,             ///< engine: the TTL of a key does not count the time in which the cluster is down
  expiring_jump,          ///< engine: a jump of the clocks in a running cluster counts towards the TTL of a key
  half_step,              ///< machine: a step that fails keeps the changes before the one that could not be made
  forgotten_erase,        ///< engine: what was erased while a state was sent stays in it
  skipped_delay,          ///< machine: a lock that its holder did not release is granted again without its delay
  repeated_client_write,  ///< machine: a write that a client retries at another node is executed again
  stale_renewal,  ///< engine: a lagging node confirms a client's renewal without knowing that its lock was broken
  unfenced_transaction,  ///< machine: a transaction commits although its delivery's fencing token is stale
  hasty_cancel,          ///< machine: a cancelled entry unblocks its group while its handler is still running
  blind_resend,          ///< machine: a resent write is applied although its idempotency key may have been forgotten
  stale_change,          ///< machine: a change is applied to a queue entry that was removed after it was read
  cursor_from_zero,      ///< machine: an instance's new cursor starts before entries that have expired
  endless_cancel,        ///< machine: cancelling an active entry removes its handler timeout
  paused_schedule,       ///< machine: an outage postpones an entry's not_before time
  moving_past,           ///< machine: an entry does not record when its events happened, so an outage moves them
  unchecked_founders,    ///< swim: an expected founder promises a ballot of other nodes than it sees
  dropped_job,           ///< engine: the leader drops a one-time job that has missed its time
  forgotten_run,         ///< machine: the active runs of a removed job no longer block its id
  dropped_notice,        ///< machine: a failure notice is discarded if its target is full
  underrated_drift,      ///< engine: leases allow for a clock drift of 0.9% instead of 1%
  crowded_values,        ///< swim: departed members keep their values when living ones need the room
  minority_forgets,      ///< engine: a node forgets unreachable members although it hears no majority
  trusted_farewell,      ///< engine: no cache is cleared for a departed member whose last values are missing
  late_invalidation,     ///< engine: a node accepts invalidations after its farewell
  trusted_leave,         ///< engine: no cache is cleared for a member that has left, whatever it invalidated last
};

inline constexpr std::array<std::string_view, 58> planted_bug_names{"none",
                                                                    "double_vote",
                                                                    "commit_old_term",
                                                                    "early_ack",
                                                                    "skip_read_confirmation",
                                                                    "lost_fsync",
                                                                    "unordered_apply",
                                                                    "silent_isolation",
                                                                    "minority_confirmation",
                                                                    "surviving_session",
                                                                    "stale_lease",
                                                                    "reused_token",
                                                                    "missing_incarnation_check",
                                                                    "trusted_copy",
                                                                    "early_commit",
                                                                    "uncommitted_relay",
                                                                    "kept_grant",
                                                                    "careless_heal",
                                                                    "unscoped_gossip",
                                                                    "lazy_learner",
                                                                    "young_age",
                                                                    "early_cut",
                                                                    "borrowed_name",
                                                                    "spare_permit",
                                                                    "open_door",
                                                                    "unchecked_guard",
                                                                    "blind_write",
                                                                    "old_numbers",
                                                                    "short_memory",
                                                                    "stale_load",
                                                                    "open_group",
                                                                    "eager_worker",
                                                                    "late_end",
                                                                    "paused_ttl",
                                                                    "expiring_jump",
                                                                    "half_step",
                                                                    "forgotten_erase",
                                                                    "skipped_delay",
                                                                    "repeated_client_write",
                                                                    "stale_renewal",
                                                                    "unfenced_transaction",
                                                                    "hasty_cancel",
                                                                    "blind_resend",
                                                                    "stale_change",
                                                                    "cursor_from_zero",
                                                                    "endless_cancel",
                                                                    "paused_schedule",
                                                                    "moving_past",
                                                                    "unchecked_founders",
                                                                    "dropped_job",
                                                                    "forgotten_run",
                                                                    "dropped_notice",
                                                                    "underrated_drift",
                                                                    "crowded_values",
                                                                    "minority_forgets",
                                                                    "trusted_farewell",
                                                                    "late_invalidation",
                                                                    "trusted_leave"};

}  // namespace coterie
