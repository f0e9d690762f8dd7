// The Raft consensus core: a deterministic state machine (paper: Ongaro and Ousterhout 2014; thesis: Ongaro 2014).
//
// No threads, sockets, clocks or callbacks. Input goes in by the methods below; after any of them `take()` says what
// has to be done. Prevote, check-quorum, the leader's own-term no-op, joint consensus and ReadIndex are always on. The
// whole log after the snapshot is held in memory; compaction bounds it. What a driver owes:
//   - perform `ready.persist` in order, each synced or only written as it says; a sync holds for all before it. Call
//     `on_persisted(ready.persist.sequence)` once that is done;
//   - send `ready.send_now` at once, `ready.send_after_persist` only when `ready.persist.sequence` is done: the persist
//     of that ready or, when it has none, the latest one handed out before;
//   - call `read_clocks` before the other input of each turn, with clocks read after that input was there;
//   - apply `ready.committed` in order (they are written here), behind them on the same disk, and call `on_applied(last
//   index)`.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "base/counters.hpp"
#include "base/planted_bug.hpp"
#include "base/random.hpp"
#include "base/result.hpp"
#include "base/time.hpp"
#include "raft/lease.hpp"
#include "raft/log.hpp"
#include "raft/progress.hpp"
#include "raft/types.hpp"

namespace coterie::raft {

struct options {
  duration heartbeat = 50ms;              ///< docs/internals/consensus.md 1.5
  duration election_timeout_min = 300ms;  ///< both longer, in proportion, where answers take long: set_pace()
  duration election_timeout_max = 600ms;
  std::size_t max_append_bytes = 1 << 20;  ///< payload bytes of one append_request
  std::size_t max_append_entries = 4096;
  std::size_t max_inflight_appends = 64;       ///< pipelined appends to one follower without an answer
  std::size_t max_inflight_bytes = 32u << 20;  ///< and payload in them; one more may go beyond it
  /// Proposals beyond it are refused with errc::limit; an entry counts its payload and 64 bytes.
  std::size_t max_uncommitted_bytes = 64 << 20;
  std::size_t max_committed_bytes = 4 << 20;  ///< payload bytes handed out for apply by one ready
  std::size_t max_pending_reads = 65'536;     ///< reads beyond it fail at once
  std::size_t max_read_rounds = 4;            ///< confirmations (leader) or forwarded batches (follower) on their way
  /// A leader whose disk or commit index stands still for longer with work to do hands over, then steps down
  /// (hraft#503).
  duration stall_timeout = 1200ms;
  duration snapshot_ack_timeout = 10s;  ///< from the end of a snapshot transfer to the follower's answer
  /// A node outside the configuration syncs committed entries after so long or so many bytes of payload at the latest.
  duration lazy_sync_period = 1s;
  std::size_t lazy_sync_bytes = 4 << 20;
  double clock_rate_error = 0.01;  ///< assumed bound (docs/internals/consensus.md 2, S4): read leases depend on it
  planted_bug bug = planted_bug::none;
};

enum class role : std::uint8_t { follower, pre_candidate, candidate, leader };

/// What the disk held at start.
struct recovered {
  hard_state hard;
  snapshot_meta snapshot;  ///< state before the first entry of `entries`; index 0 and an empty configuration when none
  std::vector<entry> entries;  ///< contiguous from snapshot.index + 1; all durable
  log_index applied;           ///< the last entry that the state machine applied, >= snapshot.index
  log_index commit{};          ///< what the disk knows of; the entries behind `applied` up to there are applied again
  log_index last() const { return entries.empty() ? snapshot.index : entries.back().index; }
};

struct persist_request {
  std::uint64_t sequence = 0;  ///< rising; completion is in this order. When empty: of the latest one before
  std::optional<hard_state> hard;
  std::optional<log_index> truncate_from;  ///< remove entries >= this index first
  std::vector<entry> entries;              ///< append
  bool sync = false;                       ///< it and all before it become durable; else they only survive the process
  bool empty() const { return !hard && !truncate_from && entries.empty() && !sync; }
};

/// Committed entries that another node passed on, and what it knows of the leader (docs/internals/consensus.md 1.3).
struct relayed {
  log_index prev;              ///< up to here both logs have the same running hash; <= commit()
  std::vector<entry> entries;  ///< after prev, without a gap; all committed
  node_id leader;              ///< zero = it knows none
  term_number term;            ///< that leader's term
  duration age{};              ///< since that leader last had its quorum, as far as the sender knows
};

struct read_state {
  std::uint64_t id = 0;  ///< the id given to read_index()
  bool ok = false;       ///< false: leadership lost or no leader; try again with a fresh id
  log_index index;       ///< the read may be served once this index is applied locally
};

struct ready {
  persist_request persist;  ///< needs one write when not empty
  std::vector<message> send_now;
  std::vector<message> send_after_persist;
  std::vector<entry> committed;
  std::vector<read_state> reads;
  bool role_changed = false;  ///< role, leader or term changed since the last take
  bool empty() const;
};

/// State of one follower as its leader sees it, for status pages and voter selection.
struct progress_view {
  node_id id;
  log_index match, next;
  bool recently_active = false, snapshotting = false;
  instant last_contact;
  std::optional<clock_reading> clock;
  std::uint64_t round = 0;  ///< the newest round of ask_voters() that it answered
};

class core {
 public:
  /// `self` need not be in the configuration (an observer or a node that is about to be added): then it never
  /// campaigns. A voter that the latest configuration removes still does until it knows that this is committed
  /// (thesis 4.2.2).
  core(node_id self, const options&, recovered, instant now, std::uint64_t seed);
  /// To be called right after construction. Even the only member of the configuration then waits for an election
  /// time-out before it leads: nodes outside of the configuration may know that this disk is an older copy.
  void wait_for_others();
  /// How long a message to a quorum of the voters, a synced write there and the answer take at present. The driver
  /// measures it. Election time-outs are at least five times as long, and at most ten times as long as the options say
  /// (docs/internals/consensus.md 1.5). Safety does not depend on it.
  void set_pace(duration);
  /// The round trip to the leader, which the driver measures, too. Only read_patience() depends on it.
  void set_way_to_leader(duration d) { way_to_leader_ = std::max(d, duration::zero()); }

  // ---- input: each is total; unusable input is dropped and counted ----
  /// Read leases use both clocks, and followers tell what their wall clock shows. Everything else uses the instants of
  /// the other input.
  void read_clocks(const times& now) {
    clocks_ = now;
    lease_.read(now);
  }
  void step(const message&, instant now);
  void tick(instant now);  ///< to be called at or after next_wake()
  instant next_wake() const;
  /// Appends commands as one batch. Only the leader can: otherwise unavailable with leader() as the hint. Returns the
  /// index of the first.
  result<log_index> propose(std::vector<shared_bytes> commands, instant now, entry_kind = entry_kind::command);
  /// Starts a change to exactly these voters and learners: joint when the voters differ, one entry otherwise; leaving
  /// the joint configuration is automatic. Refused (unavailable) unless leader with an applied own-term entry and no
  /// change pending.
  result<log_index> propose_configuration(std::vector<node_id> voters, std::vector<node_id> learners, instant now);
  /// Changes the read lease of the cluster's leaders (docs/internals/consensus.md 1.8), zero for none; refused like
  /// another change of the configuration.
  result<log_index> propose_read_lease(std::chrono::milliseconds, instant now);
  /// Linearizable read (thesis 6.4), on any node: the answer comes in ready.reads. `id` is chosen by the caller, fresh
  /// for every call.
  void read_index(std::uint64_t id, instant now);
  /// The same for the leader alone. It always takes a quorum round, even under a read lease: any later leader is
  /// elected after this call.
  void confirm_leadership(std::uint64_t id, instant now);
  /// Leader only: all voters are to answer anew. Those whose progress_view::round is at least what this returns have.
  std::uint64_t ask_voters(instant now);
  void on_persisted(std::uint64_t sequence, instant now);
  void on_applied(log_index);
  /// The link to this peer broke: a leader sends it one append at a time until it answers. `crashed`: the peer's own
  /// process refused or reset the connection. If that was the leader, prevotes start at once
  /// (docs/internals/consensus.md 1.5).
  void on_unreachable(node_id, bool crashed, instant now);
  /// This peer started again, and its log ends there: what it acknowledged beyond that no quorum counts any more.
  void on_restarted(node_id, log_index end);
  /// Outcome of a snapshot transfer to a follower that send_now asked for. On success the follower's append_response
  /// follows too.
  void on_snapshot_sent(node_id, bool ok, instant now);
  /// The driver has begun to replace the state on its disk by a received one. Until on_snapshot_installed() no entry is
  /// handed out to be applied: it would be written into the new state.
  void on_snapshot_taken() { replacing_ = true; }
  /// The driver installed a received snapshot durably (log discarded where it does not extend it). Everything <=
  /// meta.index is applied.
  void on_snapshot_installed(const snapshot_meta&, instant now);
  /// Committed entries from another node than the leader. Any node may take them, a voter too, since they are in every
  /// leader's log. They change no acknowledgement, vote or quorum. Only a node without a vote believes what they say
  /// about the leader. False when they contradict an entry that is committed here: then one of the two nodes has
  /// another history.
  bool on_relayed(const relayed&, instant now);
  /// Drops entries <= upto from memory (upto <= applied); the driver removes them on disk. Returns the meta of the new
  /// log start.
  snapshot_meta compact(log_index upto);
  /// Hands leadership to `to` (must be a voter); proposals are refused until it succeeded or one election time-out
  /// passed. The successor learns the motive.
  result<void> transfer_leadership(node_id to, instant now, std::uint8_t motive = 0);
  /// Does not lead, and does not campaign before `until`: another process with this identity is alive.
  void stand_back(instant until, instant now);

  // ---- output ----
  ready take();

  // ---- state ----
  node_id self() const;
  role current_role() const;
  term_number current_term() const;
  node_id leader() const;           ///< zero = unknown
  term_number leader_term() const;  ///< in which leader() leads
  /// This leader's newest committed entry is so young that no other leader can have committed any. So reads need no
  /// quorum.
  bool holds_read_lease() const;
  bool leader_commits() const;   ///< leader() has committed an entry of its own term, as far as this node knows
  bool leader_ready() const;     ///< leader and an entry of its own term is committed and applied (rp#5025)
  instant leader_since() const;  ///< when this node became leader; meaningless otherwise
  /// Leader only: that of the transfer by which this node leads; zero after an election.
  std::uint8_t motive() const { return campaign_on_order_ ? motive_ : 0; }
  /// Follower: last message from the leader, or what was relayed of it; leader: last quorum contact.
  instant last_leader_contact() const;
  instant last_fed() const;  ///< last message from a leader itself
  /// Leader: it heard a quorum within the longest election time-out. Follower: it heard the leader within that time, or
  /// twice that time if the news came through relays.
  bool has_quorum_contact(instant now) const;
  duration longest_election_timeout() const;  ///< at the present pace
  duration read_patience() const;             ///< so long a follower waits for its leader to confirm a read
  log_index commit() const;
  /// Also counts what a leader has announced as committed, but has not yet replicated to this node.
  log_index known_commit() const;
  log_index applied() const;
  log_index first_index() const;  ///< first entry still in memory
  log_index last_index() const;
  log_index written_index() const;    ///< entries up to here survive the process
  log_index synced_index() const;     ///< and up to here a loss of power
  const configuration& conf() const;  ///< the latest in the log, committed or not
  bool conf_committed() const;
  std::optional<term_number> term_at(log_index) const;
  const entry* entry_at(log_index) const;  ///< nullptr outside the log in memory
  /// What a snapshot of the state after `index` says about itself; nullopt outside [first_index() - 1, last_index()].
  std::optional<snapshot_meta> meta_at(log_index) const;
  std::size_t log_bytes() const;                ///< payload bytes in memory
  std::vector<progress_view> progress() const;  ///< leader only, sorted by id
  /// Leader only: what the voters' wall clocks say, this node's included. Nullopt before a majority answered in this
  /// term, so before anything is committed in it, and when followers of an older version don't tell the time.
  std::optional<clock_bounds> voters_time() const;
  const counters& stats() const;

 private:
  struct read {
    node_id from;  ///< self, or the follower that asked for it
    std::uint64_t id = 0;
  };
  /// Reads that were there before the round's first message left, and so are served by its quorum (thesis 6.4).
  struct read_round {
    std::uint64_t round = 0;
    log_index index;
    std::vector<read> reads;
    std::vector<read> of_voters{};  ///< other ones: each has confirmed the term by asking
  };
  /// Reads forwarded to the leader in one request; its id is random, so that no answer to an earlier life fits
  /// (etcd#20418).
  struct read_attempt {
    std::uint64_t id = 0;
    instant deadline;
    std::vector<std::uint64_t> reads;
  };
  struct transfer {
    node_id to;
    instant deadline;
    std::uint8_t motive = 0;
  };
  /// What only a leader has.
  struct office {
    std::map<node_id, follower_progress> followers;  ///< exactly the other members of log_.conf()
    instant since;
    log_index noop;                     ///< the no-op of its own term: nothing before it is committed by counting
    std::size_t uncommitted_bytes = 0;  ///< the sum of cost() over the entries after commit_
    bool heartbeat_due = false;
    std::optional<transfer> handover;  ///< while it is there nothing is proposed
    duration awaited_lease{};  ///< predecessors' lease: this leader commits nothing until it has ended; zero = it has
    std::deque<read_round> rounds;  ///< begun and not confirmed, the oldest first
    std::optional<instant> last_read;
    instant moved_at;             ///< commit or some voter's match moved, or there was nothing to commit
    bool stall_handover = false;  ///< tried to hand over since the stall began
  };

  // ---- core.cpp ----
  void observe(instant now);
  void drop(const char* why) { stats_.add(why); }
  /// What an entry counts against max_uncommitted_bytes.
  static std::size_t cost(std::size_t payload) { return payload + 64; }
  template <class Body>
  void send(std::vector<message>& lane, node_id to, Body body) {
    lane.push_back({self_, to, hard_.current, std::move(body)});
  }
  template <class Body>
  void send_now(node_id to, Body body) {
    send(send_now_, to, std::move(body));
  }
  template <class Body>
  void send_durable(node_id to, Body body) {
    send(send_after_persist_, to, std::move(body));
  }
  void dispatch(const message&);
  void answer_stale(const message&);
  bool accept_newer_term(const message&);
  bool hard_durable() const;
  bool wants_sync(const persist_request&) const;
  void hand_out_persist(persist_request&);
  void hand_out_committed(std::vector<entry>&);
  void advance_commit(log_index);
  void set_leader(node_id);
  void set_leader(node_id id, term_number);
  void set_hard_state(hard_state);

  // ---- election.cpp: roles, votes, transfer ----
  bool promotable() const;
  bool alone() const;  ///< self is a quorum
  bool sticky() const;
  void reset_election_timer();
  duration stretched(duration) const;
  instant next_heartbeat() const;
  void become_follower(term_number, node_id leader);
  void become_leader();
  void start_prevote();
  void start_election(bool on_order);
  void ask_for_votes();
  void count();
  void on_vote_request(const message&, const vote_request&);
  void on_vote_response(const message&, const vote_response&);
  void answer_early_prevotes();
  void on_timeout_now(const message&, const timeout_now&);
  void tick_follower();
  void tick_leader();
  bool stalled() const;
  bool hand_over_stalled();
  void start_transfer(node_id to, std::uint8_t motive);
  void push_transfer();
  void abort_transfer();
  log_index unleased() const;
  void await_leases();
  bool awaits_leases();
  instant quorum_contact() const;
  instant last_contact(node_id) const;

  // ---- replication.cpp: both ends of append and snapshot ----
  log_index append_own(entry_kind, shared_bytes payload, configuration conf);
  void heard(node_id follower);
  void flush_peers();
  void send_appends(node_id, follower_progress&);
  void send_append(node_id, follower_progress&, log_index prev, std::size_t max_entries, bool quiet);
  void send_empty(node_id, follower_progress&, bool quiet);
  void maybe_send_snapshot(node_id, follower_progress&);
  void maybe_commit();
  void on_append_response(const message&, const append_response&);
  void on_reject(follower_progress&, const append_response&);
  void on_append_request(const message&, const append_request&);
  void on_snapshot_request(const message&, const snapshot_request&);
  bool follow(node_id leader);
  /// Larger terms are dropped, so that arithmetic on terms can't overflow.
  static constexpr std::uint64_t largest_term = std::uint64_t{1} << 62;
  static bool well_formed(log_index prev, term_number prev_term, const std::vector<entry>&, term_number newest);
  bool append_entries(const append_request&, std::size_t skip);
  void drop_conflict(const append_request&, log_index at);
  void acknowledge(const append_request&, node_id leader, log_index verified);
  void reject(const append_request&, node_id leader);
  append_response with_time(append_response, const append_request&) const;

  // ---- relay.cpp ----
  void extend(std::vector<entry>::const_iterator from, std::vector<entry>::const_iterator end);
  void heed(const relayed&);

  // ---- configuration.cpp ----
  result<void> may_change_configuration() const;
  void append_configuration(configuration);
  void reconcile_progress();
  void after_commit();
  void leave_office();

  // ---- read.cpp ----
  bool committed_in_own_term() const;
  void answer_read(const read&, bool ok, log_index);
  void on_leader_read(read);
  void add_leader_read(read);
  void renew_read_lease();
  void start_read_round();
  void confirm_reads();
  std::uint64_t confirmed_round(node_id asker) const;
  void fail_reads();
  void forward_reads();
  void expire_reads();
  void on_read_request(const message&, const read_request&);
  void on_read_response(const message&, const read_response&);

  const node_id self_;
  const options options_;
  rng rng_;
  instant now_;  ///< latest that any input told
  counters stats_;

  hard_state hard_, handed_hard_;  ///< now, and what the disk was told
  std::uint64_t sequence_ = 0;     ///< latest persist handed out
  std::uint64_t persisted_sequence_ = 0;
  std::uint64_t hard_sequence_ = 0;  ///< the persist that carried handed_hard_
  entry_log log_;
  std::optional<times> clocks_;  ///< as they were read last
  lease_times lease_;
  log_index commit_;        ///< <= log_.last(), never falls
  log_index handed_apply_;  ///< applied_ <= handed_apply_ <= commit_
  /// The entries up to here are known to have been committed in the current term or an earlier one.
  log_index settled_;
  log_index announced_commit_;
  bool replacing_ = false;  ///< the state, by a received one
  log_index applied_;

  role role_ = role::follower;
  node_id leader_;
  bool changed_ = false;     ///< role, leader or term since the last take
  term_number leader_term_;  ///< in which leader_ leads: hard_.current, unless that is known through relays
  instant last_leader_contact_;
  instant last_fed_;
  instant election_deadline_;
  instant heartbeat_deadline_;  ///< leader: next heartbeat; candidates: next repetition of the request
  duration pace_{};             ///< as the driver measured it
  duration way_to_leader_{};
  unsigned failed_campaigns_ = 0;  ///< in a row, without an outcome in time
  std::map<node_id, bool> votes_;
  struct early_prevote {
    instant came;
    message request;
  };
  /// Prevote requests that came while the leader still seemed to be there. They are answered when its process turns out
  /// to be gone.
  std::map<node_id, early_prevote> early_prevotes_;
  bool campaign_on_order_ = false;
  std::uint8_t motive_ = 0;  ///< of the last order
  std::optional<std::pair<term_number, log_index>>
      unleased_;  ///< term and index of a timeout_now: up to there no leader has a read lease

  std::optional<office> lead_;  ///< exactly while role_ is leader

  // reads
  std::vector<read> waiting_reads_;    ///< not in a round or attempt yet
  std::deque<read_attempt> attempts_;  ///< follower
  std::uint64_t round_ = 0;            ///< newest round begun
  std::size_t pending_reads_ = 0;      ///< in all three

  // output since the last take
  std::vector<message> send_now_, send_after_persist_;
  std::vector<read_state> reads_;
};

}  // namespace coterie::raft
