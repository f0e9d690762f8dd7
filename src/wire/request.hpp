// What a client of a node asks and is told: the public API inside the process and the command over the control socket
// speak the same requests. Plain data.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/address.hpp"
#include "base/disk.hpp"
#include "base/ids.hpp"
#include "base/result.hpp"
#include "base/secret_text.hpp"
#include "base/time.hpp"
#include "base/wide_variant.hpp"
#include "machine/types.hpp"
#include "swim/types.hpp"
#include "wire/kv_requests.hpp"
#include "wire/queue_requests.hpp"
#include "wire/reading.hpp"
#include "wire/states.hpp"

namespace coterie::wire {

// ---- requests ------------------------------------------------------------------------------------------------------
struct get_status {};
struct get_members {
  bool places = true;  ///< in the relay tree, which take long to find in a large cluster
};
/// Answer: job_successes, of the state as this node has it.
struct get_successes {};
/// Done when formed (id, view, leader) and `count` members are alive in every member's view.
struct wait_members {
  std::uint32_t count = 0;
};

/// Streams event_out; with follow = false completes at the end.
struct follow_events {
  std::uint64_t since = 0;
  bool follow = true;
  /// If not empty, the stream has no past events. It begins with one `lock.watched`, and then has only the events that
  /// may have changed this lock's holders.
  std::string lock{};
};

/// What this node knows of a member, and the evidence behind its last changes. By name, or by the beginning of its id.
/// Answer: explanation. Needs no majority.
struct explain_member {
  std::string node;
};

/// By name; an empty `from` is this node. Answer: round_trip; needs no majority.
struct get_round_trip {
  std::string from, to;
};

/// An operator tells a forming node to go on without these slots of the seed list. They replace those dropped before
/// (docs/internals/membership.md 2).
struct init_without {
  std::vector<address> seeds;
};

/// An operator tells a forming node to erase the accepted genesis record with this hash.
struct discard_record {
  cluster_id record;
};

/// Tags of this node, until its process ends. Those to remove need not be there.
/// Fails with errc::limit when all tags together are too large.
struct set_tags {
  swim::tag_map set;
  std::vector<std::string> remove;
};
struct leave_cluster {};
/// Gives up the place of a member that is gone and can't do so itself: its identity never returns.
/// By name, or by the beginning of its id.
struct remove_node {
  std::string node;
};

/// By name; done when that voter leads.
struct transfer_leadership {
  std::string node;
};

/// Whether any one machine may go now (docs/how-to/run-a-cluster.md). Answer: replaceable_info; errc::no_quorum without
/// a leader.
struct get_replaceable {};

/// The length of read leases (docs/internals/consensus.md 1.8): 50 ms to 1 s, or 0: none.
struct set_read_lease {
  std::chrono::milliseconds lease{0};
};

/// The zone whose nodes lead while one of them is fit (docs/how-to/multi-region.md); empty: none.
struct set_lead_zone {
  std::string zone;
};

/// Whether this node keeps the cluster at its feature level (docs/how-to/upgrade.md).
struct hold_level {
  bool hold = false;
};

/// What the services of the whole cluster do, at a glance. Needs no majority. Answer: services_info.
struct get_services {};

/// What the nodes have in common, and what not. Needs no majority. Answer: plugins_info.
struct get_plugins {};

/// This node takes work from now on; done when it can get locks and runs.
struct activate_node {};

/// This node takes no work any more; done when nothing of its work is left. Runs under way have `drain` to end.
struct passivate_node {
  milliseconds drain{0};
  bool until_restart = false;  ///< else until somebody activates it, also after restarts
};

/// The whole replicated state, frozen by the first page (view 0) and read a page at a time, from the key after the last
/// one; forgotten after the last page, or when no page was asked for during 30 s.
/// Answer: snapshot_page.
struct read_snapshot {
  std::uint64_t view = 0;
  bytes from;
  bool stale = false;  ///< the first page freezes this node's own state, without asking the leader
};
struct stop_node {};  ///< graceful stop inside the engine: say stopping, close the session, hand over leadership

/// wait: nullopt = for ever, 0 = try. Answer: lock_granted.
struct acquire_lock {
  std::string name, label;
  std::optional<milliseconds> wait;
  bool keeps = false;  ///< the client can keep the grant when its owner is done, and give it to its next owner itself
  bool shared = false;
  std::uint32_t permits = 0;  ///< the permits of a semaphore, which is shared; 0 = a lock
  milliseconds delay{0};      ///< as of machine::lock_acquire
};

struct release_lock {
  std::string name;
  std::uint64_t fence = 0;  ///< that the last owner under the grant had
};

/// Ends a hold, whoever has it.
struct break_lock {
  std::string name;
  std::uint64_t fence = 0;
};

/// Who uses a grant now, where it is kept.
struct lock_use {
  std::string name;
  std::uint64_t fence = 0;    ///< that the present owner has, or the last one had
  bool used = false;          ///< false: idle, kept for the next owner
  wall_time since;            ///< when the owner got it, or the last one gave it back
  std::string label;          ///< what the owner calls itself
  std::uint32_t waiters = 0;  ///< callers of that node that wait for it; a client that keeps a grant knows of none
};

/// The answer of a client that keeps a grant to lock_asked.
struct tell_lock {
  lock_use use;
};

/// Empty = all; linearizable unless stale.
struct list_locks {
  std::string name;
  std::optional<staleness> stale{};  ///< then nobody is asked who uses a grant: all count as used
  page part{};
};

/// Empty id = generated. Answer: job_added.
struct add_job {
  machine::schedule_job job;
  bool local = false;  ///< a job of this node alone: it ends with the process, or with its runner
};

/// This and the next ones concern this node's own job of that id, if there is one.
struct remove_job {
  std::string id;
};

/// Answer: job_ordered.
struct order_job {
  std::string id;
  machine::job_order what{};
};

/// What a run printed, by its number in the history. Answer: job_output_text; linearizable unless stale.
struct job_output {
  std::string id;
  std::uint64_t number = 0;
  std::optional<staleness> stale{};
};

/// Empty = all; linearizable unless stale.
struct list_jobs {
  std::string id, runner;
  std::optional<staleness> stale{};
  page part{};
};

/// Linearizable unless stale.
struct job_history {
  std::string id;
  std::uint32_t max = 10;
  std::optional<staleness> stale{};
};

/// This node can run it; streams run_job until cancelled.
struct add_runner {
  std::string runner;
  bool apart = false;  ///< its runs take none of the node's places
};

/// So many runs begin on this node at once: 1 to 1'000.
struct set_places {
  std::uint32_t places = machine::usual_places;
};

struct finish_job {
  machine::finish_run run;
};

/// Answer: appended.
struct append_journal {
  std::string journal, key;
  std::vector<machine::journal_item> items;
  std::optional<machine::lock_guard> guard{};
};

/// These two always read the node's own state. Here and below `consumer` names whose cursor counts; empty = the node's.
struct peek_journal {
  std::string journal;
  std::uint32_t max = 100;
  staleness stale{};
  std::string consumer{};
};

struct count_journal {
  std::string journal;
  staleness stale{};
  std::string consumer{};
};

struct reset_journal {
  std::string journal;
  std::string consumer{};
};

/// As a position: behind the last entry that this node knows.
inline constexpr std::uint64_t from_now = ~0ull;

/// Entries after an id, whatever any cursor says; 0 = from the oldest. Answer: entries. Reads the node's own state.
struct read_journal {
  std::string journal;
  std::uint64_t after = 0;
  std::uint32_t max = 100;
  bool wait = false;  ///< answered when there is one, or a gap
  /// If not 0, a larger response is not built: the call fails with limit_kind::response_too_large.
  std::uint32_t max_bytes = 0;
};

/// Those of this node that have a cursor in it. Answer: consumer_list.
struct list_consumers {
  std::string journal;
};

/// Its cursor is forgotten.
struct remove_consumer {
  std::string journal, consumer;
};

/// Waits its turn; answer: batch; must be followed by end_process or cancel.
struct begin_process {
  std::string journal;
  std::uint32_t max = 100;
  std::string consumer{};
};

/// cursor 0 = nothing moves.
struct end_process {
  std::string journal;
  std::uint64_t token = 0;
  std::uint64_t cursor = 0;
  std::string consumer{};
};
struct wait_visible {};  ///< read-index round, then applied here
/// Streams journal_ready whenever the cursor is behind the head.
struct watch_journal {
  std::string journal;
  std::string consumer{};
};

struct keep_journal {
  std::string journal;
  milliseconds keep{0};
};

/// How many characters its messages may have.
struct limit_messages {
  std::string journal;
  std::uint32_t points = 0;
};

/// This node has a cache of that name; streams invalidation_out, and cache_verified.
struct register_cache {
  std::string cache;
  bool remove = false;
  std::chrono::milliseconds max_staleness{0};  ///< 0 = the caller is not told whether it is up to date
  std::uint64_t settings = 0;                  ///< a digest, to be compared with other nodes'; 0 = none
  bool unbounded = false;                      ///< neither expiry nor limit
  bool local = false;                          ///< no other node is told: answered once
};

/// A cache whose values travel tells what a key has now. The copy with the later time stays, then that of the larger
/// node id.
struct cache_copy {
  std::uint64_t time = 0;              ///< hybrid (local::copy_clock)
  std::uint32_t schema = 0;            ///< version of how the value is written
  std::optional<std::string> value{};  ///< nullopt = none
};

struct invalidate_cache {
  std::string cache;
  std::optional<std::string> key;  ///< nullopt = the whole cache
  bool wait = false;               ///< until every live node has applied it
  std::uint64_t except = 0;        ///< the register_cache call that need not be told
  std::optional<cache_copy> copy{};
  std::optional<machine::lock_guard> guard{};
  std::string mark{};  ///< without a key: only entries with this mark. Earlier versions forget the whole cache
};
struct list_caches {};

enum class key_change : std::uint8_t { install, use, remove };

/// What a node does to its key file, and then goes by.
struct key_step {
  key_change what{};
  secret_text keys;  ///< to install: lines of a key file
  std::string name;  ///< which key to use or remove
};

/// All members that are there do that. Answer: keys_changed.
struct change_keys {
  key_step step;
  bool force = false;  ///< to use a key: also when a member lacks it
};
struct publish {
  std::string channel, body;
};

/// Streams message_out.
struct listen {
  std::string channel;
  bool own = false;  ///< also to what this node publishes
};

/// A question to the functions that hosts have for the channel: on one node, named as people do, or on all that are
/// alive, this one included. Streams a node_answer of each, then done.
struct ask_nodes {
  std::string node;  ///< empty = all
  std::string channel, body;
};

/// The caller answers what is asked on the channel; streams question_out.
struct take_questions {
  std::string channel;
};

/// Ends a question_out.
struct answer_question {
  std::uint64_t question = 0;
  bool failed = false;
  std::string body;  ///< or why there is none
};

struct add_token {
  machine::token_record token;
};

struct remove_token {
  std::string id;
};

/// Answer: token_list; linearizable.
struct list_tokens {};
/// Streams token_list, as this node has it: at once, and after each change.
struct follow_tokens {};

struct request
    : wide_variant<get_status, get_members, wait_members, follow_events, explain_member, get_round_trip, init_without,
                   discard_record, set_tags, leave_cluster, remove_node, transfer_leadership, set_read_lease,
                   read_snapshot, stop_node, acquire_lock, release_lock, tell_lock, list_locks, add_job, remove_job,
                   list_jobs, job_history, add_runner, finish_job, append_journal, peek_journal, count_journal,
                   reset_journal, begin_process, end_process, wait_visible, watch_journal, keep_journal, register_cache,
                   invalidate_cache, list_caches, publish, listen, hold_level, activate_node, passivate_node,
                   get_services, get_plugins, order_job, job_output, change_keys, break_lock, set_kv, get_kv, watch_kv,
                   limit_messages, read_journal, list_consumers, remove_consumer, ask_nodes, take_questions,
                   answer_question, get_replaceable, set_places, set_queue, drop_queue, add_entries, work_queue,
                   end_work, end_entry, tell_progress, list_queues, list_aside, order_entry, step_kv, page_kv,
                   close_pages, get_successes, add_token, remove_token, list_tokens, follow_tokens, set_lead_zone,
                   add_credit> {
  using compiled_once::compiled_once;
};

// ---- answers -------------------------------------------------------------------------------------------------------
struct done {};
/// Where a node stands in the configuration and in the relay tree (docs/internals/consensus.md 1.2, 1.3).
struct place_info {
  member_role role = member_role::none;
  std::string parent;                     ///< who feeds it; empty = the leader, or nobody
  std::uint32_t depth = 0, children = 0;  ///< relays from the voters; nodes that it feeds
};

struct level_info {
  std::uint32_t now = 0, supported = 0;  ///< the cluster's level, 0 = not formed yet; this version's highest level
  std::vector<std::string> waits_for;    ///< members for whom the next one waits, by name
};

/// As a node read them when it answered. In another time namespace they are ahead or behind.
struct clocks_info {
  std::int64_t raw_ns = 0, boot_ns = 0;
};

/// One of the same name that is not this node's.
struct other_cluster {
  cluster_id id;
  std::string node;  ///< who showed it
  address at;
  wall_time since;
  friend bool operator==(const other_cluster&, const other_cluster&) = default;
};

struct status_info {
  std::string cluster, node, leader, version;
  node_phase state = node_phase::unknown;
  cluster_id id;
  node_id self;
  boot_epoch boot;
  bool ready = false, quorum = false;
  std::uint64_t view = 0, term = 0, commit = 0, applied = 0;
  std::uint32_t quorum_alive = 0, quorum_size = 0;  ///< voters in contact, voters in all
  std::uint32_t read_lease_ms = 0;                  ///< 0 = none
  place_info place;
  std::vector<std::string> warnings;
  std::map<std::string, std::uint64_t> counters;
  level_info level;
  std::optional<std::uint32_t> may_fail{};  ///< voters that may go now; nullopt = without a leader nobody knows
  clocks_info clocks;                  ///< those that deadlines of locks are for; 0 = an earlier version does not tell
  std::vector<std::string> passive{};  ///< members that are there and take no work, by name
  std::vector<other_cluster> other_clusters{};
  std::string leader_reason{};  ///< why who leads leads, for people; empty = the leader does not say
  std::string lead_zone{};      ///< as of set_lead_zone
};

struct replaceable_info {
  bool is = false;
  std::uint32_t may_fail = 0;
  std::string why;  ///< it is not: for people
};

struct member_info {
  std::string name, version;
  member_standing state = member_standing::unknown;
  member_role role = member_role::none;
  node_id id;
  address at;
  wall_time since;
  std::optional<double> rtt_ms;
  swim::tag_map tags;
  std::uint64_t log = 0;  ///< applied or matched index where known, else 0
  bool leader = false, self = false;
  std::string parent;       ///< who feeds this observer; for others than self: who should, by what self sees
  std::uint32_t depth = 0;  ///< relays between an observer and the voters, in the same way
  std::string keys;         ///< short names with blanks between, the one that it encrypts with first; empty = none
  member_activity activity = member_activity::unknown;
};

struct member_list {
  std::vector<member_info> members;
};

struct transition {
  wall_time when;
  std::string what, evidence;  ///< joined, suspect, alive, unreachable, stopping, left, updated; and by the log: added,
                               ///< moved, failed, back, left, removed
};

struct explanation {
  member_info who;
  std::uint64_t epoch = 0, counter = 0;  ///< its incarnation
  std::uint32_t local_health = 0;        ///< how the node that was asked is (Lifeguard): 0 is good
  std::vector<transition> transitions;   ///< the last ones that this node saw, oldest first
};

struct round_trip {
  std::string from, to;
  std::optional<double> estimated_ms;  ///< by their coordinates
  std::optional<double> measured_ms;   ///< by this node's probes, when it is one of the two
  double error = 0;                    ///< the estimate's relative error: the worse of the two
};

/// Something that happened, as this node learnt of it. docs/how-to/scripting.md has the kinds and their fields.
struct event_out {
  std::uint64_t index = 0;
  wall_time time;
  std::string kind;
  std::map<std::string, std::string> fields;
};

/// deadline_*: end of local validity on this machine's CLOCK_MONOTONIC_RAW and CLOCK_BOOTTIME; renewed ones are
/// streamed as lock_renewed.
struct lock_granted {
  std::uint64_t fence = 0;
  session_epoch epoch;
  std::int64_t deadline_raw_ns = 0, deadline_boot_ns = 0;
  bool keep = false;  ///< the client may keep it until lock_wanted, or the end of validity, and count up the fence
};

struct lock_renewed {
  std::int64_t deadline_raw_ns = 0, deadline_boot_ns = 0;
};

/// To a client that keeps a grant: say by tell_lock who uses it.
struct lock_asked {};
/// To a client that keeps a grant: release it, at once or when its owner is done.
struct lock_wanted {};
struct lock_owner {
  std::string node;
  std::uint64_t fence = 0;
  wall_time acquired;
  std::string label;
};

struct lock_info {
  std::string name, owner;
  std::uint64_t fence = 0;
  wall_time acquired;
  std::uint32_t waiters = 0;  ///< callers of the owner's node, and other nodes, each with however many callers
  std::string label;
  bool idle = false;  ///< granted to `owner`, where nobody uses it: the next who asks gets it
  bool shared = false;
  std::uint32_t permits = 0;         ///< a semaphore's permits; 0 = a lock
  std::uint32_t owners = 1;          ///< how many share it
  std::vector<lock_owner> others{};  ///< the first of them behind `owner`
  bool delayed = false;              ///< the owner is gone, and its delay not over
};

struct lock_list {
  std::vector<lock_info> locks;
  std::optional<wire::as_of> as_of{};  ///< only a stale read has it; here and below
  bool more = false;                   ///< a part, and there are names behind its last one
};

struct job_added {
  std::string id;
  std::uint64_t version = 0;
  bool changed = false;
  std::optional<wall_time> next, then;
};

/// Runs that the order concerns; of pause and resume 1 when something changed.
struct job_ordered {
  std::uint64_t count = 0;
};

/// Empty: it printed nothing, or that is not kept any more.
struct job_output_text {
  std::string text;
};

struct job_info {
  machine::job_record job;
  std::string owner;
  bool runnable = false;
  bool local = false;    ///< a job of the answering node alone
  bool waiting = false;  ///< it is due, and no node has a place for it yet
};

struct job_list {
  std::vector<job_info> jobs;
  std::optional<wire::as_of> as_of{};
  bool more = false;
};

struct run_out {
  machine::job_run_record run;
  std::string node;
};

/// Newest first.
struct run_list {
  std::vector<run_out> runs;
  std::optional<wire::as_of> as_of{};
};

/// Start it now.
struct run_job {
  machine::job_run_record run;
  machine::job_params params;
  std::int64_t deadline_raw_ns = 0;
  bool local = false;  ///< the job is this node's own: no lease ends it
};

/// Its lease is over or the node passivates: request stop.
struct stop_job {
  std::string job;
  std::uint64_t fence = 0;
};

struct appended {
  std::vector<std::uint64_t> ids;
};

struct entries {
  std::vector<machine::journal_entry> list;
  std::uint64_t token = 0;
  std::optional<wire::as_of> as_of{};
  // Only read_journal is told these.
  std::uint64_t next = 0;    ///< where to go on: read_journal::after
  std::uint64_t behind = 0;  ///< entries after that
  bool gap = false;          ///< entries before these were removed, or the cluster was restored from an older state
};

struct journal_counts {
  std::uint64_t count = 0, retained = 0, cursor = 0;
  std::optional<wire::as_of> as_of{};
};
struct journal_ready {};

struct consumer_info {
  std::string name;
  std::uint64_t cursor = 0, count = 0;  ///< as of journal_counts
};

struct consumer_list {
  std::vector<consumer_info> consumers;
};

struct invalidation_out {
  std::string cache;
  std::optional<std::string> key;
  std::string origin;
  bool remote = true;
  node_id node{};  ///< the same as origin
  std::optional<cache_copy> copy{};
  std::string mark{};  ///< as of invalidate_cache
};

/// Whether what a cache has may be old, and nobody here would know.
struct cache_verified {
  bool is = true;
};

struct cache_info {
  std::string name;
  std::uint64_t invalidations_in = 0, invalidations_out = 0, gaps_repaired = 0;
  bool unverified = false;
};

struct cache_list {
  std::vector<cache_info> caches;
};

/// How far a node has processed a journal, and how many entries follow.
struct node_cursor {
  std::string node;
  std::uint64_t id = 0, behind = 0;
};

struct journal_info {
  std::string name;
  std::uint64_t retained = 0, last = 0;
  std::vector<node_cursor> cursors;
};

struct node_cache {
  std::string node;
  cache_info cache;
};

/// The numbers say how many there are; the lists are parts of them, and show no parameters and no messages.
struct services_info {
  wall_time now;
  std::uint64_t jobs = 0, locks = 0, journals = 0, caches = 0;
  std::vector<job_info> next_jobs;   ///< those that run, then those that are due soonest
  std::vector<run_out> last_runs;    ///< that this node saw end, the newest first
  std::vector<lock_info> top_locks;  ///< those with most waiters first
  std::vector<journal_info> first_journals;
  std::vector<node_cache> first_caches;        ///< in the order of their names
  std::map<std::string, std::uint64_t> heard;  ///< ms since a node said what its cursors and caches are
  std::vector<event_out> events;               ///< the last ones, oldest first
  std::vector<queue_info> queues{};            ///< all of them, without what runs here
};

struct job_success {
  std::string id;
  wall_time last;       ///< zero = it had none
  milliseconds age{0};  ///< of that, or else of the job
};

/// Of jobs that run more than once; the first 10 000.
struct job_successes {
  std::vector<job_success> jobs;
};

/// Versions by name.
using plugin_map = std::map<std::string, std::string>;

struct plugin_set {
  plugin_map plugins;
  std::vector<std::string> nodes;  ///< that have exactly these
  bool known = true;               ///< false: they have other ones than this node, and have not said which yet
};

struct plugins_info {
  std::string shared_home;          ///< where this node has it; empty = none
  std::vector<plugin_set> sets;     ///< this node's first
  std::vector<std::string> silent;  ///< nodes that say nothing of theirs: older versions, and while nobody has any
};

struct message_out {
  std::string channel, body, sender;
  std::uint64_t boot = 0, seq = 0;
};

/// What came of a question to one node.
enum class answer_kind : std::uint8_t {
  answered,
  failed,    ///< the function did
  nobody,    ///< there is no function for the channel
  late,      ///< not in time
  gone,      ///< the node is
  outdated,  ///< it knows no questions
  busy,      ///< it has too many already
};

struct node_answer {
  std::string node;
  answer_kind what{};
  std::string body;   ///< or why there is none
  bool sent = false;  ///< the question was: without an answer the function may have been called all the same
};

struct question_out {
  std::uint64_t question = 0;
  std::string channel, body, sender;
  milliseconds patience{0};  ///< so long the asking node waits
};

enum class key_outcome : std::uint8_t { done, already, refused };

struct node_keys {
  std::string node;
  key_outcome outcome{};
  std::string why;  ///< refused: what to do
};

/// What each member did, by name.
struct keys_changed {
  std::vector<node_keys> nodes;
};

/// The same in all pages of a snapshot but view, items and more.
struct snapshot_page {
  std::uint64_t view = 0;
  std::string cluster;
  cluster_id id;
  log_index index;   ///< the last entry whose effect is in it
  term_number term;  ///< that entry's
  wall_time taken;
  std::vector<disk::item> items;
  bool more = false;
};

struct token_list {
  std::vector<machine::token_record> tokens;
};

/// A failure is the answer of any request.
struct response
    : wide_variant<failure, done, status_info, member_list, explanation, round_trip, event_out, lock_granted,
                   lock_renewed, lock_asked, lock_wanted, lock_list, job_added, job_list, run_list, run_job, stop_job,
                   appended, entries, journal_counts, journal_ready, invalidation_out, cache_verified, cache_list,
                   message_out, snapshot_page, services_info, plugins_info, job_ordered, job_output_text, keys_changed,
                   kv_set, kv_list, kv_out, consumer_list, node_answer, question_out, replaceable_info, working,
                   entry_given, stop_entry, queue_list, entry_list, queue_changed, kv_stepped, job_successes,
                   token_list> {
  using compiled_once::compiled_once;
};

}  // namespace coterie::wire
