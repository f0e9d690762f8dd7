// The shared locks and semaphore permits of one node. Each caller has its own request in the replicated queue, and no
// grant is cached, so every acquisition and every release is a log entry.
//
// The log refuses a permit while the name is held as a lock. That may be only a cached grant, so the node that has it
// is asked to retire it. The request is then repeated, unless the lock is in use.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "services/locks/leased_holds.hpp"
#include "services/locks/wait_limits.hpp"

namespace coterie::engine {

/// The functions that lock_calls also has do the same here, and return false for a call that is not theirs.
class shared_locks final : public proposer, public hold_owner {
 public:
  explicit shared_locks(lock_context& c) : common_(c), k_(c.k), holds_(c, *this, timers_) {}

  void acquire(call_id, const wire::acquire_lock&, duration timeout);
  bool release(call_id, const wire::release_lock&);
  bool cancel(call_id);
  bool release_unseen(call_id id) { return holds_.release_unseen(id); }

  void on_granted(const machine::lock_granted&);
  void on_broken(const machine::lock_broken&);
  bool on_inquired(const lock_inquiries::finished&);
  void on_installed();
  void on_renewed();
  void on_lapsed();
  void on_closed();
  void tick(bool has_quorum);
  instant next_wake() const;

  const leased_holds& holds() const { return holds_; }
  std::size_t callers() const { return waiters_.size() + holds_.size(); }
  std::string_view violation() const;

 private:
  struct waiter {
    machine::lock_acquire command;
    wait_limits limits;
    instant timer = never;
    ticket in_flight{};
    request_seq seq{};  // the request in the replicated queue, under the session `epoch`
    session_epoch epoch{};
    std::uint64_t fence = 0;            // nonzero if the request is granted, and awaits a renewal
    std::optional<failure> conflict{};  // the refusal of a permit whose name was held as a lock
    inquiry_id inquiry{};               // whether that lock is in use
    duration inquiry_round_trip{};
  };
  using iterator = std::map<call_id, waiter>::iterator;

  void on_answer(const outbox::answered&) override;
  void on_released(const leased_hold&, std::optional<std::uint64_t> last_fence) override;

  void submit(iterator);
  bool resolve_conflict(iterator, const machine::answer& refusal);
  bool hand_out(iterator);
  void advance(iterator, bool has_quorum);
  void advance_all() { next_ = call_id(); }
  void revoke(call_id);
  void forget(const leased_hold&);
  void forget_request(iterator);
  void withdraw(const waiter&);
  void refuse(iterator, const failure&);
  void erase(iterator);

  lock_context& common_;
  kernel& k_;
  timer_queue<call_id> timers_;
  leased_holds holds_;
  std::map<call_id, waiter> waiters_;
  std::map<ticket, call_id> in_flight_;
  std::map<inquiry_id, call_id> inquiries_;
  std::map<request_seq, call_id> requests_;                           // of this session's waiters and holders
  std::map<std::pair<std::string, std::uint64_t>, call_id> holders_;  // by name and fencing token
  std::optional<call_id> next_;                                       // where advance_all() continues
};

}  // namespace coterie::engine
