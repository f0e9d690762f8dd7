// The leases of client caches at this node (docs/reference/session-protocol.md, tests/model/cache_leases.cpp). It
// responds to their polls, and holds back the node's acknowledgement of an invalidation while a client may lack it.
// A lease can also follow a prefix of the key-value store (tests/model/near_caches.cpp).
#pragma once

#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "kernel/context.hpp"
#include "services/messages/protocol.hpp"
#include "wire/peer.hpp"

namespace coterie::engine {

class cache_leases {
 public:
  struct acknowledgement {
    node_id origin;
    wire::invalidation_ack message;
  };
  /// Returns the time as of which this node knows all invalidations of a cache, or instant::min().
  using verification = std::function<instant(const std::string& cache)>;
  /// Registers a cache and returns an empty string, or describes the limit that prevents it.
  using admission = std::function<std::string(const std::string& cache)>;

  /// `was_grantor` means that leases from before the restart may still be valid.
  cache_leases(context& c, bool was_grantor)
      : ctx_(c), inherited_until_(was_grantor ? c.now.steady + wire::max_cache_lease : instant::min()) {}

  /// Responds with a cache_lease_list, or without `is_list` with the cache_lease of the only poll.
  void poll(call_id, const wire::poll_caches&, bool is_list, const admission&);
  bool cancel(call_id);
  void record(const std::string& cache, const std::optional<std::string>& key, const std::string& mark,
              const std::optional<wire::cache_copy>&);
  /// Invalidates a key of the key-value store for the leases that follow it.
  void record_commit(const std::string& key);
  /// Resets the caches that follow a prefix, because the node has missed changes.
  void record_gap();
  /// Every change that was committed before this time has been recorded.
  void on_confirmed(instant);
  bool follows_commits() const { return !by_prefix_.empty(); }
  /// Returns a time for a client's copy, which is later than that of every copy that this node has seen.
  std::uint64_t next_copy_time() const { return std::max(newest_copy_, wall_microseconds()) + 1; }
  std::set<std::uint64_t> settings_of(const std::string& cache) const;
  /// Returns false if no client can lack a recorded invalidation. Otherwise, settle() returns the acknowledgement
  /// later.
  bool hold(const acknowledgement&);
  /// Responds to the polls that are due, and returns the acknowledgements that may now be sent.
  std::vector<acknowledgement> settle(const verification&);

  bool has(const std::string& cache) const { return caches_.contains(cache); }
  instant next_wake() const { return wake_; }

 private:
  struct lease {
    std::uint64_t acknowledged = 0;
    instant expiry;
    bool follows = false;
    std::uint64_t settings = 0;
  };
  struct pending_poll {
    wire::cache_position from;
    duration max_staleness{};
    std::uint64_t settings = 0;
    bool follows = false;
    bool is_released = false;  // Nobody would acknowledge the invalidations of a new lease for this poll.
  };
  struct recorded_change {
    wire::cache_change change;
    bool is_commit = false;  // Only a caller that may read the prefix learns of it.
  };
  /// A group that cannot be resumed has no secret id, and is identified by its only call.
  using group_id = std::pair<std::uint64_t, call_id>;
  /// The polls of one request, and of the requests that resume it.
  struct poll_group {
    std::optional<call_id> call;  // There is none between a partial response and the next request.
    instant arrived, due = never;
    instant partial_until = never;              // From then on, any response renews all leases.
    std::vector<wire::cache_lease> unanswered;  // So far, these have only the cache's name and a refusal.
    std::set<std::string> with_news;
    bool is_list = false;

    instant end() const { return call ? due : due + wire::max_cache_lease; }
  };
  using group_map = std::map<group_id, poll_group>;
  struct held_acknowledgement {
    acknowledgement what;
    std::uint64_t position = 0;
    instant deadline;  // Any lease that lasts longer was granted together with the invalidation.
  };
  struct leased_cache {
    std::uint64_t position = 0;  // This is the number of the last entry of `history`.
    std::deque<recorded_change> history;
    std::size_t history_bytes = 0;
    std::map<std::uint64_t, lease> leases;
    std::map<group_id, pending_poll> polls;
    std::deque<held_acknowledgement> held;
    instant wake = never;
    std::uint64_t invalidated = 0;  // This is the time of the last invalidation that had no time of its own.
    std::optional<std::string> prefix;
  };

  std::uint64_t wall_microseconds() const { return ctx_.now.wall.time_since_epoch().count() * 1'000; }
  void touch(leased_cache& c) { wake_ = c.wake = ctx_.now.steady; }
  std::string begin(group_map::value_type&, const wire::poll_cache&);
  void append(leased_cache&, recorded_change);
  void reset(leased_cache&);
  instant expiry_of(const pending_poll&, instant arrived, instant verified) const;
  void drop_expired(leased_cache&) const;
  void find_news(const std::string& name, leased_cache&, instant verified);
  void respond(group_map::iterator, const verification&);
  void forget(group_map::iterator);
  wire::cache_lease grant(leased_cache&, const pending_poll&, instant arrived, instant verified);
  void release(leased_cache&, std::vector<acknowledgement>& out);

  context& ctx_;
  const instant inherited_until_;
  std::map<std::string, leased_cache> caches_;
  std::multimap<std::string, leased_cache*, std::less<>> by_prefix_;
  instant confirmed_ = instant::min();
  group_map groups_;
  std::map<call_id, group_id> calls_;
  std::size_t held_count_ = 0;
  std::uint64_t newest_copy_ = 0;
  instant wake_ = never;
};

}  // namespace coterie::engine
