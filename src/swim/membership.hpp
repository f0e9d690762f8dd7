// The failure detector and disseminator of one node: SWIM (DSN 2002) with Lifeguard (arXiv 1707.00788). Deterministic:
// what comes in by the methods, what has to be done comes out of take(). Knows nothing of Raft, services, sockets or
// disks, nor of how bytes look.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/counters.hpp"
#include "base/log.hpp"
#include "base/planted_bug.hpp"
#include "base/random.hpp"
#include "base/result.hpp"
#include "swim/dissemination.hpp"
#include "swim/lateness.hpp"
#include "swim/member.hpp"
#include "swim/proofs.hpp"
#include "swim/roster.hpp"
#include "swim/suspicion.hpp"
#include "swim/timers.hpp"
#include "swim/types.hpp"
#include "swim/user_table.hpp"

namespace coterie::swim {

struct options {
  std::string cluster = "default";
  std::uint64_t seeds = 0;                          ///< digest of the seed list, as in scope
  std::shared_ptr<const coterie::notary> notary{};  ///< this node's notary; without one it signs and checks nothing
  planted_bug bug = planted_bug::none;
  std::size_t small_cluster =
      7;                   ///< up to this size every pair probes each `small_period` (docs/internals/membership.md 1)
  std::size_t crowd = 32;  ///< above this size a node is slower to accuse, and to repeat data
  duration small_period = 250ms;
  duration period = 1s;               ///< one direct probe per period above small_cluster
  duration probe_timeout_min = 40ms;  ///< ack time-out = clamp(RTT-adaptive, min, period / 2), times local health
  unsigned helpers = 3;               ///< indirect probes in parallel with a TCP probe
  double suspicion_min_periods = 4;   ///< shortest suspicion, in small periods, times max(1, log2(N + 1) / 3)
  double suspicion_max_factor = 4;    ///< the longest; confirmations shrink it to the shortest (Lifeguard)
  unsigned max_health = 8;            ///< local health multiplier (Lifeguard LHM) saturates here
  duration gossip_period = 100ms;     ///< while there is news: to `gossip_fanout` random members each
  unsigned gossip_fanout = 3;
  unsigned retransmit_lambda = 4;  ///< λ·log(N+1) transmissions of a statement
  std::size_t max_datagram = 1232;
  duration push_pull_period = 10s;
  duration retry_max = 10s;           ///< unreachable members are probed, with back-off from 1 s up to this, for ever
  duration forget_left_after = 24h;   ///< statements of left nodes are kept so that stale ones can't resurrect them
  duration long_gone_after = 10min;   ///< After this time, an unreachable member is probed with a lower priority.
  std::size_t max_members = 16'384;   ///< full: who left or is unreachable makes room, else newcomers are dropped
  std::size_t max_queued = 8'192;     ///< statements and data waiting to be piggybacked
  std::size_t max_relays = 1'024;     ///< probes made at a time on behalf of others
  std::size_t max_tag_bytes = 512;    ///< all tags of a node together
  std::size_t max_user_bytes = 400;   ///< one user datum
  std::size_t max_user_data = 8'192;  ///< The values of unreachable members make room when there are this many.
  duration pause_threshold = 1s;      ///< a wake this late means the process stood still: it accuses nobody for a while
};

enum class event_kind : std::uint8_t { joined, suspect, alive_again, unreachable, stopping, left, updated };
const char* to_string(event_kind);
/// Each once, in order, with its evidence for people.
struct event {
  event_kind kind;
  member who;
  std::string evidence;
  node_id accuser{};  ///< set for suspect and unreachable
};

// ---- actions -------------------------------------------------------------------------------------------------------
struct send_datagram {
  address to;
  datagram what;
};
/// Over the stream to that node; lost when there is none.
struct send_push_pull {
  node_id to;
  address at;
  push_pull what;
};
struct send_stream_ping {
  node_id to;
  address at;
  stream_ping what;
};
struct send_stream_ack {
  node_id to;
  stream_ack what;
};
using action = std::variant<send_datagram, send_push_pull, send_stream_ping, send_stream_ack>;

/// The answer to membership::sound().
struct echo {
  node_id from;
  instant asked;
  std::uint64_t probe = 0;
};

struct output {
  std::vector<action> actions;
  std::vector<event> events;
  std::vector<user_datum> user;     ///< newly learnt or newer user data of other nodes
  std::vector<node_id> forgotten;   ///< whose record was erased
  std::vector<node_id> incomplete;  ///< departed members that may have had values which this node will never learn
  std::vector<node_id> changed;     ///< whose record was added, changed or erased, with or without an event
  std::vector<node_id> unanswered;  ///< who did not answer the first ping of a probe in time, whatever came of it
  std::vector<echo> echoes;
  std::vector<log_line> log;
  bool has_wrong_key = false;  ///< The log has another key for this node, so it runs on an older copy of its disk.
};

class membership {
 public:
  /// Begins alone, with `self` at the incarnation (epoch, 1). Other nodes become members by on_peer_up or by gossip.
  /// (epoch, 0) is for introductions by others, which lack something, such as tags; the node never says it itself.
  membership(member_info self, boot_epoch, const options&, statement_size, user_size, const times& now,
             std::uint64_t seed);

  // ---- input; each is total ----
  void on_datagram(const address& from, const datagram&, const times& now);
  void on_push_pull(const push_pull&, const times& now);
  void on_stream_ping(node_id from, const stream_ping&, const times& now);
  void on_stream_ack(const stream_ack&, const times& now);
  /// A stream to that node came up, and the engine knows its identity and address. Views are exchanged; this is how a
  /// node joins.
  void on_peer_up(const statement&, const times& now);
  /// The node's own address refused or reset a connection, or an ICMP port unreachable came. That suggests a crash, and
  /// shortens the suspicion.
  void on_refused(node_id, const times& now);
  /// The kernel dropped that many datagrams for this process. Answers may have been among them.
  void on_dropped(std::uint64_t datagrams, const times& now);
  /// One ping that only measures: its answer is an echo, and nothing follows from silence. Returns the ping's
  /// number, unless none was sent.
  std::optional<std::uint64_t> sound(node_id, const times& now);
  void tick(const times& now);
  instant next_wake() const;

  void set_cluster_id(cluster_id);
  /// Whether nodes of that scope and this one may hear each other. Only such nodes may be given to on_peer_up.
  bool meets(const scope&) const;
  /// Said to all, and an event here too. Refused like check_tags.
  result<void> set_tags(tag_map, const times& now);
  /// The newest protocol that this node speaks from now on.
  void set_protocol(std::uint16_t newest, const times& now);
  /// errc::limit when the tags, or what the node then says of itself, are too large.
  static result<void> check_tags(const member_info&, const options&, statement_size);
  result<void> set_user(std::string key, shared_bytes value, const times& now);  ///< version = +1; errc::limit
  /// Calls set_user() if the value has changed. If gossip has no room for it, the next call tries again.
  void update_user(std::string_view key, std::string_view value, const times& now);
  void say_stopping(const times& now);  ///< SIGTERM: keeps its place
  void say_left(const times& now);      ///< gives its place up
  /// Reverses say_stopping(). The higher incarnation overrides whatever other members have concluded meanwhile.
  void say_alive(const times& now);
  /// Ends a stop: sends the last values, with a note by which each member can tell whether it has all of them.
  void say_farewell(const times& now);
  /// Does the same before say_left(), which should follow after spread_time(). No value can be set afterwards.
  void prepare_to_leave(const times& now);
  /// Forget a removed node.
  void forget(node_id);
  /// Forgets an unreachable member until it proves to be alive, and asks all other members to do the same.
  void expire(node_id);
  /// Decides whether this node follows such a request.
  std::function<bool(node_id)> may_expire;

  // ---- whose word counts (docs/how-to/tls-and-authentication.md) ----
  /// What this node says of itself to whoever meets it.
  statement own_statement() const;
  /// From now on nobody's word counts that is not signed: all members can sign.
  void demand_proofs(const times& now);
  bool demands_proofs() const { return demands_; }
  /// The registry of the log has this key for that node: no other counts, ever.
  void bind(node_id, const public_key&);
  /// The key of a node whose own word was heard and proved; null = none is known.
  const public_key* key_of(node_id) const;
  /// Who told something in another node's name, for people; empty = nobody did.
  const std::string& last_forgery() const { return last_forgery_; }

  output take();

  // ---- state ----
  const member_info& self() const;
  incarnation self_incarnation() const;
  /// Self included, in no order that people know; valid until the next input.
  member_range everybody() const { return member_range(roster_.all()); }
  std::vector<member> members() const;                       ///< copies of these, sorted by name then id
  const member* find(node_id) const;                         ///< valid until the next input
  bool lives(node_id) const;                                 ///< it is known, and alive or suspect
  std::optional<node_id> find_name(std::string_view) const;  ///< among those not left or unreachable
  std::size_t alive_count() const;                           ///< alive or suspect, self included
  /// Returns the number of members that have not left and are not unreachable, including this node.
  std::size_t present_count() const { return roster_.ring_size(); }
  /// Returns true if the member has announced a stop, to this node or to another one, and has not returned.
  bool has_stopped(const member&) const;
  /// Returns true if the member has said farewell, and this node has seen its last values.
  bool has_last_values(node_id) const;
  /// Returns false if this node knows nothing of the member, or only that it has left.
  bool has_met(node_id) const;
  /// Returns how long gossip takes to bring a new value to all members.
  duration spread_time() const;
  /// Returns true if most of the members that have neither left nor stopped are alive.
  bool hears_majority() const;
  std::vector<node_id> unreachable_since(instant latest) const;
  /// Returns when a living member or one of its values was last dropped for lack of room.
  instant last_drop() const { return last_drop_; }
  std::uint64_t view_digest() const;
  /// True when everybody alive has last told the same digest as ours.
  bool views_agree() const;
  unsigned local_health() const;
  /// Returns how often this node has heard that another member suspects it or has declared it unreachable.
  std::uint64_t accusations_heard() const { return accusations_heard_; }
  /// Returns when the last datagram from a known member arrived.
  instant last_datagram_from(node_id id) const { return roster_.find(id)->heard; }
  /// Returns how many probes were answered only over TCP since the last answer over UDP.
  unsigned stream_only_probes() const { return stream_only_probes_; }
  std::vector<user_datum> user_of(node_id) const;  ///< all that it has set
  /// What that member has set under the key; null = nothing. Valid until the next input.
  const user_datum* datum(node_id id, std::string_view key) const { return user_.find(id, std::string(key)); }
  std::string text_of(node_id, std::string_view key) const;  ///< the same as a text; empty = nothing
  const counters& stats() const;

 private:
  // What a member's timer is for.
  enum class chore : std::uint8_t { probe, round, suspicion, retry };
  using member_timer = std::pair<chore, node_id>;

  // A probe made for another member.
  struct relay {
    node_id requester;
    address at;
    std::uint64_t probe = 0;
    node_id target;
    bool nacked = false;
    instant until;
  };
  // A node that other members tell of, with the name of a living member.
  struct rival {
    instant first, last;
    bool logged = false;
  };
  // A member that was taken out. It stays out up to this incarnation. If it was replaced, it returns once any member
  // says that it is alive, and if it has expired, once it says so itself.
  struct tombstone {
    enum reason : std::uint8_t { removed, replaced, expired };
    incarnation inc;
    instant since;
    reason why = removed;
    std::uint64_t weight = 0;  // of its values
    address at{};
  };
  // Where a statement comes from.
  struct heard {
    node_id from;
    bool quiet = false;  // everybody knows already: not to be passed on
  };

  using message = decltype(datagram::body);
  // What a datagram must correct at its receiver: its view of this node, or this node's view of it.
  struct corrections {
    bool self, them;
    bool even_empty;  // gossip without news: the digest is the news
  };

  // membership.cpp: time and output
  void observe(const times&);
  void settle(const times&);
  void recover_from_pause(duration late, const times&);
  void doubt_self(const times&);
  void declare(member_state, const times&);
  bool active() const { return self_state_ == member_state::alive; }
  void sweep(const times&);
  instant gossip_due() const;
  void gossip(std::size_t fanout, const times&);
  void announce(const times&);
  std::vector<node_id> random_members(std::size_t, node_id not_this);
  void say(log_level, std::string);
  std::string name_of(node_id) const;
  void emit(event_kind, const record&, std::string evidence);

  // membership_exchange.cpp: datagrams and push-pull
  void send(const address& to, node_id whom, message, corrections = {});
  void repair(std::size_t budget, datagram&);
  bool admissible(const address& from, const datagram&);
  void answer_later_start(const address& from, const datagram&, record&, const times&);
  bool answer(const address& from, const datagram&, corrections, const times&);
  bool answer_ping_request(const address& from, node_id requester, const ping_request&, const times&);
  void answer_ack(node_id from, std::uint64_t probe, const times&);
  void maybe_exchange(const record&, const times&);
  void ask(const record&, bool with_view, const times&);
  void catch_up(const times&);
  node_id exchange_partner(bool newcomer);
  std::vector<std::uint64_t> digests_of_ranges() const;
  void answer_push_pull(const push_pull&);
  void add_what_differs(push_pull&, const push_pull& theirs);
  statement statement_of(record&);
  statement brief(statement) const;
  std::uint64_t exchange_digest() const { return roster_.full_digest() + user_.digest(); }
  unsigned transmissions() const;

  // membership_evidence.cpp: the evidence rule
  bool hear(const statement&, const heard&, const times&);
  bool hear_of_self(const statement&);
  void hear_of_unknown(const statement&, const heard&, const times&);
  void forget_place_of(const member_info& newcomer);
  void take_out(node_id, tombstone::reason);
  void erase_member(node_id);
  void warn_of_copy(record&, const statement&);
  void hear_same_incarnation(record&, const statement&, const heard&, const times&);
  void hear_user(const user_datum&, bool quiet);
  void take_verdict(record&, statement, const heard&, const times&);
  bool usable(const statement&) const;
  bool name_is_free(const statement&, const heard&, const times&);
  void turn(record&, statement, const times&, const std::string& evidence, bool quiet = false);
  void enter(record&, member_state before, bool newer, node_id accuser, const times&);
  void tell_turn(const record&, member_state before, bool was_seen, bool restarted, bool changed,
                 const std::string& evidence);
  void start_doubt(record&, node_id accuser, const times&);
  void confirm(record&, node_id accuser, const signature&);
  void condemn(record&, const times&);
  void raise_own(std::uint64_t above);
  std::string blame(const record&, const times&) const;

  // membership_departures.cpp: what is kept of departed members
  void send_last_values(incarnation last, const times&);
  bool is_complete(const record&) const;
  bool misses_last_values(const record&, const statement& next) const;
  std::uint64_t weight_of(const record&) const;
  bool keep_note(const user_datum&, bool quiet = false);
  void update_notes(record&, member_state before, bool newer);
  void hear_note(const user_datum&, bool quiet);
  void summarize(const record&, std::uint64_t heard_weight, bool quiet);
  bool make_room();
  user_table::outcome store(const record& origin, const user_datum&);
  void hear_expiry(node_id, incarnation, std::uint64_t weight);
  void correct_departed(const push_pull&);
  void greet_expired();
  void mark_long_gone(const times&);

  // membership_proofs.cpp: whose word counts
  void sign_own(record&);
  statement accusation(record&, member_state);
  void vouch(record&);
  bool is_proven(record*, statement&, const heard&);
  bool learn_word(record&, statement&, const heard&);
  bool is_news(const record*, const statement&) const;
  bool is_own_word(const record*, statement&, const heard&);
  bool is_accusers_word(const statement&, const heard&);
  bool doubt_word(const char* counter, const statement&, const heard&);

  // membership_probe.cpp: the failure detector
  void start_probing(record&, const times&);
  void probe_due(record&, const times&);
  void slot_due(const times&);
  void schedule_slot(const times&);
  node_id slot_target(std::uint64_t slot);
  void begin_round(record&, bool evidence, const times&);
  void ping_direct(record&, const times&);
  void widen(record&, const times&);
  std::vector<node_id> nearest_helpers(const record& target);
  void round_due(record&, const times&);
  void succeed(record&, const times&);
  void fail_round(record&, const times&);
  void retry_due(record&, const times&);
  void relay_due(std::uint64_t number, const times&);
  void measure(record&, duration took);
  duration expected_ack(const record*) const;
  duration ack_timeout(const record*) const;
  duration window(const record&) const;
  duration shortest_suspicion() const;
  bool small() const { return roster_.ring_size() <= options_.small_cluster; }
  /// So many that news is much work in all, and that what was measured of a member is old.
  bool crowded() const { return roster_.ring_size() > options_.crowd; }
  duration lag() const;

  options options_;
  statement_size size_of_statement_;
  node_id self_;
  boot_epoch epoch_;
  scope scope_;
  member_state self_state_ = member_state::alive;
  rng rng_, place_random_;
  counters counters_;
  output out_;
  times last_{};

  roster roster_;
  user_table user_;
  dissemination queue_;
  proofs proofs_;
  bool demands_ = false;
  health_multiplier health_;
  timer_queue<member_timer> timers_;
  std::map<std::uint64_t, relay> relays_;
  timer_queue<std::uint64_t> relay_timers_;
  std::map<std::uint64_t, echo> soundings_;  // without an answer yet, by the number of the ping
  std::map<node_id, rival> rivals_;
  std::map<node_id, tombstone> forgotten_;
  std::map<node_id, instant> asked_;            // push-pulls that wait for an answer
  std::map<node_id, instant> restarted_;        // what they told before will be forgotten
  std::map<node_id, std::uint64_t> strangers_;  // digests told by who is not known yet
  node_id greeted_;                             // the last one of greet_expired()
  node_id repair_at_;                           // where the next repair() goes on
  rtt_estimate typical_rtt_;                    // the estimate over all members, for those not measured yet
  std::uint64_t next_probe_ = probe_round::ids;
  instant next_gossip_, next_push_pull_, next_exchange_;
  lateness lateness_;
  instant doubt_again_ = instant::min();  // the next sign of poor health that counts
  instant last_drop_ = instant::min();
  std::size_t long_gone_ = 0;   // as of the last sweep
  bool may_summarize_ = false;  // It is false only if no unreachable member has values.
  bool is_leaving_ = false;     // Its values are final.
  unsigned stream_only_probes_ = 0;
  std::uint64_t accusations_heard_ = 0;
  bool was_small_ = true, has_news_ = false;
  instant catch_up_at_ = never;  // the next early push-pull of a newcomer
  duration catch_up_{};
  instant digest_changed_;
  instant announce_at_ = never;  // when the next of announce_to_ are told our digest
  std::vector<node_id> announce_to_;
  std::uint64_t digest_seen_ = 0, overflows_seen_ = 0;

  // The shared schedule above small_cluster: see slot_target().
  duration slot_anchor_{};
  std::uint64_t next_slot_ = 0;
  instant slot_at_ = never;
  node_id slot_target_id_;
  std::uint64_t order_round_ = ~std::uint64_t{0};
  std::vector<std::uint32_t> order_;
  bool own_warned_ = false, absurd_warned_ = false;
  instant forgeries_told_ = instant::min();  // the next is told from then on
  std::string last_forgery_;
};

}  // namespace coterie::swim
