// Jobs: code that runs at certain times, each time once in the whole cluster. docs/services/jobs.md has the exact
// promises.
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

// ---- when ----------------------------------------------------------------------------------------------------------

/// When a time comes that the clocks of its zone leave out, for they are set forward.
enum class dst_gap {
  shift,          ///< as much later: 02:30 comes at 03:30
  skip,           ///< not on that day
  at_transition,  ///< when the clocks are set forward: 02:30 comes at 03:00
};
/// When a time comes that the clocks of its zone show twice, for they are set back.
enum class dst_overlap {
  automatic,  ///< twice if second, minute or hour holds `*`, `-` or `/`, otherwise the first time only
  first,
  both,
};

/// A day without runs: a date, or one of each year, as December / 25.
using day_off = std::variant<std::chrono::year_month_day, std::chrono::month_day>;

/// At the times of a cron expression in Quartz's grammar: `second minute hour day-of-month month day-of-week [year]`.
struct cron_schedule {
  std::string expression{};
  std::string zone = "UTC";  ///< a name of the system's time zone database, as Europe/Berlin; in any case
  dst_gap gap = dst_gap::shift;
  dst_overlap overlap = dst_overlap::automatic;
  std::optional<wall_time> begin{}, end{};  ///< no time before `begin`, none from `end` on
  std::vector<day_off> except{};            ///< in that zone; at most 366
  friend bool operator==(const cron_schedule&, const cron_schedule&) = default;
};
using cron = cron_schedule;

/// At first + k * every: no drift, and a failover keeps the grid. At least 100 ms.
struct interval {
  ms every{};
  std::optional<wall_time> first{};  ///< nothing = when it is scheduled
  std::optional<wall_time> end{};    ///< no time from then on
  std::vector<day_off> except{};     ///< in UTC
  friend bool operator==(const interval&, const interval&) = default;
};

/// One time.
struct once {
  std::optional<wall_time> at{};  ///< nothing = when it is scheduled
  friend bool operator==(const once&, const once&) = default;
};

using schedule = std::variant<cron_schedule, interval, once>;

/// The first time strictly after `after`; nothing = never. A schedule without a beginning of its own begins at `after`.
/// Asks no node; for a zone other than UTC it reads this machine's time zone database ($TZDIR, or /usr/share/zoneinfo).
/// Throws cron_error (with the position) or bad_argument, also for an unknown zone.
[[gnu::visibility("default")]] std::optional<wall_time> next_run(const schedule&, wall_time after);
[[gnu::visibility("default")]] std::optional<wall_time> next_run(const schedule&, wall_time after, std::error_code&);

// ---- what ----------------------------------------------------------------------------------------------------------

/// Due times that nobody could claim within a second: no majority, no leader, or no node to run them was there. After
/// an outage, or after the runner was unregistered, they wait up to a minute for it and are then outcome::unavailable.
enum class misfire {
  fire_once,  ///< the newest one inside catch_up runs; job_run::coalesced says how many it stands for
  skip,       ///< they are lost
  fire_all,   ///< each one inside catch_up runs, oldest first, at most 1 000
};
/// A fire while an earlier run of the job is still under way.
enum class overlap {
  skip,            ///< it is recorded as outcome::skipped
  allow,           ///< both run
  queue_one,       ///< it waits for the end of that run; of several the newest does, and the others are skipped
  cancel_running,  ///< that run is asked to stop, and this one waits for its end
};
/// Where a job runs.
enum class run_mode {
  once_per_cluster,  ///< each time on one node; the job is replicated, and outlives restarts
  local,             ///< on the node that schedules it, without a majority, until that ends or its runner goes
};
enum class outcome {
  success,
  failed,
  aborted,      ///< cancelled, or given up by its runner
  unavailable,  ///< no active node had the runner, or the one that was to run it did not begin: then another does
  skipped,      ///< by the overlap policy
  lost,         ///< its node died, stopped, became passive or lost its lease before the run came to its end
};

using job_param = std::variant<std::int64_t, double, bool, std::string>;
/// By name, single values or lists; 64 KiB together.
using job_params = std::map<std::string, std::variant<job_param, std::vector<job_param>>>;

/// What a job is. Replicated and durable; equal configurations are the same version of a job.
struct job_config {
  std::string runner{};  ///< the key that nodes register by register_runner
  schedule when{};
  job_params params{};
  misfire on_misfire = misfire::fire_once;
  ms catch_up = std::chrono::hours(1);  ///< how long a missed time still counts
  overlap on_overlap = overlap::skip;
  bool rerun_if_lost = false;  ///< a run that was lost is started again: same time, next attempt, larger fence
  run_mode mode = run_mode::once_per_cluster;
  /// Each run begins up to so much later, a job always by the same share of it: so jobs of one time spread.
  ms jitter{0};
  std::uint32_t retries = 0;  ///< how often a run that failed is started again, at most 99, until the next time comes
  ms retry_pause = std::chrono::seconds(30);  ///< before the first retry; then twice as long each time, up to an hour
  friend bool operator==(const job_config&, const job_config&) = default;
};

struct job_terms;
/// What else a job may say. Apart from job_config, whose size programs have that were built before.
using job_options = job_terms;
/// Older name of job_options.
struct job_terms {
  std::map<std::string, std::string> tags{};  ///< only nodes with all of these run it; up to 16
  ms keep = std::chrono::hours(7 * 24);       ///< a job that never runs again is removed so long after its last run
  /// It runs after each success of that job, which need not be there yet. Then job_config::when may be left as it is.
  std::string after{};
  /// A runner that is called when a time of the job has failed, was lost or found no node, and is not tried again. Its
  /// parameters are `job`, `outcome`, `message`, `scheduled` (ms since 1970), `attempt`, and `run` (for output()).
  std::string on_failure{};
};

/// One run, as its runner sees it.
struct job_run {
  std::string job;
  wall_time scheduled, started;
  std::uint32_t attempt = 1;
  std::uint32_t coalesced = 0;  ///< missed times that this run stands for
  std::uint64_t fence = 0;      ///< larger than that of each earlier run of this job
  job_params params;
  /// Requested when the run is cancelled, when the node stops, and when its lease ends: then it is not the cluster's
  /// any more.
  std::stop_token stop;
  bool by_hand = false;  ///< by run_now: `scheduled` is when that was called
};

/// How a run ended. `what` is success, failed, aborted, or unavailable: this node was not able to begin it, and another
/// one gets it. Of the message the first 255 bytes are kept.
struct [[nodiscard("the runner has to return it")]] job_result {
  outcome what = outcome::success;
  std::string message{};
  std::string output{};  ///< for job_service::output; the last 16 KiB are kept, of the job's newest 20 runs
  /// The usual ways to end.
  static job_result success(std::string message = {}) { return {outcome::success, std::move(message), {}}; }
  static job_result failed(std::string message) { return {outcome::failed, std::move(message), {}}; }
  static job_result aborted(std::string message = {}) { return {outcome::aborted, std::move(message), {}}; }
  static job_result unavailable(std::string message) { return {outcome::unavailable, std::move(message), {}}; }
};

/// One line of a job's history.
struct run_details {
  wall_time scheduled;
  std::optional<wall_time> started;
  std::optional<ms> took;       ///< by the clock of the node that ran it; nothing = it has not ended, or never began
  std::optional<outcome> what;  ///< nothing = it is running
  std::uint32_t attempt = 1, coalesced = 0;
  std::uint64_t fence = 0;
  std::string message, node;
  std::uint64_t number = 0;  ///< its place in the history, from 1
  bool by_hand = false;      ///< by run_now
  bool has_output = false;   ///< it gave some, which may not be kept any more
};

/// A job and where it stands.
struct job_details {
  std::string id;
  std::string owner;  ///< the node that runs it, or would if it were due now; empty = none can
  job_config config;
  std::optional<wall_time> next, last;  ///< a `next` that has passed waits, as all nodes are busy
  std::optional<outcome> last_outcome;
  std::uint64_t version = 0;
  bool runnable = false;  ///< an active node has its runner
  bool paused = false;
};

/// What schedule_job does when there is a job of that id.
enum class if_exists {
  keep,     ///< nothing, whatever its configuration
  replace,  ///< gives it this configuration; an equal one changes nothing
};

// ---- the service ---------------------------------------------------------------------------------------------------

/// The jobs of the cluster, seen from one node. Thread-safe. Calls that wait take up to node_options::call_timeout and
/// fail with no_quorum, timeout, indeterminate (safe to repeat), closed or in_callback. Runs themselves may wait as
/// they like.
class [[gnu::visibility("default")]] job_service {
 public:
  using runner = std::function<job_result(const job_run&)>;
  /// This node can run the jobs of that runner, until the subscription ends; its destructor asks the runs under way to
  /// stop and waits for them. Needs no majority. Fails with exists when the node has the runner already, bad_name,
  /// limit.
  ///
  /// Runs have threads of their own, as many as set_places() says; or they go to `on`. Runs of
  /// different jobs (and with overlap::allow of one job) come at the same time. What a runner throws is
  /// outcome::failed with what() as the message.
  subscription register_runner(std::string_view key, runner, executor on = {});
  subscription register_runner(std::string_view key, runner, executor on, std::error_code&);

  /// So many runs of the cluster's jobs this node takes at once, 1 to 1 000, each on a thread of its own; 16 unless it
  /// is set. Those of runners with an executor do not count. Fails with bad_argument, closed.
  void set_concurrency(std::size_t concurrency) { set_places(concurrency); }
  void set_concurrency(std::size_t concurrency, std::error_code & ec) { set_places(concurrency, ec); }
  /// Older name of set_concurrency().
  void set_places(std::size_t);
  void set_places(std::size_t, std::error_code&);

  /// Creates the job, or leaves or replaces the one of that id; true when something was changed. One entry of the log:
  /// several nodes may call it at once, and a replaced job neither misses nor doubles a time. A single time that passed
  /// longer than catch_up ago makes no job: false, and a warning. Fails with bad_name, cron_error, bad_argument, limit.
  bool schedule_job(std::string_view id, const job_config&, if_exists = if_exists::keep);
  bool schedule_job(std::string_view id, const job_config&, if_exists, std::error_code&);
  /// The same with more to say. Such options are part of the job: a call without them means the usual ones.
  bool schedule_job(std::string_view id, const job_config&, const job_options&, if_exists = if_exists::keep);
  bool schedule_job(std::string_view id, const job_config&, const job_options&, if_exists, std::error_code&);
  /// The same under a generated id, which is returned.
  std::string schedule_job(const job_config&);
  std::string schedule_job(const job_config&, std::error_code&);
  std::string schedule_job(const job_config&, const job_options&);
  std::string schedule_job(const job_config&, const job_options&, std::error_code&);
  /// Removes it on all nodes; false when there is none. A run under way goes on.
  bool unschedule(std::string_view id);
  bool unschedule(std::string_view id, std::error_code&);

  /// While a job is paused its times pass, and are recorded as one skipped run when it is resumed. Runs under way go
  /// on. False: it was so already. These and the next two fail with not_found.
  bool pause(std::string_view id);
  bool pause(std::string_view id, std::error_code&);
  bool resume(std::string_view id);
  bool resume(std::string_view id, std::error_code&);
  /// Runs it once, now, also while it is paused; its schedule stays. False: a run is under way, and by overlap::skip
  /// this one is skipped. Fails with no_runner when no active node has its runner.
  bool run_now(std::string_view id);
  bool run_now(std::string_view id, std::error_code&);
  /// Asks its runs to stop, and drops those that wait. How many there were.
  std::size_t cancel(std::string_view id);
  std::size_t cancel(std::string_view id, std::error_code&);

  /// One job; nothing = there is none. Linearizable, as the others below. This node's own jobs come before the others.
  std::optional<job_details> details(std::string_view id) const;
  std::optional<job_details> details(std::string_view id, std::error_code&) const;
  /// When its last run ended that had success; nothing = none had. Fails with not_found.
  std::optional<wall_time> last_success(std::string_view id) const;
  std::optional<wall_time> last_success(std::string_view id, std::error_code&) const;
  /// All jobs, or those of one runner, by id.
  std::vector<job_details> jobs(std::string_view runner = {}) const;
  std::vector<job_details> jobs(std::string_view runner, std::error_code&) const;
  /// The newest runs first, 1 to 1 000. Fails with not_found.
  std::vector<run_details> history(std::string_view id, std::size_t max = 10) const;
  std::vector<run_details> history(std::string_view id, std::size_t max, std::error_code&) const;
  /// What a run gave as job_result::output, by run_details::number; empty when nothing is kept.
  std::string output(std::string_view id, std::uint64_t run) const;
  std::string output(std::string_view id, std::uint64_t run, std::error_code&) const;

  /// The two as this node has them, without a majority. They fail with `unavailable` when that may be older than
  /// max_age.
  stale<std::vector<job_details>> stale_jobs(std::string_view runner = {}, std::optional<ms> max_age = {}) const;
  stale<std::vector<job_details>> stale_jobs(std::string_view runner, std::optional<ms> max_age, std::error_code&)
      const;
  stale<std::vector<run_details>> stale_history(std::string_view id, std::size_t max = 10,
                                                std::optional<ms> max_age = {}) const;
  stale<std::vector<run_details>> stale_history(std::string_view id, std::size_t max, std::optional<ms> max_age,
                                                std::error_code&) const;

  // ---- without a thread that waits (coterie/async.hpp)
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
  /// The same with a completion token (coterie/asio.hpp).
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
