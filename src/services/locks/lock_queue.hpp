// One exclusive lock as one node sees it: its local waiters, its requests in the replicated queue, and its grant. This
// class keeps them consistent and decides whose turn it is. It sends nothing, and knows no other lock.
//
// Waiters are numbered by arrival. One request stands for all waiters that arrived before a foreign request, which is
// one of another session or a shared one, was queued behind it. Later waiters need a further request, even while the
// node has the grant. Callers on all nodes are thus served in the order of their arrival.
//
// A grant serves its waiters one after another, with consecutive fencing tokens.
#pragma once

#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "kernel/requests/outbox.hpp"
#include "services/locks/types.hpp"
#include "services/locks/wait_limits.hpp"

namespace coterie::engine {

class lock_queue {
 public:
  using arrival = std::uint64_t;
  /// As the last waiter of a request or grant, this includes all future waiters.
  static constexpr arrival open_ended = std::numeric_limits<arrival>::max();

  struct waiter {
    call_id call;
    std::string label;
    wait_limits limits;
    std::chrono::milliseconds delay;
    bool is_try;     ///< The caller does not wait while the lock is in use.
    bool can_cache;  ///< The client is able to cache a grant.
  };
  struct request {
    ticket in_flight;  ///< This is zero once the request waits in the replicated queue, as `seq`.
    request_seq seq;
    arrival last;
    std::chrono::milliseconds delay;
  };
  /// Whether the holder is a connected client that caches the grant, and so uses it without asking the node.
  enum class caching : std::uint8_t { none, allowed, recalled };
  struct grant {
    grant_id id;
    std::chrono::milliseconds delay;
    instant unused_since;
    wall_time changed;                ///< When the holder acquired the lock, or the last one released it.
    std::uint64_t next_sequence = 0;  ///< The low bits of the next fencing token.
    call_id holder{};                 ///< This is zero while the grant is unused.
    arrival last = open_ended;        ///< The last waiter that arrived before a foreign request.
    instant contended_since{};
    bool is_retired = false;  ///< No further holder may use the grant.
    bool has_slot = false;    ///< The grant has replaced another one in a full cache.
    caching client = caching::none;

    bool is_contended() const { return last != open_ended; }
  };

  const std::map<arrival, waiter>& waiters() const { return waiters_; }
  const std::vector<request>& requests() const { return requests_; }
  /// Returns null unless the node has the grant.
  const grant* granted() const { return grant_ ? &*grant_ : nullptr; }
  bool has_grant(grant_id id) const { return grant_ && grant_->id == id; }
  call_id holder() const { return grant_ ? grant_->holder : call_id(); }
  bool has_blocking_waiters() const { return waiters_.size() > tries_; }

  // ---- waiters ----
  void add(arrival, waiter);
  waiter remove(arrival);
  /// Returns a try-lock for which nobody has checked yet whether the lock is in use, and counts it as checked.
  std::optional<arrival> take_unchecked_try();
  bool has_unchecked_tries() const { return !unchecked_.empty(); }
  /// Turns a checked try-lock into a wait with a timeout.
  void extend_try(arrival, instant until);
  /// Returns the longest time for which a waiter tolerates the lack of a quorum.
  duration quorum_timeout() const { return quorum_timeout_; }

  // ---- requests ----
  struct plan {
    std::optional<arrival> first{};  ///< The first waiter that needs a new request now.
    instant retry = never;           ///< When to plan again.
  };
  plan plan_request(instant now);
  /// Returns the command for a request that serves `first` and all later waiters.
  machine::lock_acquire command_for(const std::string& name, arrival first) const;
  void on_submitted(ticket t) { requests_.push_back({t, {}, open_ended, delay_}); }
  void on_queued(ticket, request_seq);
  /// A foreign request is now the last in the replicated queue, so waiters after `latest` need a new request.
  void close_last_request(arrival latest);
  bool is_in_flight(arrival) const;
  /// Returns the lowest arrival that a request in flight serves.
  arrival first_served_by(ticket) const;
  request take_request(ticket);
  std::optional<request> take_request(request_seq);
  /// Removes and returns the request of a waiter that has left, unless it serves other waiters.
  std::optional<request> take_unneeded_request(arrival);
  /// Forgets the requests that were queued under a lapsed session. Those in flight continue under the next one.
  void forget_queued_requests();

  // ---- the grant ----
  void accept_grant(grant_id, std::chrono::milliseconds delay, const times& now);
  /// A foreign request waits for the grant, behind the waiters up to `last`.
  void on_contended(arrival last, instant now);
  void retire() { grant_->is_retired = true; }
  void set_slot(bool has_slot) { grant_->has_slot = has_slot; }
  /// Returns true if the unused grant must go back to the log, whether or not a local waiter is left.
  bool must_pass_on(instant now) const;
  /// Makes a caller the holder, and returns its fencing token.
  std::uint64_t hand_out(call_id, bool is_cacheable, wall_time now);
  /// If the holder's last fencing token is unknown, no further holder can use the grant.
  void on_released(std::optional<std::uint64_t> last_fence, const times& now);
  void drop_grant() { grant_.reset(); }
  /// The lock's grants are not cached until this time, because another node wanted the last one before its second use.
  instant uncached_until() const { return uncached_until_; }
  void suspend_caching(instant until) { uncached_until_ = until; }

  // ---- a client that caches the grant ----
  /// Returns true if the client has to be notified.
  bool recall();
  void end_caching() { grant_->client = caching::none; }
  /// Counts a question to the client, and returns its number. The client answers its questions in order.
  std::uint32_t count_question(bool is_idle_check);
  struct report {
    std::uint32_t question;
    bool is_idle;  ///< The client has not used the grant between two idle checks.
  };
  report on_report(const wire::lock_use&);

  /// Describes a violated invariant, or returns an empty string.
  std::string_view violation() const;

 private:
  arrival last_before(std::vector<request>::const_iterator) const;
  std::optional<request> take(std::vector<request>::const_iterator);

  std::map<arrival, waiter> waiters_;
  std::size_t tries_ = 0;
  std::set<arrival> unchecked_;
  // These two are the maxima among all waiters since there last was none.
  duration quorum_timeout_{};
  std::chrono::milliseconds delay_{0};
  std::vector<request> requests_;  // in the order of the replicated queue
  std::optional<grant> grant_;
  instant uncached_until_ = instant::min();
  struct {
    std::uint32_t asked = 0, answered = 0;
    std::uint64_t idle_fence = 0;  // the client's last fencing token, if it was idle at the last check
    bool awaits_idle_check = false;
  } questions_;
};

}  // namespace coterie::engine
