// The replicated services as plain data: commands, answers, records. Knows nothing of Raft, of gossip, or of how bytes
// look.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/address.hpp"
#include "base/bytes.hpp"
#include "base/ids.hpp"
#include "base/level.hpp"
#include "base/notary.hpp"
#include "base/result.hpp"
#include "base/time.hpp"
#include "base/wide_variant.hpp"
#include "calendar/schedule.hpp"
#include "machine/client_types.hpp"
#include "machine/command_traits.hpp"
#include "machine/kv_types.hpp"
#include "machine/queue_types.hpp"
#include "machine/token_types.hpp"

namespace coterie::machine {

/// Fence of a grant or of a job claim: log index of the granting entry * 2^20 + sequence (docs/internals/consensus.md
/// 2).
constexpr std::uint64_t fence_of(log_index granted, std::uint64_t seq = 0) {
  return granted.value << fence_sequence_bits | seq;
}
/// A grant's number is the index of its entry; what its owner sees is a fence.
constexpr std::uint64_t fence_of(grant_id g) { return fence_of(log_index(g.value)); }
constexpr grant_id grant_of(std::uint64_t fence) { return grant_id(fence >> fence_sequence_bits); }

// ---- commands ------------------------------------------------------------------------------------------------------

/// Runs that a node begins at once, unless it says otherwise.
inline constexpr std::uint32_t usual_places = 16;

// Registry. view_id counts the entries that changed it.
/// Joins, or changes what is known of a member.
struct add_member {
  node_id id;
  std::string name;
  address at;
  feature_level level = first_level;  ///< the highest that it supports
  public_key key{};                   ///< that it signs with; not set = not known yet
  log_index grants{};  ///< from level 4 on: of a cluster that it comes from; later grants here have larger numbers
  command_traits traits() const { return {.level = level_if(bool(grants), level_with::carried_fences)}; }
};

/// Left (by_itself) or removed by an operator; the id never returns.
struct remove_member {
  node_id id;
  bool by_itself = false;
  /// From level 4 on: by the leader, since the member was silent for long. Should it return, it takes another id by
  /// itself.
  bool forgotten = false;
  command_traits traits() const { return {.level = level_if(forgotten, level_with::forgotten_members)}; }
};

/// What gossip found, agreed by all: one change of the view, however many it names (docs/internals/membership.md 1).
struct change_view {
  std::vector<node_id> failed;  ///< unreachable; who stopped in order has not failed
  std::vector<node_id> back;    ///< answer again
  static constexpr command_traits traits() { return {.level = first_level}; }
};

/// Leaders may answer reads alone for so long (docs/internals/consensus.md 1.8); zero = never. The Raft configuration
/// follows.
struct set_read_lease {
  milliseconds lease{0};
  static constexpr command_traits traits() { return {.level = first_level}; }
};

/// Leaders come from this zone while a voter there is fit (docs/how-to/multi-region.md); empty = from any. From level 4
/// on.
struct set_lead_zone {
  std::string zone;
  static constexpr command_traits traits() { return {.level = level_with::lead_by_distance}; }
};

/// All members support it: from here on the state goes by the rules of that level (docs/how-to/upgrade.md). Its entry
/// is one that older versions can't read, so none of them goes past it.
struct raise_level {
  feature_level level = first_level;
  milliseconds leap{0};  ///< as in set_time: of the time before that was known, which nothing told
  static constexpr command_traits traits() { return {.level = first_level}; }
};

/// By the leader: the last stamp is not what the voters' clocks say, and the time of the log goes on from here
/// (docs/internals/consensus.md 1.11).
struct set_time {
  wall_time now;
  milliseconds leap{0};  ///< by how much the time was set, of what is no passing of time; negative: back
  static constexpr command_traits traits() { return {.level = level_with::time_corrections}; }
};

/// By the leader, after the time was set back: jobs that have a time between the new time and their next one.
struct job_time {
  std::string id;
  std::uint64_t version = 0;
  wall_time before, next;  ///< void unless the job's next time is still `before`
};

struct correct_jobs {
  std::vector<job_time> jobs;
  std::string next_id;  ///< jobs before it are all right now; empty = all are
  static constexpr command_traits traits() { return {.level = level_with::time_corrections}; }
};

// Sessions (docs/internals/consensus.md 1.9).
struct open_session {
  node_id node;
  boot_epoch boot;
  std::uint64_t nonce = 0;
  milliseconds ttl{5'000};
  bool active = true;
  static constexpr command_traits traits() { return {.level = first_level}; }
};

/// Void unless proposer is the entry's term.
struct expire_session {
  session_epoch epoch;
  term_number proposer;
  static constexpr command_traits traits() { return {.level = first_level}; }
};

/// clean: locks are free at once, and runs are `lost` (before level 2 `aborted`).
struct close_session {
  session_epoch epoch;
  /// From level 2 on: its runs that had begun, by fence, as its node says. The others never begin, and are handed back.
  std::optional<std::vector<std::uint64_t>> begun{};
  command_traits traits() const { return {.level = level_if(bool(begun), level_with::owed_runs)}; }
};

/// The header's session takes work from now on, or none.
struct set_activity {
  bool active = true;
  bool stopping = false;
  static constexpr command_traits traits() { return {.level = first_level}; }
};

/// The header's session can run jobs with that runner.
struct register_runner {
  std::string runner;
  static constexpr command_traits traits() { return {.level = first_level}; }
};

/// It can't any more.
struct unregister_runner {
  std::string runner;
  static constexpr command_traits traits() { return {.level = first_level}; }
};

/// How many runs the header's session takes at once. From level 4 on.
struct set_places {
  std::uint32_t places = usual_places;
  std::vector<std::string> apart;  ///< runners whose runs take none of these places, sorted
  static constexpr command_traits traits() { return {.level = level_with::job_places}; }
};

// Locks. The owner is (header session, header seq).
/// Answer: value = fence when granted, 0 = queued; held when try_only.
struct lock_acquire {
  std::string name;
  bool try_only = false;
  std::string label;
  // From level 3 on.
  bool shared = false;        ///< beside others who share it
  std::uint32_t permits = 0;  ///< so many may share a semaphore, and nobody has it alone; 0 = a lock
  milliseconds delay{0};      ///< nobody gets it for so long after the owner's session has expired
  /// For a client: the node that has the grant was asked whether it uses it. From level 5 on.
  bool holder_asked = false;
  /// Returns true if a grant that a node caches without using it would wrongly refuse this request.
  bool needs_unused_grant() const { return !holder_asked && (try_only || permits != 0); }
  command_traits traits() const {
    return {.level = level_if(shared || permits != 0 || delay != milliseconds(0), level_with::shared_locks)};
  }
};

/// GiveBack: ignored unless it is the current grant.
struct lock_release {
  std::string name;
  grant_id grant;
  static constexpr command_traits traits() { return {.level = first_level}; }
};

/// Ends a waiter, or releases what it was granted.
struct lock_cancel {
  std::string name;
  request_seq request;
  static constexpr command_traits traits() { return {.level = first_level}; }
};

/// Ends a hold, whoever has it: by the leader when its delay is over, or by an operator at once. From level 3 on.
struct lock_end {
  std::string name;
  std::uint64_t fence = 0;  ///< that any owner had by the grant
  bool by_hand = false;
  static constexpr command_traits traits() { return {.level = level_with::shared_locks}; }
};

// Jobs. Times are computed by the leader and stand in the entry: apply reads no clock and no zone rules.
enum class misfire_policy : std::uint8_t { fire_once, skip, fire_all };
enum class overlap_policy : std::uint8_t { skip, allow, queue_one, cancel_running };
enum class outcome : std::uint8_t { success, failed, aborted, unavailable, skipped, lost };
const char* to_string(outcome);
using job_param = std::variant<std::int64_t, double, bool, std::string>;
using job_params = std::map<std::string, std::variant<job_param, std::vector<job_param>>>;
struct job_config {
  std::string runner;
  calendar::schedule when;
  job_params params;
  misfire_policy on_misfire = misfire_policy::fire_once;
  milliseconds catch_up{3'600'000};
  overlap_policy on_overlap = overlap_policy::skip;
  bool rerun_if_lost = false;
  milliseconds jitter{0};            ///< the most that delay_of() may be
  std::uint32_t retries = 0;         ///< how often a run that failed starts again
  milliseconds retry_pause{30'000};  ///< before the first of them; before each further one twice as long
  // From level 4 on.
  std::map<std::string, std::string> tags{};  ///< only nodes with all of these run it
  milliseconds keep{7 * 24 * 3'600'000};      ///< a job that never runs again goes so long after its last run
  std::string after{};       ///< it runs after each success of that job; then `when` may be left as it is
  std::string on_failure{};  ///< the runner that is told of a failure that is not tried again
  friend bool operator==(const job_config&, const job_config&) = default;
};

/// False: it only runs after another job.
bool has_times(const job_config&);
/// Returns the feature level that these options need.
feature_level level_of(const job_config&);

struct unschedule_job {
  std::string id;
  static constexpr command_traits traits() { return {.level = first_level}; }
};

/// By the leader: jobs that never run again and were kept long enough go, some at a time. From level 4 on.
struct forget_jobs {
  static constexpr command_traits traits() { return {.level = level_with::forgotten_jobs}; }
};

/// By the leader; zero = nobody. From level 4 on nobody owns a job, and this is void.
struct assign_job {
  std::string id;
  std::uint64_t version = 0;
  session_epoch owner;
  static constexpr command_traits traits() { return {.level = first_level}; }
};

/// One fire: runs on the owner's session, or, when `what` is set, is only recorded. Void unless `scheduled` is the
/// job's next time (attempt 1) or a later one (attempt 1; what lies between was missed), or the lost run's (attempt >
/// 1); `version` is current and `owner` is the job's owner (for runs; from level 4 on any session that may run it).
/// What a replaced job still owes, and has no owner, waits for one: it is claimed later (from level 2 on).
struct fire_job {
  std::string id;
  std::uint64_t version = 0;
  wall_time scheduled;
  std::uint32_t attempt = 1, coalesced = 0;
  session_epoch owner;
  std::optional<outcome> what;     ///< unavailable, skipped
  std::optional<wall_time> next;   ///< the job's next time after this fire
  std::chrono::minutes offset{0};  ///< calendar::offset_at() of `next`
  bool by_hand = false;            ///< job_run_record::by_hand
  bool paused = false;             ///< void unless the job is paused
  bool follows = false;            ///< job_run_record::follows, unless the run is owed
  static constexpr command_traits traits() { return {.level = first_level}; }
};

/// What people ask of a job, whatever its schedule says.
enum class job_order : std::uint8_t { pause, resume, run, cancel };
/// From level 2 on. Answer: value = how many runs it concerns, or 1 when pausing or resuming changed something.
struct order_job {
  std::string id;
  job_order what{};
  std::vector<fire_job> paused{};     ///< resume records the times that came meanwhile; by machine::prepare
  std::optional<wall_time> before{};  ///< the job's next time then; another one makes them void
  static constexpr command_traits traits() { return {.level = level_with::job_orders}; }
};

/// A next time that a leader worked out anew, by its rules of the job's zone. Void unless the job's next time is still
/// `before`.
struct retimed_job {
  std::string id;
  std::uint64_t version = 0;
  std::optional<wall_time> before, next;
  std::chrono::minutes offset{0};  ///< calendar::offset_at() of `next`
  std::uint32_t rules = 0;         ///< their digest
};

/// By the leader: the jobs' next times were worked out by other rules than its own (docs/services/jobs.md, "Time
/// zones").
struct retime_jobs {
  std::vector<retimed_job> jobs;
  static constexpr command_traits traits() { return {.level = level_with::job_zones}; }
};

/// Replacing a job first fires what its old version still owes up to the stamp, in the same entry: all but the
/// first three are filled in by machine::prepare. Answer: value = version, value2 = 1 when created or changed;
/// `unavailable` when the job moved meanwhile: repeat.
struct schedule_job {
  std::string id;
  job_config config;
  bool replace = false;
  std::optional<wall_time> next;   ///< first time of the new schedule after the stamp; nullopt = never
  std::vector<fire_job> due;       ///< fires of the version that is replaced
  std::chrono::minutes offset{0};  ///< calendar::offset_at() of `next`
  std::uint32_t rules = 0;         ///< digest of the zone's rules; 0 in another zone than UTC: the leader has none
  /// Corrects the version that is replaced, before its fires. They are void when an entry between gave it other rules.
  std::optional<retimed_job> retimed{};
  command_traits traits() const { return {.level = level_of(config), .grows_data = true}; }
};

/// From level 2 on `unavailable` hands the run back: its node will not begin it.
struct finish_run {
  std::string id;
  std::uint64_t fence = 0;
  outcome what = outcome::success;
  std::string message;
  wall_time started;
  milliseconds took{0};
  std::string output{};  ///< what it printed, or the end of that; from level 2 on
  bool cut_off = false;  ///< its node asked it to stop, and no person did; from level 4 on
  command_traits traits() const {
    return {.level = std::max({level_if(cut_off, level_with::cut_off_runs),
                               level_if(!output.empty(), level_with::job_orders),
                               level_if(what == outcome::unavailable, level_with::owed_runs)})};
  }
};

// Journals.
struct journal_item {
  std::string type, message;
};

/// Answer: value = first id, value2 = last id.
struct journal_append {
  std::string journal;
  std::string key;
  std::vector<journal_item> items;
  std::optional<lock_guard> guard{};  ///< from level 3 on
  /// If this is not 0, an earlier copy of the write may have been applied after this index. Unless its key is known,
  /// the write is then applied only if no key that was stored after the index has been forgotten (see refuse_resend()).
  log_index resent_after{};
  command_traits traits() const {
    return {.level = std::max(level_if(bool(guard), level_with::lock_guards),
                              level_if(bool(resent_after), level_with::safe_resends)),
            .grows_data = true};
  }
};

/// By the leader: removes ids <= upto.
struct journal_trim {
  std::string journal;
  std::uint64_t upto = 0;
  static constexpr command_traits traits() { return {.level = first_level}; }
};

struct journal_retention {
  std::string journal;
  milliseconds keep{0};
  static constexpr command_traits traits() { return {.level = first_level}; }
};

/// How many characters a message may have. From level 3 on.
struct journal_message_limit {
  std::string journal;
  std::uint32_t points = 0;
  static constexpr command_traits traits() { return {.level = level_with::long_entries}; }
};

using core_commands =
    type_list<add_member, remove_member, change_view, set_read_lease, open_session, expire_session, close_session,
              set_activity, register_runner, unregister_runner, lock_acquire, lock_release, lock_cancel, schedule_job,
              unschedule_job, assign_job, fire_job, finish_run, journal_append, journal_trim, journal_retention,
              raise_level, set_time, correct_jobs, retime_jobs, order_job, lock_end, journal_message_limit, set_places,
              forget_jobs, set_lead_zone>;

struct command_body : joined_variant<core_commands, kv_commands, queue_commands, token_commands, client_commands> {
  using compiled_once::compiled_once;
  /// If this is set, the command acts for that session instead of the session of the node that submits it.
  client_header client{};
};

command_traits traits_of(const command_body&);
inline feature_level level_of(const command_body& b) { return traits_of(b).level; }

/// What the log is made of; see shared_size for those that share an entry. With a session it is executed at most once
/// per (session, seq); `ack` is the largest seq below which (inclusive) the client has all its answers. Without one
/// (zero) it comes from a leader's duty or opens a session; such commands are idempotent.
struct command {
  session_epoch session;
  request_seq seq, ack;
  wall_time stamp;  ///< the time of the log at proposal (docs/internals/consensus.md 1.11)
  command_body body;
};

/// What a command came to. code zero = done.
struct answer {
  errc code{};
  std::uint64_t value = 0, value2 = 0;
  std::string text;                  ///< it failed: what happened, and what to do
  std::vector<std::uint64_t> ids{};  ///< See queue_add, queue_change and step_kv.
  bool ok() const { return code == errc{}; }
  friend bool operator==(const answer&, const answer&) = default;
};

// ---- records: what is stored, by key. Lower-case keys are held in memory as well, upper-case ones are on disk alone.

/// Ids that follow one another.
struct id_range {
  std::uint64_t first = 0, last = 0;
};

/// What remains of all removed journals and queues. Each new one inherits it, because it may have the same name.
struct removed_names {
  std::uint64_t last_journal_id = 0;
  log_index forgotten_key{};
  friend bool operator==(const removed_names&, const removed_names&) = default;
};

struct global_record {
  std::uint64_t view = 0;
  std::uint64_t last_journal_id = 0;
  wall_time last_stamp;
  milliseconds read_lease{0};
  feature_level level = first_level;
  milliseconds leapt{0};     ///< how much of last_stamp no time passed for: sum of all set_time::leap
  std::string correct_from;  ///< jobs from this id on may have next times of before the time was set back; empty = none
  std::uint64_t revision = 0;  ///< the number of the last change of a value by key
  /// Ids of journals that this cluster never gives: the one that it was restored from may have, after the snapshot. In
  /// order; from level 4 on.
  std::vector<id_range> other_ids{};
  std::uint64_t grants_ahead = 0;   ///< so much larger is a grant's number than the index of its entry; from level 4 on
  std::uint64_t last_entry_id = 0;  ///< of all queues
  std::string lead_zone{};
  /// The index at which the cluster reached level 6 or was restored. Keys from before may have been lost without a
  /// trace.
  log_index keys_tracked_since{};
  removed_names removed{};
};

struct member_record {
  node_id id;
  std::string name;
  address at;
  std::uint64_t view_joined = 0;
  bool removed = false, left = false;
  bool stopped = false;               ///< it closed its last session: away in order, and expected back
  bool failed = false;                ///< by the last view that names it; it keeps its place
  feature_level level = first_level;  ///< the highest that it supports
  public_key key{};                   ///< that it signs with, bound to its id for good; not set = none yet
  wall_time away{};        ///< since when it stopped or failed, by turn::lived, and from level 4 on; zero = it did not
  bool forgotten = false;  ///< as of remove_member
};

struct session_record {
  session_epoch epoch;
  node_id node;
  boot_epoch boot;
  std::uint64_t nonce = 0;
  milliseconds ttl{0};
  bool active = true, stopping = false;
  std::vector<std::string> runners;    ///< sorted
  request_seq acked;                   ///< all seq <= this are done and forgotten, never executed again
  std::map<request_seq, answer> used;  ///< executed, answer kept until acknowledged
  // As of set_places.
  std::uint32_t places = usual_places;
  std::vector<std::string> apart{};
  /// A client session also has a client_record. `node` is only the node through which it was opened.
  bool is_client = false;
  std::map<std::string, std::string> tags{};  ///< Only a client session has tags here.
};

struct lock_holder {
  session_epoch session;
  request_seq request;
  grant_id grant;
  std::string label;
  wall_time acquired;
  std::uint32_t place = 0;  ///< among those who share it and got it by the same entry
  milliseconds delay{0};
  std::optional<wall_time> until{};  ///< its session has expired, and its place is free then, by turn::lived
  std::uint64_t guarded = 0;         ///< the highest fence that an effect was guarded by
};
constexpr std::uint64_t fence_of(const lock_holder& h) { return fence_of(log_index(h.grant.value), h.place); }

struct lock_waiter {
  session_epoch session;
  request_seq request;
  std::string label;
  bool shared = false;
  milliseconds delay{0};
};

/// It has a holder, or some who share it.
struct lock_record {
  std::string name;
  std::optional<lock_holder> holder;
  std::vector<lock_waiter> waiters;
  std::vector<lock_holder> sharers{};  ///< in the order of their fences
  std::uint32_t permits = 0;           ///< 0 = a lock
};

/// A run that has started or may start, and, once finished, one line of the history.
struct job_run_record {
  std::string job;
  std::uint64_t number = 0;  ///< place in the job's history, from 1
  std::uint64_t version = 0;
  wall_time scheduled;
  std::uint32_t attempt = 1, coalesced = 0;
  std::uint64_t fence = 0;
  session_epoch session;
  node_id node;
  wall_time claimed;
  std::optional<wall_time> started;
  std::optional<milliseconds> took;
  std::optional<outcome> what;
  std::string message;
  bool by_hand = false;      ///< not of the schedule: `scheduled` is when somebody asked for it
  bool cancelled = false;    ///< it was told to stop, and `message` says why: it is not repeated
  std::uint32_t retry = 0;   ///< runs of that time that failed before it
  wall_time not_before;      ///< an owed run begins no sooner
  std::uint32_t output = 0;  ///< bytes of it that were kept, of the newest ones
  bool apart = false;        ///< it takes none of its node's places
  bool follows = false;      ///< beside by_hand: nobody asked for it, but the job that it runs after had a success
};

/// What a run printed.
struct job_output_record {
  std::string job;
  std::uint64_t number = 0;  ///< as the run has it
  std::string text;
};

/// Scheduled times that follow one another.
struct time_range {
  wall_time first, last;
};

struct job_record {
  std::string id;
  job_config config;
  std::uint64_t version = 0;
  session_epoch owner;
  std::optional<wall_time> next, last;
  std::optional<outcome> last_outcome;
  std::vector<job_run_record> running;  ///< claimed and not finished
  /// To begin yet, or again, each as its next attempt. `what` says why: `unavailable` was handed back, or had no node
  /// to run it; `lost` and `failed` are repeated by the configuration; `skipped` waits until no run is under way.
  std::vector<job_run_record> owed;
  std::uint64_t history_first = 1, history_count = 0;  ///< numbers [first, first + count) are stored
  wall_time created;
  /// Times of this version that were claimed or recorded, as a few ranges in order. For when the time of the log is set
  /// back.
  std::vector<time_range> claimed;
  std::chrono::minutes offset{0};  ///< calendar::offset_at() of `next`
  std::uint32_t rules = 0;         ///< digest of the rules that `next` was worked out by; 0 = UTC
  bool paused = false;             ///< nothing begins but what is asked for by hand
  wall_time by_hand;               ///< `scheduled` of the last one that was
  wall_time recorded;              ///< by turn::lived: when its history got a line, the last time; from level 4 on
  wall_time succeeded{};           ///< when the log was told of its last success; from level 4 on
};
std::optional<wall_time> last_success(const job_record&);

/// The text of the refusal of a job that would never run.
inline constexpr const char* time_has_passed =
    "the time of this one-off job is further in the past than its catch_up allows: specify a later time";

/// How much later than its scheduled times a job begins: its own share of its jitter, the same each time, so that jobs
/// of one time spread and each keeps its distances.
milliseconds delay_of(const job_record&);

/// total counts every entry ever appended; an entry's ordinal is total as of its append, so that `total - ordinal`
/// entries follow it.
struct journal_record {
  std::string name;
  std::uint64_t first = 0, last = 0, count = 0, trimmed = 0, total = 0;
  milliseconds keep{0};
  wall_time last_created;
  std::uint32_t message_points = 0;  ///< that a message may have; 0 = as everywhere
  log_index forgotten_key{};         ///< The highest index at which a key was stored that has since been forgotten.
  /// The initial value of `last`, `trimmed` and `total`: removed_names::last_journal_id when the journal was created. A
  /// position from a removed journal of the same name is therefore reported as a gap.
  std::uint64_t origin = 0;

  /// Returns the highest id that a consumer at this position should regard as expired.
  std::uint64_t trimmed_for(std::uint64_t position) const { return position == 0 && trimmed == origin ? 0 : trimmed; }
};

/// An age class of a journal, for retention.
struct journal_bucket {
  std::string journal;
  std::uint64_t first = 0, last = 0, count = 0;
  wall_time newest;
};

/// Idempotency key of an append.
struct journal_key {
  std::string journal, key;
  std::uint64_t first = 0, last = 0;
  log_index stored{};  ///< It is set from level 6 on.
};

struct journal_entry {
  std::uint64_t id = 0, ordinal = 0;
  wall_time created;
  std::string type, message;
};

/// Entries of a journal that follow one another, at least one. Where one block ends and the next begins is each node's
/// own affair, and the oldest may begin before the journal does: a trim removes whole blocks.
struct journal_block {
  std::string journal;
  std::vector<journal_entry> entries;
};

struct record : wide_variant<global_record, member_record, session_record, lock_record, job_record, journal_record,
                             journal_bucket, journal_key, journal_block, job_run_record, job_output_record, kv_record,
                             queue_record, queue_group, queue_key, filed_card, entry_text, kv_text, token_record,
                             client_record, instance_record, queue_removal> {
  using compiled_once::compiled_once;
};

/// Key of a record in the state: a class letter, then the names (each followed by a zero byte) and big-endian numbers,
/// so that ranges are in order.
///   g globals   m member id   s session epoch   l lock name   j job id   q journal name   b journal, first id   k
///   journal, key E journal, last entry id  H job, run number  O job, run number  v key of the kv store
///   u queue name   p queue, group   d queue, key   t queue, entry id   L queue, lane, order, entry id
///   P queue, entry id   T queue, entry id   V key of the kv store   o token id
///   c session epoch   i application, instance   r queue, clock
char class_of(const record&);
bytes key_of(const record&);
/// The first block at or behind it is the one that has the entry.
bytes entry_key(std::string_view journal, std::uint64_t id);
bytes history_key(std::string_view job, std::uint64_t number);
bytes output_key(std::string_view job, std::uint64_t number);
/// True when the class of this key is held in memory (lower case); all such keys are in [memory_begin, memory_end).
bool in_memory(byte_view key);
bytes memory_begin();
bytes memory_end();

/// A change of the stored state.
struct put {
  record value;
};

struct erase {
  bytes key;
  std::uint32_t frees = 0;  ///< as of disk::op
};

/// from <= key < to.
struct erase_range {
  bytes from, to;
};

using write = std::variant<put, erase, erase_range>;
char class_of(const write&);  ///< the letter of what it changes

}  // namespace coterie::machine
