// The callers of this node's locks, from their question to their end: who waits, who holds, and what each was told of
// his lease. Knows nothing of the replicated queue, nor who gets a grant next. No turn walks through all of them.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "kernel/context.hpp"
#include "kernel/members/session.hpp"
#include "services/locks/lock_inquiries.hpp"
#include "services/locks/lock_lines.hpp"

namespace coterie::engine {

class lock_callers {
 public:
  struct waiter {
    lock_lines::iterator in;
    std::string label;
    std::optional<instant> until;  // when `wait` ends
    duration patience{};           // without a quorum
    bool try_only = false, keeps = false;
    std::chrono::milliseconds delay{0};  // machine::lock_acquire::delay
    std::uint64_t order = 0;             // order of arrival
    instant since, due = never;
    inquiry_id asked;  // the inquiry whether the lock is used, for a caller that only tries
  };
  struct hold {
    std::string name, label;
    std::uint64_t fence = 0;
    wall_time since;
    instant told, due = never;
    std::chrono::milliseconds delay{0};
    bool gone = false;    // the client is gone or was told to stop
    bool keep = false;    // the client may keep it when its owner is done
    bool wanted = false;  // it was told that it may not any more
    bool asked = false;   // for idleness, whether it is used
    std::uint64_t asks = 0,
                  told_asks = 0;  // lock_asked that went to the client, and its answers: one of each, in order
    std::uint64_t idle_at = 0;    // the fence by which it said then that it is not
  };
  using waiters = std::map<call_id, waiter>;
  using holds = std::map<call_id, hold>;

  lock_callers(context& c, session& s) : ctx_(c), session_(s) {}

  const waiters& waiting() const { return waiters_; }
  const holds& holding() const { return holds_; }
  std::uint64_t last_order() const { return last_order_; }  ///< the order of the caller that came last

  // ---- who waits ----
  void join(lock_lines::iterator, call_id, const wire::acquire_lock&, duration patience);
  /// Out of its line, whatever becomes of it.
  waiter leave(call_id);
  /// Looks at one that waits then, or sooner.
  void arm(call_id, instant);
  /// One that only tries: it was asked whether the lock is used.
  void on_asked(call_id, inquiry_id);
  /// For whom that was asked; nullopt = for none of those that wait.
  std::optional<call_id> take_asked(inquiry_id);
  /// One that only tried waits until then.
  void stay(call_id, instant until);

  // ---- who holds ----
  /// One that has left its line gets the lock. `keep`: its client may keep it.
  void hand_over(call_id, waiter, std::uint64_t fence, bool keep);
  /// The hold is over. Its client, if it is still there, gets this as the last answer.
  void end(holds::const_iterator, wire::response);
  /// Nothing more is heard of this client: its hold ends when the last deadline it was told has passed. False: it has
  /// none.
  bool cancel(call_id);
  /// Starts the lock delay of a hold whose deadline has passed without a release. The hold is due again when the delay
  /// ends. Returns false if it has no delay, or if the delay was started before.
  bool begin_delay(call_id);
  bool is_delayed(call_id id) const { return delayed_.contains(id); }
  /// Whether every remaining hold only waits for its lock delay to end.
  bool idle() const { return holds_.size() == delayed_.size(); }
  /// Somebody else waits: a client that may keep the grant is told once that it may not any more.
  void want(call_id);
  /// Returns the oldest hold whose client may still cache the grant, or null.
  const holds::value_type* oldest_keeper() const;
  /// Asks a client that keeps a grant whether it is used; the number of this question.
  std::uint64_t ask(call_id);
  /// The same from time to time, for what is idle is wanted back.
  void sweep(call_id);
  /// Such a client has answered: the number of the question; zero = it keeps nothing.
  std::uint64_t on_told(call_id, const wire::lock_use&);

  // ---- all of them, a part a turn: `budget` is what is left of it ----
  void on_renewed();  ///< the validity was extended
  void on_lapsed();   ///< the session is over: what was held is lost
  /// What was lost, then what was renewed; false when there is more.
  bool tell(std::size_t& budget);
  /// The node takes no locks any more: those that hold one, from this one on, are told to end, or without `end` to keep
  /// none. Where it goes on; nullopt = all have heard.
  std::optional<call_id> tell_stopping(call_id from, const failure& why, bool end, std::size_t& budget);

  /// One to be looked at now. It may be none of these any more: its session has lapsed.
  std::optional<call_id> take_due();
  instant next_wake() const;

 private:
  template <class Caller>
  void arm(call_id, Caller&, instant);
  void want(call_id, hold&);
  void let_go(call_id, hold&);
  bool tell_lost(std::size_t& budget);
  bool tell_renewed(std::size_t& budget);

  context& ctx_;
  session& session_;
  waiters waiters_;
  holds holds_, lost_;         // lost_: to be told so
  std::set<call_id> delayed_;  // the holds whose lock delay is running
  std::set<call_id> keepers_;  // the holds whose clients may still cache their grants
  std::map<inquiry_id, call_id> asked_;
  std::set<std::pair<instant, call_id>> due_;
  std::optional<call_id> renewing_;  // where telling all of a renewal goes on
  std::uint64_t last_order_ = 0;
};

}  // namespace coterie::engine
