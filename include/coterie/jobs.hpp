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
  shift,          ///< Run later by the length of the gap: a 02:30 job runs at 03:30.
  skip,           ///< Skip the run on that day.
  at_transition,  ///< Run when the clocks change: a 02:30 job runs at 03:00.
};
/// How to handle a local time that occurs twice because the clocks move back at the end of daylight saving time.
enum class dst_overlap {
  automatic,  ///< Like `both` if the second, minute or hour field has `*`, `-` or `/`; otherwise like `first`.
  first,      ///< Run only at the first occurrence.
  both,       ///< Run at both occurrences.
};

/// A day that is excluded from a schedule: a specific date, or a day of every year such as `December / 25`.
using day_off = std::variant<std::chrono::year_month_day, std::chrono::month_day>;

/// A schedule defined by a cron expression in Quartz syntax: `second minute hour day-of-month month day-of-week
/// [year]`.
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

/// A fixed-rate schedule that runs at `first + k * every`. The times do not drift, even after a failover.
struct interval {
  ms every{};                        ///< The period, at least 100 ms.
  std::optional<wall_time> first{};  ///< The time of the first run. Defaults to one period after scheduling.
  std::optional<wall_time> end{};    ///< No run is scheduled at or after this time.
  std::vector<day_off> except{};     ///< Days to skip, in UTC.
  friend bool operator==(const interval&, const interval&) = default;
};

/// A schedule with a single run.
struct once {
  std::optional<wall_time> at{};  ///< The time of the run. Defaults to one period after scheduling.
  friend bool operator==(const once&, const once&) = default;
};

/// Defines when a job runs.
using schedule = std::variant<cron_schedule, interval, once>;

/// Returns the first scheduled time strictly after `after`, or nullopt if there is none. A schedule without a start
/// time starts at `after`. No node is needed; zones other than UTC are read from $TZDIR or /usr/share/zoneinfo. Throws
/// cron_error for an invalid expression. Fails with errc::bad_argument for other invalid values, such as an unknown
/// zone.
[[gnu::visibility("default")]] std::optional<wall_time> next_run(const schedule&, wall_time after);
[[gnu::visibility("default")]] std::optional<wall_time> next_run(const schedule&, wall_time after, std::error_code&);

// ---- Job definitions and results

/// How to handle missed runs. A run is missed if it cannot be assigned within a second of its scheduled time because
/// there is no quorum, no leader or no node to run it. After an outage, or after its runner was unregistered, a run
/// waits up to a minute for the runner and is then recorded as outcome::unavailable.
enum class misfire {
  fire_once,  ///< Run once, for the latest missed time within job_config::catch_up.
  skip,       ///< Do not make up for missed runs.
  fire_all,   ///< Make up for every missed run within job_config::catch_up, oldest first, up to 1,000.
};
/// How to handle a run that becomes due while an earlier run of the same job is still in progress.
enum class overlap {
  skip,            ///< Skip the new run and record it as outcome::skipped.
  allow,           ///< Let the runs execute concurrently.
  queue_one,       ///< Start the new run when the earlier one finishes. If several wait, only the latest runs.
  cancel_running,  ///< Ask the earlier run to stop, and start the new run when it has finished.
};
/// Whether a job belongs to the cluster or to a single node.
enum class run_mode {
  once_per_cluster,  ///< Each run executes on one node. The job is replicated and survives restarts.
  /// The job runs on the node that scheduled it and needs no quorum. It is removed when that node stops or its runner
  /// is unregistered.
  local,
};
/// The final status of a job run.
enum class outcome {
  success,  ///< The runner reported success.
  failed,   ///< The runner reported a failure or threw an exception.
  aborted,  ///< The run was cancelled, or the runner gave up.
  /// No active node had the runner, or the assigned node could not start the run. In the second case, another node
  /// tries to run it.
  unavailable,
  skipped,  ///< The run was skipped because of the overlap policy or because the job was paused.
  lost,     ///< The node crashed, stopped, became passive or lost its lease before the run finished.
};

/// A scalar value of a job parameter.
using job_param = std::variant<std::int64_t, double, bool, std::string>;
/// A job's named parameters. Each is a scalar or a list, and the total size is limited to 64 KiB.
using job_params = std::map<std::string, std::variant<job_param, std::vector<job_param>>>;

/// The definition of a job, which is replicated and durable. Equal configurations count as the same version of the job.
struct job_config {
  std::string runner{};  ///< The name of the runner, as passed to job_service::register_runner().
  schedule when{};
  job_params params{};
  misfire on_misfire = misfire::fire_once;
  ms catch_up = std::chrono::hours(1);  ///< A missed run is dropped once it is this much overdue.
  overlap on_overlap = overlap::skip;
  /// If true, a lost run is restarted with the same scheduled time, the next attempt number and a larger fencing token.
  bool rerun_if_lost = false;
  run_mode mode = run_mode::once_per_cluster;
  /// The maximum start delay, which spreads out jobs that are due at the same time. Each job is always delayed by the
  /// same fraction of this value.
  ms jitter{0};
  /// The maximum number of retries of a failed run, up to 99. Retrying stops when the next scheduled run is due.
  std::uint32_t retries = 0;
  /// The backoff before the first retry. It doubles with each retry, up to an hour.
  ms retry_pause = std::chrono::seconds(30);
  friend bool operator==(const job_config&, const job_config&) = default;
};

struct job_terms;
/// Additional settings of a job. They are separate from job_config to preserve binary compatibility.
using job_options = job_terms;
/// Older name of job_options.
struct job_terms {
  std::map<std::string, std::string> tags{};  ///< The job runs only on nodes that have all of these tags (up to 16).
  /// How long a job with no future runs is kept after its last run before it is removed.
  ms keep = std::chrono::hours(7 * 24);
  /// The id of another job, which need not exist yet. This job runs after each successful run of that job. If this is
  /// set, job_config::when can be left unset.
  std::string after{};
  /// The name of a runner to call when a run has failed, was lost or found no node, and will not be retried. It
  /// receives the parameters `job`, `outcome`, `message`, `scheduled` (Unix time in milliseconds), `attempt` and `run`
  /// (the run number for job_service::output()).
  std::string on_failure{};
};

/// Describes the current run to a job's runner.
struct job_run {
  std::string job;
  wall_time scheduled, started;
  std::uint32_t attempt = 1;
  std::uint32_t coalesced = 0;  ///< The number of missed runs that were merged into this one.
  std::uint64_t fence = 0;      ///< The fencing token, which increases with every run of this job.
  job_params params;
  /// A stop token that is triggered when the run is cancelled, the node stops, or the node's lease expires. The runner
  /// should then return promptly. After the lease expires, the cluster considers the run lost.
  std::stop_token stop;
  bool by_hand = false;  ///< True if run_now() started the run. `scheduled` is then the time of that call.
};

/// The result that a runner returns. Create it with one of the functions below. Only the first 255 bytes of the message
/// are stored.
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
  /// Reports that the runner gave up, for example because the run was cancelled.
  static job_result aborted(std::string message = {}) { return {outcome::aborted, std::move(message), {}}; }
  /// Reports that this node could not start the work, so that another node tries.
  static job_result unavailable(std::string message) { return {outcome::unavailable, std::move(message), {}}; }
};

/// One record in a job's run history.
struct run_details {
  wall_time scheduled;
  std::optional<wall_time> started;
  /// The run's duration, measured by its node, or nullopt if it has not finished or never started.
  std::optional<ms> took;
  std::optional<outcome> what;  ///< The outcome, or nullopt while the run is in progress.
  std::uint32_t attempt = 1, coalesced = 0;
  std::uint64_t fence = 0;
  std::string message, node;
  std::uint64_t number = 0;  ///< The run's sequence number in the job's history, starting at 1.
  bool by_hand = false;      ///< True if run_now() started the run.
  bool has_output = false;   ///< True if the run produced output, even if that is no longer retained.
};

/// A job's configuration and current status.
struct job_details {
  std::string id;
  std::string owner;  ///< The node that is running the job or would run it now. Empty if no node can.
  job_config config;
  /// The times of the next and the last run. If `next` is in the past, the run is waiting because all nodes are busy.
  std::optional<wall_time> next, last;
  std::optional<outcome> last_outcome;
  std::uint64_t version = 0;
  bool runnable = false;  ///< True if an active node has registered the job's runner.
  bool paused = false;
};

/// Selects what schedule_job() does if a job with the same id already exists.
enum class if_exists {
  keep,     ///< Leave the existing job unchanged, even if its configuration differs.
  replace,  ///< Replace the job's configuration. An identical configuration changes nothing.
};

// ---- The job service

/// Schedules, runs and inspects jobs. Obtain it from node::jobs(). Thread-safe.
///
/// Blocking calls take up to node_options::call_timeout and can fail with errc::no_quorum, errc::timeout,
/// errc::indeterminate, errc::closed or errc::in_callback. After errc::indeterminate it is safe to retry, except that
/// run_now() and schedule_job() without an id may then take effect twice.
class [[gnu::visibility("default")]] job_service {
 public:
  /// A function that executes one run of a job. It may block.
  using runner = std::function<job_result(const job_run&)>;
  /// Registers a function that runs the jobs whose job_config::runner equals `key`. Destroying the subscription
  /// unregisters it, asks its runs to stop and waits for them. Needs no quorum. Fails with errc::exists if the node
  /// already has a runner with this key, with errc::bad_name if the key is invalid, and with errc::limit if the node
  /// has too many runners.
  ///
  /// Runs execute on `on` if it is given, and otherwise on dedicated threads (see set_concurrency()). Runs of different
  /// jobs execute concurrently, as do runs of one job with overlap::allow. If the runner throws, the run is recorded as
  /// outcome::failed with what() as its message.
  subscription register_runner(std::string_view key, runner, executor on = {});
  subscription register_runner(std::string_view key, runner, executor on, std::error_code&);

  /// Sets how many runs of cluster jobs this node executes at once, from 1 to 1,000 (default 16). Each run has its own
  /// thread. Runners that have an executor do not count toward the limit. Fails with errc::bad_argument if
  /// `concurrency` is out of range, or with errc::closed if the node has stopped.
  void set_concurrency(std::size_t concurrency) { set_places(concurrency); }
  void set_concurrency(std::size_t concurrency, std::error_code & ec) { set_places(concurrency, ec); }
  /// Older name of set_concurrency().
  void set_places(std::size_t);
  void set_places(std::size_t, std::error_code&);

  /// Creates a job. If the id is in use, `if_exists` decides whether that job is kept or replaced. Returns true if
  /// anything changed. The call is atomic, so several nodes may make it at once, and replacing a job neither skips nor
  /// duplicates a run. For a one-time job that is more than job_config::catch_up in the past, it logs a warning and
  /// returns false. Fails with errc::bad_name, errc::bad_cron (thrown as cron_error), errc::bad_argument or
  /// errc::limit.
  bool schedule_job(std::string_view id, const job_config&, if_exists = if_exists::keep);
  bool schedule_job(std::string_view id, const job_config&, if_exists, std::error_code&);
  /// Schedules a job with additional options. The options are part of the job's definition, so replacing the job
  /// without passing them resets them to their defaults.
  bool schedule_job(std::string_view id, const job_config&, const job_options&, if_exists = if_exists::keep);
  bool schedule_job(std::string_view id, const job_config&, const job_options&, if_exists, std::error_code&);
  /// Creates a job with a generated id and returns the id.
  std::string schedule_job(const job_config&);
  std::string schedule_job(const job_config&, std::error_code&);
  std::string schedule_job(const job_config&, const job_options&);
  std::string schedule_job(const job_config&, const job_options&, std::error_code&);
  /// Removes a job from the cluster. Returns false if it does not exist. A run in progress continues.
  bool unschedule(std::string_view id);
  bool unschedule(std::string_view id, std::error_code&);

  /// Pauses a job's schedule. Runs in progress continue. Returns false if the job was already paused. Fails with
  /// errc::not_found if the job does not exist.
  bool pause(std::string_view id);
  bool pause(std::string_view id, std::error_code&);
  /// Resumes a paused job. The times that passed during the pause are recorded as one skipped run. Returns false if the
  /// job was not paused. Fails with errc::not_found if the job does not exist.
  bool resume(std::string_view id);
  bool resume(std::string_view id, std::error_code&);
  /// Triggers one extra run now, even if the job is paused, without changing its schedule. Returns false if the run was
  /// skipped because of overlap::skip. Fails with errc::not_found if the job does not exist, or with errc::no_runner if
  /// no active node has the job's runner.
  bool run_now(std::string_view id);
  bool run_now(std::string_view id, std::error_code&);
  /// Asks the job's active runs to stop and discards its waiting runs. Returns the number of runs affected. Fails with
  /// errc::not_found if the job does not exist.
  std::size_t cancel(std::string_view id);
  std::size_t cancel(std::string_view id, std::error_code&);

  /// Returns a job's configuration and status, or nullopt if it does not exist. A local job hides a cluster job with
  /// the same id. All reads except the `stale_` functions are linearizable.
  std::optional<job_details> details(std::string_view id) const;
  std::optional<job_details> details(std::string_view id, std::error_code&) const;
  /// Returns when the job's last successful run finished, or nullopt if no run has succeeded. Fails with
  /// errc::not_found if the job does not exist.
  std::optional<wall_time> last_success(std::string_view id) const;
  std::optional<wall_time> last_success(std::string_view id, std::error_code&) const;
  /// Returns all jobs, or only those of the given runner, sorted by id.
  std::vector<job_details> jobs(std::string_view runner = {}) const;
  std::vector<job_details> jobs(std::string_view runner, std::error_code&) const;
  /// Returns the job's latest `max` runs (1 to 1,000), newest first. Fails with errc::not_found if the job does not
  /// exist.
  std::vector<run_details> history(std::string_view id, std::size_t max = 10) const;
  std::vector<run_details> history(std::string_view id, std::size_t max, std::error_code&) const;
  /// Returns the output of the run whose run_details::number is `run`, or an empty string if none is retained.
  std::string output(std::string_view id, std::uint64_t run) const;
  std::string output(std::string_view id, std::uint64_t run, std::error_code&) const;

  /// Like jobs() and history(), but read this node's local replica and need no quorum. They fail with errc::unavailable
  /// if the replica may be more than `max_age` out of date.
  stale<std::vector<job_details>> stale_jobs(std::string_view runner = {}, std::optional<ms> max_age = {}) const;
  stale<std::vector<job_details>> stale_jobs(std::string_view runner, std::optional<ms> max_age, std::error_code&)
      const;
  stale<std::vector<run_details>> stale_history(std::string_view id, std::size_t max = 10,
                                                std::optional<ms> max_age = {}) const;
  stale<std::vector<run_details>> stale_history(std::string_view id, std::size_t max, std::optional<ms> max_age,
                                                std::error_code&) const;

  // ---- Asynchronous forms of the functions above (see coterie/async.hpp)
  async_call<bool> async_schedule_job(std::string_view id, const job_config& config, if_exists how = if_exists::keep);
  async_call<bool> async_schedule_job(std::string_view id, const job_config& config, const job_options& options,
                                      if_exists how);
  async_call<std::string> async_schedule_job(const job_config& config, const job_options& options = {});
  async_call<bool> async_unschedule(std::string_view id);
  async_call<bool> async_pause(std::string_view id);
  async_call<bool> async_resume(std::string_view id);
  async_call<bool> async_run_now(std::string_view id);
  async_call<std::size_t> async_cancel(std::string_view id);
  async_call<std::optional<job_details>> async_details(std::string_view id) const;
  async_call<std::optional<wall_time>> async_last_success(std::string_view id) const;
  async_call<std::vector<job_details>> async_jobs(std::string_view of_runner = {}) const;
  async_call<std::vector<run_details>> async_history(std::string_view id, std::size_t max) const;
  async_call<std::string> async_output(std::string_view id, std::uint64_t run) const;
  async_call<stale<std::vector<job_details>>> async_stale_jobs(std::string_view of_runner, std::optional<ms> max_age)
      const;
  async_call<stale<std::vector<run_details>>> async_stale_history(std::string_view id, std::size_t max,
                                                                  std::optional<ms> max_age) const;
  /// These overloads start the call with an Asio completion token. They require coterie/asio.hpp.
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
  auto async_stale_jobs(std::string_view of_runner, std::optional<ms> max_age, auto token) const {
    return async_stale_jobs(of_runner, max_age)(std::move(token));
  }
  auto async_stale_history(std::string_view id, std::size_t max, std::optional<ms> max_age, auto token) const {
    return async_stale_history(id, max, max_age)(std::move(token));
  }

 private:
  friend struct detail::maker;
  explicit job_service(std::shared_ptr<detail::job_core>) noexcept;
  std::shared_ptr<detail::job_core> core_;
};

}  // namespace coterie
