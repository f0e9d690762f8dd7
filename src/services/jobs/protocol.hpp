// Requests and responses for jobs. They are plain data, declared as wire/operation.hpp describes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "machine/limits.hpp"
#include "services/jobs/types.hpp"
#include "wire/reading.hpp"
#include "wire/request.hpp"

namespace coterie::wire {

/// Estimates the memory that parameters occupy in a response.
std::size_t response_size(const machine::job_params&);

struct job_added {
  std::string id;
  std::uint64_t version = 0;
  bool changed = false;
  std::optional<wall_time> next, then;

  static constexpr std::size_t payload_size() { return 0; }
};

/// Runs that the order concerns; of pause and resume 1 when something changed.
struct job_ordered {
  std::uint64_t count = 0;
};

/// Empty: it printed nothing, or that is not kept any more.
struct job_output_text {
  std::string text;

  static constexpr std::size_t payload_size() { return 0; }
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

  std::size_t payload_size() const { return jobs.size() * described_item; }
};

struct run_out {
  machine::job_run_record run;
  std::string node;
};

/// Newest first.
struct run_list {
  std::vector<run_out> runs;
  std::optional<wire::as_of> as_of{};

  std::size_t payload_size() const { return runs.size() * described_item; }
};

/// Start it now.
struct run_job {
  machine::job_run_record run;
  machine::job_params params;
  std::int64_t deadline_raw_ns = 0;
  bool local = false;  ///< the job is this node's own: no lease ends it

  static constexpr std::size_t payload_size() { return 0; }
};

/// Its lease is over or the node passivates: request stop.
struct stop_job {
  std::string job;
  std::uint64_t fence = 0;
  bool abandoned = false;  ///< The run has ended for the cluster, and only occupies its slot.

  static constexpr std::size_t payload_size() { return 0; }
};

struct job_success {
  std::string id;
  wall_time last;       ///< zero = it had none
  milliseconds age{0};  ///< of that, or else of the job
};

/// Of jobs that run more than once; the first 10 000.
struct job_successes {
  std::vector<job_success> jobs;

  static constexpr std::size_t payload_size() { return 0; }
};

struct schedule_times {
  std::vector<wall_time> times;

  static constexpr std::size_t payload_size() { return 0; }
};

/// These let wire/parts.hpp read the list page by page.
inline auto& items(job_list& l) { return l.jobs; }
inline const std::string& name_of(const job_info& j) { return j.job.id; }

using job_responses = type_list<job_added, job_ordered, job_output_text, job_list, run_list, run_job, stop_job,
                                job_successes, schedule_times>;
template <listed_in<job_responses> T>
struct response_list<T> : job_responses {};

// ---- requests ------------------------------------------------------------------------------------------------------

std::size_t size_of_params(const machine::job_params&);

/// Returns when each recurring job last succeeded, from this node's local state.
struct get_successes {
  using response_type = job_successes;
  static constexpr operation traits() { return {access_mode::read, prerequisite::none, admitted::while_stopping}; }
};

/// Schedules a job. If its id is empty, the node generates one.
struct add_job {
  machine::schedule_job job;
  bool local = false;  ///< a job of this node alone: it ends with the process, or with its runner

  using response_type = job_added;
  static constexpr operation traits() { return {access_mode::write, prerequisite::log, admitted::normally}; }
  std::size_t payload_size() const { return size_of_params(job.config.params); }
};

/// Removes a job. In this request and the following ones, a local job of this node takes precedence.
struct remove_job {
  std::string id;

  using response_type = done;
  static constexpr operation traits() { return {access_mode::write, prerequisite::log, admitted::normally}; }
};

/// Pauses, resumes or runs a job, or cancels or abandons its runs.
struct order_job {
  std::string id;
  machine::job_order what{};

  using response_type = job_ordered;
  operation traits() const {
    return operation(access_mode::write, prerequisite::log, admitted::normally).from_level(machine::level_of(what));
  }
};

/// Returns the output of the run with this number. The read is linearizable unless `stale` is set.
struct job_output {
  std::string id;
  std::uint64_t number = 0;
  std::optional<staleness> stale{};

  using response_type = job_output_text;
  static constexpr operation traits() { return {access_mode::read, prerequisite::log, admitted::normally}; }
};

/// Lists jobs; an empty `id` or `runner` matches all. The read is linearizable unless `stale` is set.
struct list_jobs {
  std::string id, runner;
  std::optional<staleness> stale{};
  page part{};

  using response_type = job_list;
  static constexpr operation traits() { return {access_mode::read, prerequisite::log, admitted::normally}; }
  /// Each job of a list comes with its parameters. A single job counts as small, so that it never waits for memory.
  std::size_t response_limit() const {
    return id.empty() ? page_size_of(part.max, described_item + machine::limits().params_bytes) : described_item;
  }
};

/// Lists a job's recent runs. The read is linearizable unless `stale` is set.
struct job_history {
  std::string id;
  std::uint32_t max = 10;
  std::optional<staleness> stale{};

  using response_type = run_list;
  static constexpr operation traits() { return {access_mode::read, prerequisite::log, admitted::normally}; }
  std::size_t response_limit() const { return page_size_of(max, described_item); }
};

/// Registers a runner on this node, and then streams run_job until the call is cancelled.
struct add_runner {
  std::string runner;
  bool apart = false;       ///< its runs take none of the node's places
  bool local_only = false;  ///< It gets only the runs of this node's local jobs.
  bool bounded = false;     ///< It kills a run that ignores a stop request, so a stopping node waits longer for it.

  using response_type = done;
  static constexpr operation traits() { return {access_mode::write, prerequisite::none, admitted::normally}; }
};

/// Sets how many jobs this node runs concurrently, from 1 to 1,000.
struct set_places {
  std::uint32_t places = machine::usual_places;

  using response_type = done;
  static constexpr operation traits() {
    return {access_mode::write, prerequisite::none, admitted::normally, "it is the node's setting job-concurrency"};
  }
};

/// Records the outcome of a run.
struct finish_job {
  machine::finish_run run;

  using response_type = done;
  static constexpr operation traits() { return {access_mode::write, prerequisite::log, admitted::always}; }
};

/// Computes the first `max` times of a schedule that are later than `from`.
struct get_schedule_times {
  calendar::schedule when;
  wall_time from;
  std::uint32_t max = 1;

  using response_type = schedule_times;
  static constexpr operation traits() { return {access_mode::read, prerequisite::none, admitted::normally}; }
};

using job_requests = type_list<get_successes, add_job, remove_job, order_job, job_output, list_jobs, job_history,
                               add_runner, set_places, finish_job, get_schedule_times>;
template <listed_in<job_requests> T>
struct request_list<T> : job_requests {};

}  // namespace coterie::wire
