// What goes to all live nodes without the log: cache invalidations, which are numbered so that a lost one is found and
// repaired, and messages, which are not (docs/services/caches.md, docs/services/pub-sub.md).
//
// A node numbers its invalidations in streams, and gossips the last number of each stream as its digest. Gossip keeps
// a digest until the node restarts, so only the first caches that a node invalidates get a stream of their own. All
// others use its shared stream, which keeps nothing for each name. Acknowledgements always name the cache.
#pragma once

#include <algorithm>
#include <deque>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "kernel/context.hpp"
#include "kernel/fan_out.hpp"
#include "kernel/links.hpp"
#include "kernel/requests/quorum_watch.hpp"
#include "services/messages/cache_leases.hpp"
#include "services/messages/cache_trust.hpp"
#include "services/messages/invalidation_gate.hpp"
#include "services/messages/lease_grantors.hpp"
#include "swim/membership.hpp"
#include "wire/peer.hpp"

namespace coterie::engine {

class bus {
 public:
  bus(context& c, links& l, swim::membership& m, const std::optional<replica>& r, quorum_watch& q, disk_queue& d,
      bool was_grantor)
      : ctx_(c),
        links_(l),
        members_(m),
        replica_(r),
        quorum_(q),
        trust_(c, r, m),
        leases_(c, was_grantor),
        grantors_(c, l, m, d),
        gate_(c),
        to_listeners_(c) {}

  // caches
  void register_cache(call_id, const wire::register_cache&);
  void invalidate(call_id, const wire::invalidate_cache&, instant deadline);
  /// Once the replica is current, adds its members to the waiting invalidations that do not know them yet. It must be
  /// called at the end of each turn.
  void await_members();
  void poll_caches(call_id, const wire::poll_caches&, bool is_list);
  cache_leases& leases() { return leases_; }
  invalidation_gate& gate() { return gate_; }
  /// Returns when this node sent its latest invalidation, or instant::min().
  instant last_sent() const { return last_sent_; }
  /// Returns false if gossip had no room for the digest of one of this node's streams.
  bool has_all_digests() const {
    return std::ranges::all_of(own_, [](const auto& stream) { return stream.second.has_digest; });
  }
  void on_installed() { leases_.record_gap(); }
  /// The first so many.
  std::vector<wire::cache_info> caches(std::size_t max) const;
  /// Calls f(name, digests) for each cache whose users on this node have stated their settings.
  template <class F>
  void each_settings(F f) const {
    for (const auto& [name, c] : caches_) {
      auto all = leases_.settings_of(name);
      all.insert(c.settings);
      all.erase(0);
      if (!all.empty()) f(name, all);
    }
  }
  void on_invalidations(node_id from, const wire::invalidations&);
  void on_ack(node_id from, const wire::invalidation_ack&);
  void on_pull(node_id from, const wire::invalidation_pull&);
  void on_gone(node_id from, const wire::invalidation_gone&);
  void on_datum(const swim::user_datum&);
  /// Handles a change of a member's state. A member that is gone can no longer repeat or confirm invalidations.
  void on_member(const swim::event&);
  void on_forgotten(node_id);
  /// Clears every cache, because this node may have missed invalidations of that member.
  void clear_all(node_id origin);
  bool has_unverified() const { return !trust_.unverified().empty(); }

  // messages
  void publish(call_id, const wire::publish&);
  void listen(call_id, const wire::listen&);
  void on_message(node_id from, const wire::user_message&);
  /// Sends message_gap to the subscribers that have asked for it. Returns false if too many messages are waiting.
  bool report_gap() { return to_listeners_.add(wire::message_gap{}, 0, {hear_gaps_.begin(), hear_gaps_.end()}); }
  /// Passes messages on; to be called at the end of each turn.
  void tell_listeners() { to_listeners_.tell(); }

  /// True when it was one of a cache's or a channel's callers, or waited for an invalidation.
  bool cancel(call_id);
  /// To be called before the events of a turn.
  void look_back() { tell(trust_.look_back()); }
  void tick();
  void chore();
  instant next_wake() const {
    return std::min({wake_, trust_.next_wake(), leases_.next_wake(), grantors_.next_wake(), to_listeners_.next_wake()});
  }
  /// When this node had contact with a majority, as its caches go by; while there are any.
  instant heard() const { return trust_.heard(); }
  /// What was invalidated here since the last call: (cache, key, origin), for the event stream.
  struct seen {
    std::string cache;
    std::optional<std::string> key;
    node_id origin;
  };
  std::vector<seen> take_seen() { return std::exchange(seen_, {}); }

 private:
  struct cache_stream {
    bool is_told = false;  // whether it is verified
    bool is_verified = true;
    std::optional<node_id> crashed{};  // The clear for this member waits until the stream is verified.
  };
  struct local_cache {
    std::map<call_id, cache_stream> streams;
    std::uint64_t settings = 0;  // a digest; 0 = not known
    std::uint64_t in = 0, out = 0, repaired = 0;
  };
  /// Ring holds (last - size, last].
  struct own_ring {
    std::uint64_t last = 0;
    std::deque<wire::invalidation> ring;
    bool has_digest = true;
  };
  struct progress {  // one origin's progress in one stream
    boot_epoch boot;
    std::uint64_t applied = 0, known = 0;
    instant behind_since = never, pulled = instant::min();
  };
  struct life {
    boot_epoch boot;
    instant clear_at = never;  // If it is still unreachable then, and its farewell is missing, it counts as crashed.
  };
  using origin_key = std::pair<node_id, std::string>;  // and the stream
  /// A call that waits until the members have applied an invalidation.
  struct waiting {
    call_id call;
    std::set<node_id> missing;
    instant deadline;
  };
  using waiters = std::map<std::uint64_t, waiting>;  // by its number
  struct cache_waits {
    waiters open;
    std::map<node_id, std::uint64_t> confirmed;  // up to which number, while somebody waits
  };
  using waits = std::map<std::string, cache_waits>;
  struct channel_use {
    std::string name;
    std::uint64_t seq = 0;
  };

  void deliver(const std::string& cache, const std::optional<std::string>& key, node_id origin, std::uint64_t except,
               const std::optional<wire::cache_copy>& = {}, const std::string& mark = {});
  void record(const std::string& cache, const std::optional<std::string>& key, node_id origin,
              const std::optional<wire::cache_copy>& = {}, const std::string& mark = {});
  void notify(call_id, wire::invalidation_out);
  /// Returns the stream for this node's next invalidation of a cache.
  std::string choose_stream(const std::string& cache);
  /// Returns the stream of a cache that this node has invalidated.
  std::string stream_of(const std::string& cache) const;
  void send(node_id to, const wire::invalidation&);
  bool follows(const std::string& stream) const;
  /// Returns the time since which this node has lacked an invalidation that may concern the cache, or `never`.
  instant behind_since(const std::string& cache) const;
  void clear(node_id origin, const std::string& stream);
  void drop_progress(node_id origin);
  void apply(node_id from, boot_epoch, const wire::invalidation&);
  progress& of(node_id, boot_epoch, const std::string& stream, std::uint64_t first_seen);
  void pull(node_id, const std::string& stream, progress&);
  void give_up(node_id origin, const std::string& stream, progress&);
  void forget_all(node_id origin, boot_epoch);  ///< every cache; what it says in that life is heard from the beginning
  void forget(node_id origin, const std::string& stream);  ///< clears its caches, and counts the repair
  void give_up_on(node_id origin);
  void clear_after_crashes();
  void clear_if_verified(const std::string& cache, call_id, cache_stream&);
  void fall_behind(const origin_key&, progress&);
  void tell(const std::vector<cache_trust::verdict>&);
  void acknowledge(node_id origin, const wire::invalidation_ack&);
  void settle_leases();
  instant verified_as_of(const std::string& cache);
  /// Returns true if gossip alone decides which members an invalidation waits for.
  bool trusts_gossip() const;
  bool is_complete(const waiting& w) const { return w.missing.empty() && !awaiting_quorum_.contains(w.call); }
  std::string why_incomplete(const waiting&) const;
  bool is_working_member(node_id) const;
  bool may_serve_caches(node_id n) const { return is_working_member(n) || unseen_leases_.contains(n); }
  template <class Predicate>
  void excuse(Predicate);
  void stop_waiting_for(node_id);
  void excuse_failed();
  void repeat_awaited(node_id);
  /// Returns an empty string if the cache is registered or may be, and otherwise describes the limit.
  std::string refusal_of(const std::string& cache) const;
  void tell_verified();
  void run_timers();
  const std::vector<node_id>& live();
  void end_wait(call_id, wire::response);
  void confirm(waits::iterator, node_id, std::uint64_t upto);
  bool drop_wait(call_id);
  std::uint64_t next_seq(const std::string& channel);
  void tell_own(const wire::publish&, std::uint64_t seq);

  context& ctx_;
  links& links_;
  swim::membership& members_;
  const std::optional<replica>& replica_;
  quorum_watch& quorum_;
  cache_trust trust_;
  cache_leases leases_;
  lease_grantors grantors_;
  invalidation_gate gate_;
  std::map<std::string, local_cache> caches_;
  std::map<call_id, std::string> cache_of_;  // the cache of each caller in caches_
  std::map<std::string, own_ring> own_;      // by stream
  bool has_all_streams_ = false;             // No further cache gets a stream of its own.
  instant last_sent_ = instant::min();
  std::map<origin_key, progress> progress_;
  std::set<origin_key> behind_;  // the keys of progress_ that are behind
  std::map<node_id, life> lives_;
  waits waits_;
  std::set<call_id> awaiting_quorum_;  // These calls do not know yet which members they must wait for.
  // A grantor that only this node has lost may still grant leases. They expire by these times.
  std::map<node_id, instant> unseen_leases_;
  std::map<call_id, std::pair<std::string, std::uint64_t>> wait_of_;          // cache and number
  std::set<std::tuple<instant, std::string, std::uint64_t>> wait_deadlines_;  // deadline, cache and number
  std::vector<node_id> live_;                                                 // others, as of live_digest_
  std::optional<std::uint64_t> live_digest_;

  std::map<std::string, std::set<call_id>> listeners_;
  std::set<call_id> hear_own_;                 // those of them who are told what this node publishes, too
  std::set<call_id> hear_gaps_;                // those of them that have asked for message_gap
  std::map<call_id, std::string> channel_of_;  // the channel of each caller in listeners_
  fan_out to_listeners_;
  std::list<channel_use> sent_;  // the longest unused first
  std::map<std::string_view, std::list<channel_use>::iterator> sent_by_name_;
  std::uint64_t forgotten_seq_ = 0;  // the highest of channels that are not in sent_ any more
  std::map<std::pair<std::string, node_id>, std::pair<boot_epoch, std::uint64_t>> heard_;  // the last of each sender
  std::vector<seen> seen_;
  instant wake_ = never;
};

}  // namespace coterie::engine
