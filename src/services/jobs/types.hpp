// The commands, records and happenings of jobs (docs/services/jobs.md), as plain data.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "calendar/schedule.hpp"
#include "machine/happening.hpp"
#include "machine/types.hpp"

namespace coterie::machine {

// Jobs. Times are computed by the leader and stand in the entry: apply reads no clock and no zone rules.
enum class misfire_policy : std::uint8_t { fire_once, skip, fire_all };

enum class overlap_policy : std::uint8_t { skip, allow, queue_one, cancel_running };

enum class outcome : std::uint8_t { success, failed, aborted, unavailable, skipped, lost };

const char* to_string(outcome);

using job_param = std::variant<std::int64_t, double, bool, std::string>;

using job_params = std::map<std::string, std::variant<job_param, std::vector<job_param>>>;

/// The catch_up of a recurring job that sets none. A one-time job that sets none may also be this overdue when it is
/// created.
inline constexpr milliseconds default_catch_up{3'600'000};

struct job_config {
  std::string runner;
  calendar::schedule when;
  job_params params;
  misfire_policy on_misfire = misfire_policy::fire_once;
  std::optional<milliseconds> catch_up{};  ///< If this is empty, catch_up_of() has the default.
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
/// Returns true if the job runs once, as soon as it is scheduled.
bool is_immediate(const job_config&);

inline bool is_one_time(const job_config& c) { return std::holds_alternative<calendar::once_schedule>(c.when); }

/// Returns true if the job's time stays due while an earlier run is active. It is not skipped, because no later time
/// would replace it.
inline bool defers_on_overlap(const job_config& c) { return is_one_time(c) && c.on_overlap == overlap_policy::skip; }

/// Returns how late a missed run of the job may start, or nullopt if there is no limit.
inline std::optional<milliseconds> catch_up_of(const job_config& c) {
  return c.catch_up || is_one_time(c) ? c.catch_up : default_catch_up;
}

/// Returns the feature level that these options need.
feature_level level_of(const job_config&);

// ---- commands -------------------------------------------------------------------------------------------------------

/// The header's session can run jobs with that runner. A client repeats the command to change the runner's slots.
struct register_runner {
  std::string runner;
  runner_slots slots{};
  command_traits traits() const {
    return {level_if(slots != runner_slots(), level_with::runner_slots), sender::any_node, effect::housekeeping,
            resubmit::if_asked, own_entry};
  }
};

/// It can't any more.
struct unregister_runner {
  std::string runner;
  static constexpr command_traits traits() {
    return {first_level, sender::any_node, effect::housekeeping, resubmit::if_asked, own_entry};
  }
};

/// How many runs the header's session takes at once. From level 4 on.
struct set_places {
  std::uint32_t places = usual_places;
  std::vector<std::string> apart;  ///< runners whose runs take none of these places, sorted
  std::uint32_t hung = 0;          ///< The handlers that occupy these slots although their runs are no longer active.
  command_traits traits() const {
    return {hung != 0 ? level_with::runner_slots : level_with::job_places, sender::any_node, effect::housekeeping,
            resubmit::if_asked, own_entry};
  }
};

struct unschedule_job {
  std::string id;
  static constexpr command_traits traits() {
    return {first_level, sender::any_node, effect::changes_data, resubmit::if_asked, own_entry};
  }
};

/// By the leader: jobs that never run again and were kept long enough go, some at a time. From level 4 on.
struct forget_jobs {
  static constexpr command_traits traits() {
    return {level_with::forgotten_jobs, sender::any_node, effect::changes_data, resubmit::if_asked, own_entry};
  }
};

/// By the leader; zero = nobody. From level 4 on nobody owns a job, and this is void.
struct assign_job {
  std::string id;
  std::uint64_t version = 0;
  session_epoch owner;
  static constexpr command_traits traits() {
    return {first_level, sender::any_node, effect::changes_data, resubmit::if_asked, own_entry};
  }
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
  static constexpr command_traits traits() {
    return {first_level, sender::any_node, effect::changes_data, resubmit::if_asked, own_entry};
  }
};

/// What people ask of a job, whatever its schedule says.
enum class job_order : std::uint8_t { pause, resume, run, cancel, abandon };

/// Returns the feature level that an order needs.
constexpr feature_level level_of(job_order what) {
  return what == job_order::abandon ? level_with::lingering_runs : level_with::job_orders;
}

/// From level 2 on. Answer: value = how many runs it concerns, or 1 when pausing or resuming changed something.
struct order_job {
  std::string id;
  job_order what{};
  std::vector<fire_job> paused{};     ///< resume records the times that came meanwhile; by machine::prepare
  std::optional<wall_time> before{};  ///< the job's next time then; another one makes them void
  command_traits traits() const {
    return {level_of(what), sender::any_node, effect::changes_data, resubmit::if_asked, own_entry};
  }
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
  static constexpr command_traits traits() {
    return {level_with::job_zones, sender::leader_only, effect::changes_data, resubmit::if_asked, own_entry};
  }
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
  static constexpr command_traits traits() {
    return {level_with::time_corrections, sender::leader_only, effect::housekeeping, resubmit::if_asked, own_entry};
  }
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
  bool no_rerun = false;  ///< Replacing an immediate job by another one changes its options, but adds no run.
  command_traits traits() const {
    return {std::max(level_of(config), level_if(no_rerun, level_with::updated_jobs)), sender::any_node,
            effect::adds_data, resubmit::always, own_entry};
  }
};

/// From level 2 on `unavailable` hands the run back: its node will not begin it.
struct finish_run {
  std::string id;
  std::uint64_t fence = 0;
  outcome what = outcome::success;
  std::string message;
  wall_time started;
  milliseconds took{0};
  std::string output{};   ///< what it printed, or the end of that; from level 2 on
  bool cut_off = false;   ///< its node asked it to stop, and no person did; from level 4 on
  bool draining = false;  ///< Its node or client refused locks, which the session's record may not show yet.
  command_traits traits() const {
    const auto level = std::max(
        {level_if(cut_off, level_with::cut_off_runs), level_if(!output.empty(), level_with::job_orders),
         level_if(what == outcome::unavailable, level_with::owed_runs), level_if(draining, level_with::drained_runs)});
    return {level, sender::any_node, effect::changes_data, resubmit::if_asked, own_entry};
  }
};

using job_commands = type_list<register_runner, unregister_runner, set_places, schedule_job, unschedule_job, order_job,
                               assign_job, fire_job, finish_run, forget_jobs, retime_jobs, correct_jobs>;
template <listed_in<job_commands> T>
struct command_list<T> : job_commands {};
result<void> check(job_commands, const command_body&, const limits&);

// ---- records --------------------------------------------------------------------------------------------------------

inline bytes history_key(std::string_view job, std::uint64_t number) { return name_number_key('H', job, number); }
inline bytes output_key(std::string_view job, std::uint64_t number) { return name_number_key('O', job, number); }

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
  std::string instance{};    ///< From level 6 on, this is APPLICATION/INSTANCE if a client session has the run.
  bool cancelled_explicitly = false;  ///< From level 7 on, this is set if job_order::cancel has asked it to stop.
  /// From level 10 on, this is set with `follows` if the chain of `after` begins with a one-time job.
  bool follows_once = false;
  // From level 10 on, these describe an active run.
  bool removed = false;        ///< Its job was removed, so it belongs to no history and is never repeated.
  bool drained = false;        ///< Its node or client has begun a drain.
  wall_time interrupted_at{};  ///< When it was cancelled, or else when it was first removed or drained.

  static constexpr std::string_view key_classes = "H";
  bytes storage_key() const { return history_key(job, number); }
};

/// Returns true if nobody waits for the result of an active run, but only for its handler to return.
inline bool should_have_returned(const job_run_record& run) { return run.cancelled_explicitly || run.drained; }

/// What a run printed.
struct job_output_record {
  std::string job;
  std::uint64_t number = 0;  ///< as the run has it
  std::string text;

  static constexpr std::string_view key_classes = "O";
  bytes storage_key() const { return output_key(job, number); }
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
  std::vector<job_run_record> running;  ///< claimed and not finished, including those of a removed job with this id
  /// Runs that job_order::abandon has ended, and whose code has not returned. They occupy slots, but block no job.
  std::vector<job_run_record> abandoned;
  bool removed = false;  ///< The record only remains for the runs in `running` and `abandoned`.
  /// To begin yet, or again, each as its next attempt. `what` says why: `unavailable` was handed back, or had no node
  /// to run it; `lost` and `failed` are repeated by the configuration; `skipped` waits until no run is under way.
  /// A run without `what` was returned by a runner that had no free slot.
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
  /// No run with a lower number has stored output. This decides only how rows are deleted, and never which, so it needs
  /// no feature level: it is zero in a record that version 1.3.0 stored.
  std::uint64_t outputs_first = 0;

  static constexpr std::string_view key_classes = "j";
  bytes storage_key() const { return name_key('j', id); }
};

std::optional<wall_time> last_success(const job_record&);

/// Returns true if a run is owed because no runner has started it yet.
inline bool lacks_runner(const job_run_record& owed) { return !owed.what || owed.what == outcome::unavailable; }

/// The text of the refusal of a job that would never run.
inline constexpr const char* time_has_passed =
    "the time of this one-off job is further in the past than its catch_up allows: specify a later time";

/// How much later than its scheduled times a job begins: its own share of its jitter, the same each time, so that jobs
/// of one time spread and each keeps its distances.
milliseconds delay_of(const job_record&);

using job_records = type_list<job_record, job_run_record, job_output_record>;
template <listed_in<job_records> T>
struct record_list<T> : job_records {};

// ---- happenings -----------------------------------------------------------------------------------------------------

struct run_claimed {
  job_run_record run;
  std::string runner;
  job_params params;
  wall_time begins;  ///< it was claimed before, or after
};

/// It is due, and begins when the run before has ended.
struct run_waits {
  job_run_record run;
};

/// It is to stop, and its message says why. It has an outcome if it is abandoned.
struct run_cancelled {
  job_run_record run;
};

/// Also recorded-only fires.
struct run_finished {
  job_run_record run;
};

struct job_changed {
  std::string id;
  bool removed = false;
};

/// Or it goes on.
struct job_paused {
  std::string id;
  bool paused = false;
};

/// By other rules of its zone.
struct job_retimed {
  retimed_job job;
};

/// Zero = nobody.
struct job_assigned {
  std::string id;
  session_epoch owner;
};

using job_happenings =
    type_list<run_claimed, run_waits, run_cancelled, run_finished, job_changed, job_paused, job_retimed, job_assigned>;
template <listed_in<job_happenings> T>
struct happening_list<T> : job_happenings {};

}  // namespace coterie::machine
