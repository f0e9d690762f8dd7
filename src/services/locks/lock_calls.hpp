// Locks as this node's callers see them (docs/services/locks.md, docs/internals/consensus.md 2). For each name the node
// stands in the replicated queue, once for all callers that came before somebody of another node: it gives each grant
// to them one after the other, by fences that count up. Unused, the grant is kept for the next caller, here or in the
// client that used it last, until somebody else waits for it. A hold is bound to the epoch it was granted under. No
// turn walks through all that is held or waited for.
//
// Here it is decided who gets what, and who is refused. What is known has parts of its own, each of which uses only
// those before it: the lines, the callers, the places in the queue, the grants, and who uses them.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "kernel/context.hpp"
#include "kernel/log/replica.hpp"
#include "kernel/members/session.hpp"
#include "kernel/requests/outbox.hpp"
#include "services/locks/lock_callers.hpp"
#include "services/locks/lock_grants.hpp"
#include "services/locks/lock_inquiries.hpp"
#include "services/locks/lock_lines.hpp"
#include "services/locks/lock_places.hpp"
#include "services/locks/lock_shares.hpp"
#include "services/locks/lock_uses.hpp"

namespace coterie::engine {

class lock_calls final : public proposer {
 public:
  lock_calls(context& c, outbox& o, session& s, lock_inquiries& q, const std::optional<replica>& r)
      : ctx_(c),
        outbox_(o),
        session_(s),
        inquiries_(q),
        replica_(r),
        shares_(c, o, s, q, r, abandoned_),
        lines_(c),
        callers_(c, s),
        places_(c, *this, o, s, r, lines_, callers_),
        grants_(c, o, r, lines_, callers_, places_),
        uses_(c, lines_, callers_, grants_) {}

  void acquire(call_id, const wire::acquire_lock&, duration patience);
  void release(call_id, const wire::release_lock&);
  /// The client is gone: its wait ends, and its hold ends when the last deadline it was told and the lock delay have
  /// passed. Returns false if it had neither.
  bool cancel(call_id);
  /// Releases a grant that never reached its client, without a lock delay. Returns false if the call has no grant.
  bool release_unseen(call_id);
  /// A client that keeps a grant says who uses it.
  void on_told(call_id, const wire::tell_lock&);

  void on_answer(const outbox::answered&) override;
  void on_granted(const machine::lock_granted&);
  void on_waited(const machine::lock_waited&);  ///< somebody of this or another node
  void on_broken(const machine::lock_broken&);
  void on_renewed();    ///< the validity was extended
  void on_lapsed();     ///< the session is over: holds are lost, waiters queue again under the next one
  void on_installed();  ///< grants, and who waits for them, may have been missed
  /// No new locks: waiters are refused with it, and what is unused is given back. With `holders` these are told to end.
  void close(failure why, bool holders);
  void open();
  /// No client holds a lock any more. Lock delays may still be running.
  bool idle() const { return callers_.idle() && shares_.idle(); }
  /// Whether the release of a lock with a delay may still be uncommitted. Closing the session would start that delay.
  bool has_pending_releases() const { return uses_delays_ && session_.epoch() && (telling_ || outbox_.pending() > 0); }
  /// What is due, as much as fits a turn.
  void tick();
  instant next_wake() const;
  std::vector<abandoned_hold> take_abandoned() { return std::exchange(abandoned_, {}); }

  // ---- who uses what ----
  void on_question(node_id from, wire::lock_question);
  std::vector<lock_uses::reply> take_replies() { return uses_.take_replies(); }
  /// True when it was asked for one of the callers here.
  bool on_inquired(const lock_inquiries::finished&);

 private:
  // a line moves on
  void serve(lock_lines::iterator);
  void hand_out(lock_lines::iterator);
  void try_again(lock_lines::iterator);
  void request(lock_lines::iterator, std::uint64_t first);
  void look_behind(lock_lines::iterator);
  void take_away(lock_lines::iterator);
  void end_hold(lock_callers::holds::const_iterator, std::optional<std::uint64_t> last_fence);
  // who waits goes
  lock_callers::waiter remove(call_id);
  void refuse(call_id, errc, const std::string& why);
  void refuse_held(call_id);
  void refuse_from(lock_lines::iterator, std::uint64_t first, const failure&);
  // time
  void look_at(call_id, bool quorum);
  bool tell_stopping(std::size_t& budget);

  context& ctx_;
  const outbox& outbox_;
  session& session_;
  lock_inquiries& inquiries_;
  const std::optional<replica>& replica_;
  std::vector<abandoned_hold> abandoned_;
  lock_shares shares_;
  lock_lines lines_;
  lock_callers callers_;
  lock_places places_;
  lock_grants grants_;
  lock_uses uses_;
  std::set<std::string> postponed_;  // lines that wait for a renewal to hand out what they have
  std::optional<call_id> telling_;   // where telling all of the stop goes on
  std::optional<failure> closed_;    // why no locks are taken here
  bool ends_holders_ = false;
  bool uses_delays_ = false;  // a caller has asked for a lock delay since the node started
};

}  // namespace coterie::engine
