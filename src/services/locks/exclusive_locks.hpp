// The exclusive locks of one node: this class carries out what each lock_queue decides, and caches the grants.
//
// A released grant goes to the next local waiter without a log entry. If there is none, the grant is cached: by the
// node, or by a client that is able to, which then remains its holder. The node returns an unused grant to the log
//
//   - when a foreign request waits, once the local waiters that arrived earlier have been served;
//   - when the next waiter needs a longer lock delay, or the grant is retired or has no fencing tokens left;
//   - after options::keep_locks without use, or when the cache is full and it is the least recently used; and
//   - when the node is closed.
//
// A grant that a client caches is recalled as soon as any other caller waits, when it is idle or retired, and when the
// node is closed. The client releases it once it is not in use. If the client disconnects instead, its hold runs out
// like any other. The grant then goes back to the log, because its last fencing token is unknown.
//
// A try-lock fails only if the lock is in use, so the node or client that has the grant is asked. If that does not
// reply in time, the lock counts as in use. If it is unused, the try-lock waits briefly for the grant.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "services/locks/leased_holds.hpp"
#include "services/locks/lock_queue.hpp"

namespace coterie::engine {

/// The functions that lock_calls also has do the same here, and return false for a call that is not theirs.
class exclusive_locks final : public proposer, public hold_owner {
 public:
  explicit exclusive_locks(lock_context& c) : common_(c), k_(c.k), holds_(c, *this, timers_) {}

  void acquire(call_id, const wire::acquire_lock&, duration timeout);
  bool release(call_id, const wire::release_lock&);
  bool cancel(call_id);
  bool release_unseen(call_id id) { return holds_.release_unseen(id); }

  void on_granted(const machine::lock_granted&);
  void on_waited(const machine::lock_waited&);
  bool on_broken(const machine::lock_broken&);
  bool on_inquired(const lock_inquiries::finished&);
  void on_installed();
  void on_renewed();
  void on_lapsed();
  void on_closed();
  void tick(bool has_quorum);
  instant next_wake() const;

  const leased_holds& holds() const { return holds_; }
  std::size_t callers() const { return waiters_.size() + holds_.size(); }
  /// Returns true while a closed node still has waiters to refuse or grants to return.
  bool is_closing() const { return is_closing_; }
  std::string_view violation() const;

  // These serve lock_uses. Except for find(), they require that the node has the lock's grant.
  const lock_queue* find(std::string_view name) const;
  /// Lets no further holder use the grant.
  void retire(std::string_view name);
  void return_if_unused(std::string_view name) { advance(locks_.find(name)); }
  /// Asks the client that caches the grant whether it is in use, and returns the number of the question.
  std::uint32_t ask_client(std::string_view name) { return ask_client(locks_.find(name), false); }
  /// Returns the number of the question that the client has answered.
  std::uint32_t on_report(const wire::lock_use&);

 private:
  using arrival = lock_queue::arrival;
  struct entry {
    lock_queue queue;
    instant timer = never;         // in lock_timers_
    instant idle_check = never;    // in timers_, under the holder's id
    std::uint64_t cache_rank = 0;  // the key in cached_, or zero
  };
  using iterator = std::map<std::string, entry, std::less<>>::iterator;
  struct position {
    iterator lock;
    arrival at;
    instant timer = never;
    inquiry_id inquiry{};
  };

  void on_answer(const outbox::answered&) override;
  void on_disconnected(const leased_hold&) override;
  void on_released(const leased_hold&, std::optional<std::uint64_t> last_fence) override;

  void advance(iterator);
  void advance_at(iterator, instant);
  void erase_if_empty(iterator);
  void hand_out(iterator);
  void check_tries(iterator);
  void submit(iterator, arrival first);
  void check_contention(iterator);
  bool is_foreign(const machine::lock_waiter&) const;
  bool has_foreign_waiters(const machine::lock_record&) const;

  lock_queue::waiter remove_waiter(call_id);
  void refuse(call_id, const failure&);
  void refuse_from(iterator, arrival first, const failure&);
  failure held_error(const std::string& name) const;
  void check_timeout(call_id, bool has_quorum);
  bool continue_closing(std::size_t& budget);

  void accept_grant(iterator, grant_id, const lock_queue::request&);
  void return_grant(iterator);
  void drop_grant(iterator);

  bool is_worth_caching(const lock_queue&) const;
  bool may_cache(const lock_queue&) const;
  bool exceeds_cache() const { return locks_.size() > k_.ctx.opt->max_kept_locks; }
  bool is_cache_full() const { return exceeds_cache() && cached_.empty(); }
  void cache(iterator);
  bool uncache(iterator it) { return cached_.erase(std::exchange(it->second.cache_rank, 0)) > 0; }
  bool return_oldest();
  void on_cache_miss(iterator);
  void recall(iterator);
  void end_caching(iterator);
  std::uint32_t ask_client(iterator, bool is_idle_check);
  void schedule_idle_check(iterator);

  lock_context& common_;
  kernel& k_;
  timer_queue<call_id> timers_;
  leased_holds holds_;
  std::map<std::string, entry, std::less<>> locks_;
  timer_queue<std::string_view> lock_timers_;  // by the keys of locks_
  std::map<call_id, position> waiters_;
  arrival last_arrival_ = 0;
  std::map<ticket, iterator> in_flight_;
  std::map<inquiry_id, call_id> inquiries_;   // for try-locks
  std::set<std::string> awaiting_renewal_;    // the locks whose next waiter needs a longer lease
  std::map<std::uint64_t, iterator> cached_;  // the unused grants, the least recently used first
  std::uint64_t last_cache_rank_ = 0;
  std::map<call_id, iterator> client_cached_;  // the grants whose caching is `allowed`, by holder
  std::map<std::string, unsigned> misses_;     // how often a lock found the cache full; at most max_kept_locks names
  bool is_closing_ = false;
};

}  // namespace coterie::engine
