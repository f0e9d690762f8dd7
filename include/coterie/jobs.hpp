// Scheduled jobs. Each scheduled run is assigned to one node of the cluster. See docs/services/jobs.md for the
// guarantees.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "coterie/async.hpp"
#include "coterie/common.hpp"

namespace coterie {

namespace detail {
class job_core;
}

// ---- Schedules

/// How to handle a local time that does not exist because daylight saving time moves the clocks forward.
enum class dst_gap {
  shift,          ///< Run later by the amount that the clocks jump: a 02:30 job runs at 03:30.
  skip,           ///< Skip the run on that day.
  at_transition,  ///< Run when the clocks change: a 02:30 job runs at 03:00.
};
/// How to handle a local time that occurs twice because the clocks move back at the end of daylight saving time.
enum class dst_overlap {
  /// Run twice if the cron expression's second, minute or hour field contains `*`, `-` or `/`. Otherwise, run only at
  /// the first occurrence of the repeated time.
  automatic,
  first,  ///< Run once, at the first occurrence of the repeated local time.
  both,   ///< Run twice, once at each occurrence of the repeated local time.
};

/// A day that is excluded from a schedule: a specific date, or a day of every year such as `December / 25`.
using day_off = std::variant<std::chrono::year_month_day, std::chrono::month_day>;

/// A schedule defined by a cron expression in Quartz syntax: `second minute hour day-of-month month day-of-week
/// [year]`. The five fields of a crontab, `minute hour day-of-month month day-of-week`, are also accepted if they are
/// unambiguous (see docs/services/jobs.md). A job stores and reports them in Quartz syntax.
struct cron_schedule {
  std::string expression{};
  std::string zone = "UTC";  ///< A case-insensitive name from the system's time zone database, such as Europe/Berlin.
  dst_gap gap = dst_gap::shift;
  dst_overlap overlap = dst_overlap::automatic;
  std::optional<wall_time> begin{}, end{};  ///< The schedule applies from `begin` (inclusive) to `end` (exclusive).
  std::vector<day_off> except{};            ///< Up to 366 days to skip, in the schedule's time zone.
  friend bool operator==(const cron_schedule&, const cron_schedule&) = default;
};
/// A short name for cron_schedule.
using cron = cron_schedule;

/// A fixed-rate schedule: the job runs at the time `first` and then repeats with the period `every`. The times do not
/// drift, even after a failover.
struct interval {
  ms every{};                        ///< The period, at least 100 ms.
  std::optional<wall_time> first{};  ///< The time of the first run. Defaults to one period after the job is scheduled.
  std::optional<wall_time> end{};    ///< No run is scheduled at or after this time.
  std::vector<day_off> except{};     ///< Days to skip, in UTC.
  friend bool operator==(const interval&, const interval&) = default;
};

/// A schedule with a single run.
struct once {
  std::optional<wall_time> at{};  ///< The time of the run. If unset, the job runs as soon as it is scheduled.
  friend bool operator==(const once&, const once&) = default;
};

/// Defines when a job runs.
using schedule = std::variant<cron_schedule, interval, once>;

/// Returns the schedule's first run time strictly after `after`, or nullopt if there is none. If the schedule has no
/// start time, `after` is used as its start. This function works without a running node. It reads time zones other than
/// UTC from $TZDIR or /usr/share/zoneinfo.
///
/// Throws cron_error for an invalid cron expression. Fails with errc::bad_argument for other invalid values, such as an
/// unknown time zone.
[[gnu::visibility("default")]] std::optional<wall_time> next_run(const schedule&, wall_time after);
[[gnu::visibility("default")]] std::optional<wall_time> next_run(const schedule&, wall_time after, std::error_code&);

// ---- Overloads that round other times (see coterie/chrono.hpp)
template <class Clock, class Duration>
std::optional<wall_time> next_run(const schedule& when, std::chrono::time_point<Clock, Duration> after) {
  return next_run(when, detail::round_time_down(after));
}
template <class Clock, class Duration>
std::optional<wall_time> next_run(const schedule& when, std::chrono::time_point<Clock, Duration> after,
                                  std::error_code& ec) {
  return next_run(when, detail::round_time_down(after), ec);
}

// ---- Job definitions and results

/// Selects how a job makes up for missed runs. A run is missed if it cannot be assigned to a node within a second of
/// its scheduled time, because the cluster has no quorum or no leader, or no active node has registered its callback.
/// The run of a one-time job is also missed while it waits for an earlier run under overlap::skip.
enum class misfire {
  fire_once,  ///< Execute only the latest missed run, and only if it is no older than job_config::catch_up.
  skip,       ///< Do not make up for missed runs.
  fire_all,   ///< Execute up to 1,000 missed runs, oldest first. Runs older than job_config::catch_up are dropped.
};
/// How to handle a run that becomes due while an earlier run of the same job is still in progress.
enum class overlap {
  skip,   ///< Skip the new run and record it as outcome::skipped. The run of a one-time job waits instead.
  allow,  ///< Let the runs execute concurrently.
  /// Start the new run when the earlier one finishes. If several runs become due meanwhile, only the latest is kept.
  queue_one,
  cancel_running,  ///< Ask the earlier run to stop, and start the new run when it has finished.
};
/// Whether a job belongs to the cluster or to a single node.
enum class run_mode {
  once_per_cluster,  ///< Each run executes on one node. The job is replicated and survives restarts.
  /// The job runs only on the node that scheduled it and needs no quorum. The job is removed when that node stops or
  /// unregisters the job's callback.
  local,
};
/// The final status of a job run.
enum class outcome {
  success,  ///< The job's callback returned job_result::success().
  failed,   ///< The job's callback returned job_result::failed() or threw an exception.
  aborted,  ///< The run was cancelled, or the job's callback returned job_result::aborted().
  /// The run did not start. Either no active node registered the job's callback in time, or the assigned node could
  /// not start the work. In the second case, the run is reassigned to another node.
  unavailable,
  skipped,  ///< The run was skipped, for example by the overlap or misfire policy or because the job was paused.
  lost,     ///< The run was interrupted because its node crashed, stopped, was drained or lost its lease.
};

/// Returns the name of the enumerator.
template <class = void>
constexpr const char* to_string(outcome value) noexcept {
  return detail::enumerator_name(value, {"success", "failed", "aborted", "unavailable", "skipped", "lost"});
}

/// A scalar value of a job parameter.
using job_param = std::variant<std::int64_t, double, bool, std::string>;
/// A job's named parameters. Each is a scalar or a list, and the total size is limited to 64 KiB. The
/// variants are nested, so reading a scalar takes two steps:
///
///     std::get<std::string>(std::get<coterie::job_param>(run.params.at("space")))
using job_params = std::map<std::string, std::variant<job_param, std::vector<job_param>>>;

/// A job's configuration: which callback to run, when to run it, and how to handle failures. Pass it to
/// job_service::schedule_job(). It is stored durably and replicated, unless `mode` is run_mode::local. Scheduling a job
/// again with an identical configuration changes nothing.
struct job_config {
  /// The name of the callback that executes the job, as passed to job_service::register_runner().
  std::string runner{};
  /// When the job runs: a cron_schedule, an interval, or once.
  schedule when{};
  /// The parameters that each run receives.
  job_params params{};
  /// What happens to runs that were missed.
  misfire on_misfire = misfire::fire_once;
  /// Missed runs that are overdue by more than this duration are dropped instead of run late. If it is unset, the
  /// limit is one hour for a recurring job, and a one-time job waits without a limit.
  std::optional<ms> catch_up{};
  overlap on_overlap = overlap::skip;
  /// Whether to restart a run whose node fails or stops before finishing it (outcome::lost). The new attempt has the
  /// same scheduled time, the next attempt number and a larger fencing token.
  bool rerun_if_lost = false;
  run_mode mode = run_mode::once_per_cluster;
  /// The maximum delay added to the job's start times, so that jobs with the same schedule do not all start at once.
  /// Each job gets its own fixed delay between zero and this value.
  ms jitter{0};
  /// The maximum number of retries of a failed run, up to 99. Retrying stops when the next scheduled run is due.
  std::uint32_t retries = 0;
  /// The backoff before the first retry. It doubles with each retry, up to an hour.
  ms retry_pause = std::chrono::seconds(30);
  friend bool operator==(const job_config&, const job_config&) = default;
};

/// Additional settings of a job, which job_service::schedule_job() takes beside the job_config.
struct job_options {
  std::map<std::string, std::string> tags{};  ///< The job runs only on nodes that have all of these tags (up to 16).
  /// How long to keep a finished job. A job with no future runs is deleted this long after its last run.
  ms keep = std::chrono::hours(7 * 24);
  /// The id of an upstream job. Each successful run of the upstream job triggers a run of this job, so job_config::when
  /// may be left unset. The upstream job does not have to exist yet.
  std::string after{};
  /// The name of a callback, registered with job_service::register_runner(), that handles this job's failures. It is
  /// called when a run ends as `failed`, `lost` or `unavailable` and will not be retried. The callback receives these
  /// keys in job_run::params: `job`, `outcome`, `message`, `scheduled` (Unix time in milliseconds), `attempt` and `run`
  /// (the run number to pass to job_service::output()).
  std::string on_failure{};
  friend bool operator==(const job_options&, const job_options&) = default;
};

/// Information about one execution of a job. The job's callback receives it as its argument.
struct job_run {
  std::string job;
  wall_time scheduled, started;
  std::uint32_t attempt = 1;
  std::uint32_t coalesced = 0;  ///< The number of missed runs that this single run replaces.
  std::uint64_t fence = 0;      ///< The fencing token, which increases with every run of this job.
  job_params params;
  /// A stop token that is triggered when the run is cancelled, the node stops, or the node's lease expires. The job's
  /// callback should then return promptly. If the lease expired, the cluster records the run as outcome::lost.
  std::stop_token stop;
  bool by_hand = false;  ///< True if run_now() started the run. `scheduled` is then the time of that call.
};

/// The return value of a job's callback. Create it with success(), failed(), aborted() or unavailable(). Only the first
/// 255 bytes of `message` are stored.
struct [[nodiscard("return this result from the runner")]] job_result {
  outcome what = outcome::success;
  std::string message{};
  /// The run's output, which job_service::output() returns. The last 16 KiB are kept for each of a job's latest 20
  /// runs.
  std::string output{};
  /// Reports that the run succeeded.
  static job_result success(std::string message = {}) { return {outcome::success, std::move(message), {}}; }
  /// Reports that the run failed. It is retried if job_config::retries allows.
  static job_result failed(std::string message) { return {outcome::failed, std::move(message), {}}; }
  /// Reports that the job stopped before finishing its work, for example because the run was cancelled.
  static job_result aborted(std::string message = {}) { return {outcome::aborted, std::move(message), {}}; }
  /// Reports that this node could not start the work. The cluster then tries the run on another node.
  static job_result unavailable(std::string message) { return {outcome::unavailable, std::move(message), {}}; }
};

/// One record in a job's run history.
struct run_details {
  wall_time scheduled;
  std::optional<wall_time> started;
  /// How long the run took, as measured by the node that executed it. This is nullopt if the run is still in progress
  /// or never started.
  std::optional<ms> took;
  std::optional<outcome> what;  ///< The outcome, or nullopt while the run is in progress.
  std::uint32_t attempt = 1, coalesced = 0;
  std::uint64_t fence = 0;
  std::string message, node;
  std::uint64_t number = 0;  ///< The run's sequence number in the job's history, starting at 1.
  bool by_hand = false;      ///< True if run_now() started the run.
  bool has_output = false;   ///< True if the run produced output, even if the output has since been deleted.
};

/// A job's definition and current status. Passing `config` and `options` to schedule_job() changes nothing.
struct job_details {
  std::string id;
  /// The node that is running the job, or that would be chosen if a run started now. Empty if no node can run the job.
  std::string owner;
  job_config config;
  /// The times of the next run and the most recent run. If `next` is in the past, the run is waiting for its callback,
  /// a free slot or an earlier run.
  std::optional<wall_time> next, last;
  std::optional<outcome> last_outcome;
  std::uint64_t version = 0;
  bool runnable = false;  ///< True if an active node has registered the callback named by job_config::runner.
  bool paused = false;
  job_options options{};
};

/// Selects what schedule_job() does if a job with the same id already exists.
enum class if_exists {
  keep,     ///< Leave the existing job unchanged, even if its definition differs.
  replace,  ///< Like `update`, but a job that runs once, immediately, runs again if its definition differs.
  /// Give the job the new definition. An identical one changes nothing, and a paused job stays paused. If both
  /// definitions have the schedule `once{}`, the job gets the new options but no second run.
  update,
};

// ---- The job service

/// Schedules, runs and inspects jobs. Obtain it from node::jobs(). Thread-safe. All reads are linearizable, except for
/// stale_jobs() and stale_history().
///
/// Blocking calls take up to the call timeout and can fail with errc::no_quorum, errc::timeout,
/// errc::indeterminate, errc::closed or errc::in_callback. Most calls are safe to retry after errc::indeterminate.
/// There are two exceptions: retrying run_now() can start a second run, and retrying schedule_job() without an id can
/// create a second job.
class [[gnu::visibility("default")]] job_service {
 public:
  /// A function that executes one run of a job. It may block.
  using runner = std::function<job_result(const job_run&)>;
  /// Registers a callback (a "runner") that executes the jobs whose job_config::runner equals `key`. Needs no quorum.
  /// Destroying the returned subscription unregisters the callback, asks its active runs to stop and waits for them.
  ///
  /// The callback runs on the executor `on`, or by default on dedicated threads (see set_concurrency()). It can be
  /// called concurrently for different jobs, or for one job that uses overlap::allow. If it throws, the run is recorded
  /// as outcome::failed with the exception's message.
  ///
  /// Fails with errc::exists if this node already has a runner with this key, with errc::bad_name if the key is
  /// invalid, and with errc::limit if the node has too many runners.
  subscription register_runner(std::string_view key, runner, executor on = {});
  subscription register_runner(std::string_view key, runner, executor on, std::error_code&);

  /// Sets the maximum number of job runs that this node executes at once, from 1 to 1,000 (default 16). Each run has
  /// its own thread. The limit does not apply to run_mode::local jobs or to callbacks registered with their own
  /// executor. Fails with errc::bad_argument if `concurrency` is out of range, or with errc::closed if the node has
  /// stopped.
  void set_concurrency(std::size_t concurrency);
  void set_concurrency(std::size_t concurrency, std::error_code&);

  /// Creates a job with the given id, or updates the existing one unless `if_exists` says otherwise.
  /// Returns true if the job was created or changed. The call is atomic, so several nodes can safely schedule the same
  /// job at once. Replacing a job neither skips nor duplicates a run.
  ///
  /// If a new one-time job is already overdue by more than job_config::catch_up, or by more than an hour if that is
  /// unset, the call logs a warning and returns false.
  /// Fails with errc::bad_name, errc::bad_cron (thrown as cron_error), errc::bad_argument or errc::limit.
  bool schedule_job(std::string_view id, const job_config&, if_exists = if_exists::update);
  bool schedule_job(std::string_view id, const job_config&, if_exists, std::error_code&);
  /// Schedules the job `id` in the same way, with additional job_options. They are part of the definition, so a later
  /// call without them resets them to their defaults.
  bool schedule_job(std::string_view id, const job_config&, const job_options&, if_exists = if_exists::update);
  bool schedule_job(std::string_view id, const job_config&, const job_options&, if_exists, std::error_code&);
  /// Creates a job with a generated id and returns the id.
  std::string schedule_job(const job_config&);
  std::string schedule_job(const job_config&, std::error_code&);
  std::string schedule_job(const job_config&, const job_options&);
  std::string schedule_job(const job_config&, const job_options&, std::error_code&);
  /// Removes a job from the cluster. Returns false if it does not exist. A run in progress continues, and counts as
  /// the previous run of a new job that has this id. To update a job, schedule it again instead.
  bool unschedule(std::string_view id);
  bool unschedule(std::string_view id, std::error_code&);

  /// Pauses a job's schedule. Runs in progress continue. Returns false if the job was already paused. Fails with
  /// errc::not_found if the job does not exist.
  bool pause(std::string_view id);
  bool pause(std::string_view id, std::error_code&);
  /// Resumes a paused job. Runs that were due during the pause are not executed, and appear in the history as one
  /// skipped run. Returns false if the job was not paused. Fails with errc::not_found if the job does not exist.
  bool resume(std::string_view id);
  bool resume(std::string_view id, std::error_code&);
  /// Triggers one extra run now, even if the job is paused, without changing its schedule. Returns false and skips the
  /// run if the job is already running and uses overlap::skip. Fails with errc::not_found if the job does not exist, or
  /// with errc::no_runner if no active node has registered the job's callback.
  bool run_now(std::string_view id);
  bool run_now(std::string_view id, std::error_code&);
  /// Asks the job's active runs to stop and discards its waiting runs. Returns the number of runs affected. A run stays
  /// active until its callback returns. Fails with errc::not_found if the job does not exist, unless it was removed and
  /// still has a run.
  std::size_t cancel(std::string_view id);
  std::size_t cancel(std::string_view id, std::error_code&);
  /// Works like cancel(), but records the active runs as outcome::aborted immediately. Use it for a callback that
  /// hangs: later runs can then overlap with that callback, which occupies its thread until it returns.
  std::size_t abandon(std::string_view id);
  std::size_t abandon(std::string_view id, std::error_code&);

  /// Returns a job's configuration and status, or nullopt if the job does not exist. The read is linearizable. If a
  /// run_mode::local job on this node has the same id as a cluster-wide job, the local job is returned.
  std::optional<job_details> details(std::string_view id) const;
  std::optional<job_details> details(std::string_view id, std::error_code&) const;
  /// Returns when the job's last successful run finished, or nullopt if no run has succeeded. Fails with
  /// errc::not_found if the job does not exist.
  std::optional<wall_time> last_success(std::string_view id) const;
  std::optional<wall_time> last_success(std::string_view id, std::error_code&) const;
  /// Returns all jobs, sorted by id. If `runner` is not empty, returns only the jobs whose job_config::runner equals
  /// it.
  std::vector<job_details> jobs(std::string_view runner = {}) const;
  std::vector<job_details> jobs(std::string_view runner, std::error_code&) const;
  /// Returns the job's latest `max` runs (1 to 1,000), newest first. Fails with errc::not_found if the job does not
  /// exist.
  std::vector<run_details> history(std::string_view id, std::size_t max = 10) const;
  std::vector<run_details> history(std::string_view id, std::size_t max, std::error_code&) const;
  /// Returns the output of one run of the job `id`, or an empty string if no output is stored. `run` is the run's
  /// number, which history() reports in run_details::number.
  std::string output(std::string_view id, std::uint64_t run) const;
  std::string output(std::string_view id, std::uint64_t run, std::error_code&) const;

  /// Lists the jobs in this node's local replica, which needs no quorum but may be out of date. A non-empty `runner`
  /// selects only the jobs with that job_config::runner. If `max_age` is given, the call fails with errc::unavailable
  /// when the data may be older than that. Otherwise, data of any age is accepted.
  stale<std::vector<job_details>> stale_jobs(std::string_view runner = {}, std::optional<ms> max_age = {}) const;
  stale<std::vector<job_details>> stale_jobs(std::string_view runner, std::optional<ms> max_age, std::error_code&)
      const;
  /// Returns a job's latest `max` runs from this node's local replica. The call needs no quorum and may return outdated
  /// data. If `max_age` is given, the call fails with errc::unavailable when the data may be older than that.
  /// Otherwise, data of any age is accepted.
  stale<std::vector<run_details>> stale_history(std::string_view id, std::size_t max = 10,
                                                std::optional<ms> max_age = {}) const;
  stale<std::vector<run_details>> stale_history(std::string_view id, std::size_t max, std::optional<ms> max_age,
                                                std::error_code&) const;

  // ---- Asynchronous forms of the functions above (see coterie/async.hpp)
  async_call<bool> async_schedule_job(std::string_view id, const job_config& config, if_exists how = if_exists::update);
  async_call<bool> async_schedule_job(std::string_view id, const job_config& config, const job_options& options,
                                      if_exists how);
  async_call<std::string> async_schedule_job(const job_config& config, const job_options& options = {});
  async_call<bool> async_unschedule(std::string_view id);
  async_call<bool> async_pause(std::string_view id);
  async_call<bool> async_resume(std::string_view id);
  async_call<bool> async_run_now(std::string_view id);
  async_call<std::size_t> async_cancel(std::string_view id);
  async_call<std::size_t> async_abandon(std::string_view id);
  async_call<std::optional<job_details>> async_details(std::string_view id) const;
  async_call<std::optional<wall_time>> async_last_success(std::string_view id) const;
  async_call<std::vector<job_details>> async_jobs(std::string_view of_runner = {}) const;
  async_call<std::vector<run_details>> async_history(std::string_view id, std::size_t max) const;
  async_call<std::string> async_output(std::string_view id, std::uint64_t run) const;
  async_call<stale<std::vector<job_details>>> async_stale_jobs(std::string_view of_runner, std::optional<ms> max_age)
      const;
  async_call<stale<std::vector<run_details>>> async_stale_history(std::string_view id, std::size_t max,
                                                                  std::optional<ms> max_age) const;
  /// Schedules a job asynchronously and delivers the result to an Asio completion token. Include coterie/asio.hpp to
  /// use any overload that takes a token.
  auto async_schedule_job(std::string_view id, const job_config& config, detail::token_but<if_exists> auto token) {
    return async_schedule_job(id, config)(std::move(token));
  }
  auto async_schedule_job(std::string_view id, const job_config& config, if_exists how,
                          detail::token_but<if_exists> auto token) {
    return async_schedule_job(id, config, how)(std::move(token));
  }
  auto async_schedule_job(std::string_view id, const job_config& config, const job_options& options, if_exists how,
                          auto token) {
    return async_schedule_job(id, config, options, how)(std::move(token));
  }
  auto async_schedule_job(const job_config& config, detail::token_but<job_options> auto token) {
    return async_schedule_job(config)(std::move(token));
  }
  auto async_schedule_job(const job_config& config, const job_options& options, auto token) {
    return async_schedule_job(config, options)(std::move(token));
  }
  auto async_unschedule(std::string_view id, auto token) { return async_unschedule(id)(std::move(token)); }
  auto async_pause(std::string_view id, auto token) { return async_pause(id)(std::move(token)); }
  auto async_resume(std::string_view id, auto token) { return async_resume(id)(std::move(token)); }
  auto async_run_now(std::string_view id, auto token) { return async_run_now(id)(std::move(token)); }
  auto async_cancel(std::string_view id, auto token) { return async_cancel(id)(std::move(token)); }
  auto async_abandon(std::string_view id, auto token) { return async_abandon(id)(std::move(token)); }
  auto async_details(std::string_view id, auto token) const { return async_details(id)(std::move(token)); }
  auto async_last_success(std::string_view id, auto token) const { return async_last_success(id)(std::move(token)); }
  auto async_jobs(detail::token_but<std::string_view> auto token) const { return async_jobs()(std::move(token)); }
  auto async_jobs(std::string_view of_runner, auto token) const { return async_jobs(of_runner)(std::move(token)); }
  auto async_history(std::string_view id, std::size_t max, auto token) const {
    return async_history(id, max)(std::move(token));
  }
  auto async_output(std::string_view id, std::uint64_t run, auto token) const {
    return async_output(id, run)(std::move(token));
  }
  auto async_stale_jobs(std::string_view of_runner, std::optional<any_duration> max_age, auto token) const {
    return async_stale_jobs(of_runner, max_age)(std::move(token));
  }
  auto async_stale_history(std::string_view id, std::size_t max, std::optional<any_duration> max_age, auto token)
      const {
    return async_stale_history(id, max, max_age)(std::move(token));
  }

  // ---- Overloads that round other durations (see coterie/chrono.hpp)
  stale<std::vector<job_details>> stale_jobs(std::string_view of_runner, detail::inexact_duration max_age) const {
    return stale_jobs(of_runner, max_age.rounded);
  }
  stale<std::vector<job_details>> stale_jobs(std::string_view of_runner, detail::inexact_duration max_age,
                                             std::error_code & ec) const {
    return stale_jobs(of_runner, max_age.rounded, ec);
  }
  stale<std::vector<run_details>> stale_history(std::string_view id, std::size_t max, detail::inexact_duration max_age)
      const {
    return stale_history(id, max, max_age.rounded);
  }
  stale<std::vector<run_details>> stale_history(std::string_view id, std::size_t max, detail::inexact_duration max_age,
                                                std::error_code & ec) const {
    return stale_history(id, max, max_age.rounded, ec);
  }
  async_call<stale<std::vector<job_details>>> async_stale_jobs(std::string_view of_runner,
                                                               detail::inexact_duration max_age) const {
    return async_stale_jobs(of_runner, max_age.rounded);
  }
  async_call<stale<std::vector<run_details>>> async_stale_history(std::string_view id, std::size_t max,
                                                                  detail::inexact_duration max_age) const {
    return async_stale_history(id, max, max_age.rounded);
  }

 private:
  friend struct detail::maker;
  explicit job_service(std::shared_ptr<detail::job_core>) noexcept;
  std::shared_ptr<detail::job_core> core_;
};

}  // namespace coterie
