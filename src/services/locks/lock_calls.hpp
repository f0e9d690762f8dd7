// The locks of this node's own callers (docs/services/locks.md, docs/internals/consensus.md 2). The locks of client
// sessions are in services/clients instead. This class admits calls, and passes each event to the two kinds of locks:
//
//   leased_holds      the state machine of a hold, for both kinds: read this first
//   exclusive_locks   waiters, try-locks and cached grants, with a lock_queue for each name
//   shared_locks      waiters for shared locks and semaphores
//
// A caller is a waiter until the log has granted the lock and half of the session's lease is left. It is then a holder.
// A waiter that is cancelled, times out or finds its node closed leaves nothing behind: its request is withdrawn, and
// a grant that still arrives is returned at once, without a lock delay. A waiter survives a lapse of the session,
// within its timeouts, and joins the end of the replicated queue under the next one.
//
// Notifications, timers and the refusals of a closed node are spread over turns. A lapse and a snapshot visit all locks
// in one turn, a renewal visits those that await it, and a failed request visits the waiters that it stood for.
#pragma once

#include <string_view>
#include <utility>
#include <vector>

#include "services/locks/exclusive_locks.hpp"
#include "services/locks/lock_uses.hpp"
#include "services/locks/shared_locks.hpp"

namespace coterie::engine {

class lock_calls {
 public:
  lock_calls(kernel& k, lock_inquiries& inquiries) : common_{k, inquiries} {}

  /// `timeout` limits the time for which the caller waits without a quorum.
  void acquire(call_id, const wire::acquire_lock&, duration timeout);
  void release(call_id, const wire::release_lock&);
  /// Ends the caller's wait, or disconnects its hold. Returns false if it has neither.
  bool cancel(call_id id) { return exclusive_.cancel(id) || shared_.cancel(id); }
  /// Releases a grant that never reached its client, without a lock delay. Returns false if the call has no hold.
  bool release_unseen(call_id id) { return exclusive_.release_unseen(id) || shared_.release_unseen(id); }

  void on_granted(const machine::lock_granted& g) { g.shared ? shared_.on_granted(g) : exclusive_.on_granted(g); }
  void on_waited(const machine::lock_waited& w) { exclusive_.on_waited(w); }
  void on_broken(const machine::lock_broken&);
  /// Catches up with the grants, breaks and waiters that a snapshot has skipped.
  void on_installed();
  void on_renewed();
  void on_lapsed();
  void tick();
  instant next_wake() const;

  /// Refuses all waiters and new calls with `why`, and returns or recalls the cached grants. Holders keep their locks
  /// and their renewals, as in a drain, unless `evicts` is set.
  void close(failure why, bool evicts);
  void open();
  /// Returns true if no caller can still rely on a lock. Lock delays may be running.
  bool idle() const { return exclusive_.holds().idle() && shared_.holds().idle(); }
  /// Returns true if the release of a lock with a delay may be uncommitted. Closing the session would start that delay.
  bool has_pending_releases() const;
  std::vector<abandoned_hold> take_abandoned() { return std::exchange(common_.abandoned, {}); }

  void on_question(node_id from, const wire::lock_question& q) { uses_.on_question(from, q); }
  void on_report(call_id, const wire::tell_lock&);
  std::vector<lock_uses::reply> take_replies() { return uses_.take_replies(); }
  /// Returns false if the inquiry was not made for one of these callers.
  bool on_inquired(const lock_inquiries::finished& f) { return exclusive_.on_inquired(f) || shared_.on_inquired(f); }

  /// Describes a violated invariant, or returns an empty string. It visits every lock, so only tests call it.
  std::string_view violation() const;

 private:
  lock_context common_;
  exclusive_locks exclusive_{common_};
  shared_locks shared_{common_};
  lock_uses uses_{common_.k.ctx, exclusive_};
  bool uses_delays_ = false;  // A caller has asked for a lock delay since the node started.
};

}  // namespace coterie::engine
