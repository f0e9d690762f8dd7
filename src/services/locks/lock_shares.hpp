// Holds beside others: of those who share a lock, and of a semaphore's permits (docs/services/locks.md). Each caller
// has its own place in the replicated queue, and no grant is kept. What a caller needs next follows from its own state
// and the node's, so that one walk over all of them, a part a turn, does for renewals, for the end of a session, and
// for that of the node.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "kernel/context.hpp"
#include "kernel/log/replica.hpp"
#include "kernel/members/session.hpp"
#include "kernel/requests/outbox.hpp"
#include "services/locks/lock_inquiries.hpp"
#include "services/locks/types.hpp"

namespace coterie::engine {

/// A hold that the node ended without its caller's request.
struct abandoned_hold {
  std::string name, label;
  bool was_evicted = false;  ///< The node had told its holders to stop.
  bool by_operator = false;  ///< If neither is set, the caller disconnected.
};

class lock_shares final : public proposer {
 public:
  lock_shares(context& c, outbox& o, session& s, lock_inquiries& q, const std::optional<replica>& r,
              std::vector<abandoned_hold>& abandoned)
      : ctx_(c), outbox_(o), session_(s), inquiries_(q), replica_(r), abandoned_(abandoned) {}

  void acquire(call_id, const wire::acquire_lock&, duration patience);
  /// False: it is none of these.
  bool release(call_id, const wire::release_lock&);
  /// As lock_calls::cancel.
  bool cancel(call_id);
  /// As lock_calls::release_unseen.
  bool release_unseen(call_id);
  void on_answer(const outbox::answered&) override;
  /// True when it was asked for one of the callers here.
  bool on_inquired(const lock_inquiries::finished&);
  void on_granted(const machine::lock_granted&);
  void on_broken(const machine::lock_broken&);
  void on_installed();
  void on_lapsed();
  void on_renewed();
  void close(failure why, bool holders);
  void open() { closed_.reset(); }
  bool idle() const { return held_.size() == delayed_.size(); }
  std::size_t size() const { return shares_.size(); }
  void tick(bool quorum);
  instant next_wake() const;

 private:
  struct share {
    machine::lock_acquire what;
    std::optional<instant> until;  // when `wait` ends
    duration patience{};           // without a quorum
    instant since, due = never;
    ticket request;                  // until it is answered
    request_seq seq;                 // its place in the replicated queue
    session_epoch epoch;             // the session of that place
    std::uint64_t fence = 0;         // granted
    instant told = instant::min();   // the validity that its caller knows of; min = it does not know that it holds
    bool gone = false;               // the caller is gone or was told to stop
    std::optional<failure> taken{};  // its name was in use as a lock; is it still?
    inquiry_id asked{};              // its keeper
    duration way_to_keeper{};
  };
  using shares = std::map<call_id, share>;
  /// Something holds for all of them, and the next turns go through them.
  void look_at_all() { next_ = call_id(); }
  void arm(call_id, share&, instant);
  void look_at(shares::iterator, bool quorum);
  void tend(shares::iterator);
  void ask(shares::iterator);
  bool ask_keeper(shares::iterator, const machine::answer&);
  void give_back(const share&);
  void drop(shares::iterator);
  void refuse(shares::iterator, errc, const std::string& why);
  void take_away(shares::iterator);

  context& ctx_;
  outbox& outbox_;
  session& session_;
  lock_inquiries& inquiries_;
  const std::optional<replica>& replica_;
  std::vector<abandoned_hold>& abandoned_;
  shares shares_;
  std::map<ticket, call_id> requests_;
  std::map<inquiry_id, call_id> asked_;
  std::map<request_seq, call_id> places_;                          // the present session's places
  std::map<std::pair<std::string, std::uint64_t>, call_id> held_;  // by name and fence
  std::set<call_id> delayed_;                                      // the holds whose lock delay is running
  std::set<std::pair<instant, call_id>> due_;
  std::optional<call_id> next_;  // where the walk over all of them goes on
  std::optional<failure> closed_;
  bool ends_holders_ = false;
};

}  // namespace coterie::engine
