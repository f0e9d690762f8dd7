// The state machine of a hold: one caller's possession of an exclusive lock, a shared lock or a permit, under the lease
// of the node's session. It knows nothing of waiters, or of how a lock is passed on.
//
// A holder may rely on its lock until its deadline, which is the end of the lease as it last saw it. The node therefore
// never releases a lock for its holder before that deadline and the lock delay have passed.
//
//   Event                               In state               Next state    A connected caller receives
//   the session is renewed              held                   held          lock_renewed, with a later deadline
//   the call is cancelled or cut off    held                   disconnected
//   the node stops or becomes passive   held                   disconnected  the reason, as an error
//   the deadline passes                 disconnected           delayed       (released if there is no lock delay)
//   the lock delay passes               delayed                released
//   release_lock names the token        any but expired        released      done
//   the grant never reached the caller  any but expired        released
//   an operator breaks the lock         any but expired        lost          lock_lost
//   the session lapses                  held                   expired
//                                       disconnected, delayed  lost
//   notify() reaches the caller         expired                lost          lock_lost
//
// A drain changes no hold. A node that stops or becomes passive waits for its holders' deadlines, but not for delays.
// If a stop times out first, the node leaves its session to expire.
//
// A released lock goes to the next waiter at once. The replicated state decides about the others: a broken lock is free
// at once, and every lock of a session that has lapsed or was closed is free one full lock delay after the log has
// ended that session, even if its delay had already begun here.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "services/locks/lock_context.hpp"
#include "services/locks/timer_queue.hpp"

namespace coterie::engine {

enum class hold_state : std::uint8_t {
  held,          ///< The caller is connected, and is notified of each renewal.
  disconnected,  ///< The caller can no longer be reached, but may rely on the lock until its deadline.
  delayed,       ///< The deadline has passed, and the lock delay is running.
  expired,       ///< The session has lapsed, and the caller has yet to be notified.
  released,      ///< Final: the node passes the lock on.
  lost,          ///< Final: the node no longer has the lock.
};

struct leased_hold {
  std::string name, label;
  std::uint64_t fence = 0;
  std::chrono::milliseconds delay{0};
  request_seq request{};      ///< The replicated request of a shared hold.
  bool is_cacheable = false;  ///< The client may cache the grant, and issue the following fencing tokens itself.
  hold_state state = hold_state::held;
  instant deadline{};
  instant timer = never;  ///< The end of the state `disconnected` or `delayed`.
};

/// The kind of lock that the holds belong to.
class hold_owner {
 public:
  virtual void on_disconnected(const leased_hold&) {}
  /// Must pass the lock on. `last_fence` is the last fencing token that the holder used, if it has reported that.
  virtual void on_released(const leased_hold&, std::optional<std::uint64_t> last_fence) = 0;

 protected:
  ~hold_owner() = default;
};

class leased_holds {
 public:
  /// The owner also uses `timers`, and passes each expired one to on_timer() first.
  leased_holds(lock_context& c, hold_owner& owner, timer_queue<call_id>& timers)
      : common_(c), k_(c.k), owner_(owner), timers_(timers) {}

  /// Returns true if at least half of the lease is left (etcd-io/etcd#11456). Otherwise, requests a renewal.
  bool may_begin();
  /// Notifies a waiter that it holds the lock.
  void begin(call_id, leased_hold, instant waited_since);
  /// Releases a hold, and responds to the `request` that asked for that.
  void release(call_id holder, call_id request, const wire::release_lock&);
  /// Ends a hold whose lock the log has taken away.
  void revoke(call_id);

  // These return false if the call has no hold.
  bool release_unseen(call_id);
  bool disconnect(call_id);
  bool on_timer(call_id);

  void on_renewed();
  void on_lapsed();
  void on_closed() { start_notifying(); }
  /// Continues to notify the holders, at one step of `budget` each. Returns true when none is left.
  bool notify(std::size_t& budget);
  bool has_notifications() const { return next_.has_value(); }

  /// Returns null if the call has no hold, or an expired one. size() does not count those either.
  const leased_hold* find(call_id) const;
  std::size_t size() const { return holds_.size() - count(hold_state::expired); }
  /// Returns true if no caller can still rely on a lock. Lock delays may be running.
  bool idle() const { return count(hold_state::held) + count(hold_state::disconnected) == 0; }
  /// Describes a violated invariant, or returns an empty string.
  std::string_view violation() const;

 private:
  using iterator = std::map<call_id, leased_hold>::iterator;

  void enter(leased_hold&, hold_state);
  leased_hold finish(iterator, hold_state);
  void renew(iterator);
  void evict(iterator);
  void disconnect(iterator);
  void lose(iterator, std::string_view why);
  void start_notifying();
  std::size_t count(hold_state s) const { return counts_[static_cast<std::size_t>(s)]; }

  lock_context& common_;
  kernel& k_;
  hold_owner& owner_;
  timer_queue<call_id>& timers_;
  std::map<call_id, leased_hold> holds_;
  std::array<std::size_t, 6> counts_{};  // by state
  std::optional<call_id> next_;          // where notify() continues
  bool made_forbidden_transition_ = false;
};

}  // namespace coterie::engine
