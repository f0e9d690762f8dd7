// Job records: versions, owners, claims, outcomes, histories (docs/services/jobs.md). Each (job, version,
// scheduled time, attempt) is claimed at most once. Computes no times: the leader's entries carry them.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "machine/machine.hpp"
#include "services/jobs/job_lines.hpp"
#include "services/jobs/types.hpp"

namespace coterie::machine {

/// Runs of a session that have not ended.
struct run_count {
  std::size_t all = 0, in_places = 0;  ///< and those that take a place on its node
};

/// The ids of the jobs that a restore or recovery has affected, in order.
struct restored_jobs {
  std::vector<std::string> lost;    ///< They have runs that are recorded as lost, or will be when their sessions end.
  std::vector<std::string> paused;  ///< Their times are due, but cannot be computed without the rules of their zones.
};

class job_table final : public service_state {
 public:
  using commands = job_commands;
  using records = job_records;
  using happenings = job_happenings;

  using map = std::map<std::string, job_record, std::less<>>;
  const map& all() const { return jobs_; }
  /// Returns the number of jobs that cannot be forgotten to make room for new ones.
  std::size_t quota_used() const { return jobs_.size() - done_.size(); }
  const job_record* find(std::string_view id) const;
  /// Like find(), but also returns the record of a removed job that still has runs.
  const job_record* find_with_runs(std::string_view id) const;
  /// Returns an active or abandoned run, or null.
  const job_run_record* find_run(std::string_view id, std::uint64_t fence) const;
  /// Those that run, then those that are due next, then others.
  std::vector<const job_record*> soonest(std::size_t max) const;

  answer schedule(turn&, const schedule_job&, const registry&);
  answer unschedule(turn&, const unschedule_job&);
  answer fire(turn&, const fire_job&, const registry&);
  answer finish(turn&, const finish_run&);
  answer order(turn&, const order_job&, const registry&);
  answer retime(turn&, const retime_jobs&);
  /// Jobs that never run again and were kept long enough, some at a time.
  answer forget(turn&);
  /// When the first of them is to go, by turn::lived.
  std::optional<wall_time> next_forget() const {
    return done_.empty() ? std::nullopt : std::optional(done_.begin()->first);
  }
  /// Its claims end as `what` (lost or aborted) and its jobs have no owner. Those that are not in `begun` are handed
  /// back; null = it is not known which began.
  void end_session(turn&, session_epoch, outcome what, const std::vector<std::uint64_t>* begun);

  // ---- job_times.cpp: after the time was set back ----
  /// What to correct among so many jobs from this id on; those of other zones than UTC come as `zoned`.
  correct_jobs late_ones(const std::string& from, wall_time now, std::size_t look_at, const calendar::zone_set*,
                         retime_jobs& zoned) const;
  void correct(const correct_jobs&);
  /// Owed runs that wait for later times begin at once: nobody knows how much of their pause has passed.
  void set_back(wall_time now);

  // ---- job_times.cpp: time zones ----
  /// Jobs whose next times were worked out by other rules than these; at most so many.
  retime_jobs outdated(wall_time now, const calendar::zone_set*, std::size_t max) const;
  std::vector<std::string_view> time_zones() const override;

  // ---- job_restore.cpp ----
  /// Prepares saved jobs for a new cluster. The old one may have started any run that was due up to the stamp, so those
  /// are recorded as lost. Jobs with rerun_if_lost stay as they are.
  restored_jobs lose_due_runs(turn&, const calendar::zone_set*);

  // ---- what duties go through ----
  using id_set = std::set<std::string_view>;
  /// Runs that a session was given and has not ended.
  run_count runs_of(session_epoch) const;
  /// Returns the runs whose code may be executing in a session, including abandoned ones and those of removed jobs.
  std::vector<const job_run_record*> running_in(session_epoch) const;
  /// Returns the ids that have such runs in any session.
  id_set ids_with_runs() const;
  /// Whether this one of its owed runs may begin, as far as the others are concerned.
  bool may_begin(const job_record&, const job_run_record&) const;
  /// Its runs follow one another, and none is skipped for that.
  static bool waits_for_end(const job_record&);
  /// Jobs with something to begin. Those that need no node for it, as their run before goes on, stand in line "".
  const job_lines& lines() const { return lines_; }
  static std::string line_of(const job_record&);
  /// Returns the runner of the jobs in a line other than "".
  static std::string_view runner_of(std::string_view line) { return line.substr(0, line.find('\0')); }
  /// The same lines, ordered by the time after which a job gives up a run if no node has its runner. Jobs that wait
  /// without a limit are absent, so that they cost the leader nothing.
  const job_lines& deadlines() const { return deadlines_; }
  /// Returns the jobs with a run that was due at `since` or earlier, and has not started.
  std::vector<std::string_view> waiting_since(wall_time since) const;
  /// Since when it may begin something, which is its place in its line; nullopt = only after something else has
  /// happened.
  std::optional<wall_time> ready_from(const job_record&) const;

  /// Jobs whose last time did not end well.
  const id_set& troubled() const { return troubled_; }
  /// Returns the jobs that run after a job that does not exist.
  const id_set& orphans() const { return orphans_; }

  void restore(const job_record&);

  answer execute(turn&, command_body&) override;
  void load(const machine&, const record&) override;
  void loaded(machine&) override;
  void collect(std::vector<write>&) override;
  std::size_t unsaved() const override { return changed_.size(); }
  void add_to(digest_builder&) const override;
  void release(turn&, session_epoch, bool) override {}
  bool owns(session_epoch) const override { return false; }
  void recall_work(turn&, const session_end&) override;
  std::size_t unsaved_large() const override { return unsaved(); }
  void on_activity(turn&, session_epoch, bool takes_work) override;
  void on_superseded(turn& t, session_epoch epoch) override { disown(t, epoch); }
  void on_level_raised(turn&) override;
  void on_time_set_back(turn&, wall_time now) override;
  void prepare(const machine&, command&, const outlook&) const override;
  void add_duties(const machine&, const outlook&, duty_plan&) const override;
  std::optional<wall_time> next_duty(const machine&, wall_time now) const override;
  std::optional<std::string_view> removed_by(const command_body&) const override;
  std::vector<std::string_view> subjects_of(const command_body&) const override;

 private:
  void link(map::const_iterator);
  void unlink(map::const_iterator);
  template <class F>
  void change(map::iterator it, F f) {
    unlink(it);
    f(it->second);
    link(it);
    changed_.mark(it->first);
  }
  static bool claimable(const job_record&, std::optional<wall_time> next, const fire_job&, wall_time latest);
  /// What takes the job back has to wait: a run of it is claimed, and its time comes then (docs/services/jobs.md, "On
  /// time").
  static std::optional<answer> too_early(const job_record&, const turn&);
  /// Its times up to here are due.
  static wall_time due_until(const job_record& job, const turn& t) { return t.stamp - delay_of(job); }
  static bool is_owed(const fire_job& f, const turn& t) {
    return t.level >= level_with::owed_runs && !f.what && !f.owner;
  }
  std::optional<wall_time> owed_from(const job_record&) const;
  std::optional<wall_time> first_deadline(const job_record&) const;
  void reconcile_explicit_hour(const turn&, schedule_job&);
  static bool is_troubled(const job_record&);
  static answer none(const std::string& id);
  static bool is_claimed(const job_record&, wall_time);
  static void note_claim(job_record&, wall_time scheduled);
  void set_time(turn&, const retimed_job&);
  void add(turn&, job_record);
  void remove(turn&, map::iterator);
  static bool is_done(const job_record&);
  static wall_time kept_until(const job_record&);
  void add_run(const job_run_record&);
  void remove_run(const job_run_record&);
  bool settles(const job_record&, const schedule_job&, const turn&, const registry&) const;
  /// Begins a new version, and drops the repeated runs that it no longer asks for.
  static void set_config(job_record&, const job_config&);
  void replace(turn&, map::iterator, const schedule_job&, const registry&);
  // ---- job_runs.cpp ----
  void owe(turn&, map::iterator, const fire_job&, const registry&);
  answer start(turn&, map::iterator, const fire_job&, const registry&);
  answer wait(turn&, map::iterator, const fire_job&);
  answer run(turn&, map::iterator, const registry&);
  static job_run_record run_of(const fire_job&, wall_time stamp);
  static job_run_record owed_run(const fire_job&, wall_time stamp, outcome why);
  void drop_retries(turn&, job_record&);
  fire_job unscheduled_fire(const turn&, map::iterator);
  answer run_unscheduled(turn&, map::iterator, const fire_job&);
  answer pause(turn&, map::iterator);
  answer resume(turn&, map::iterator, const order_job&, const registry&);
  answer cancel(turn&, const std::string& id, bool abandons);
  std::size_t discard_owed(turn&, map::iterator);
  std::size_t stop_runs(turn&, const std::string& id, const std::string& why, bool explicitly = false);
  void pass_over(turn&, job_record&, job_run_record, const std::string& why);
  void end_run(turn&, map::iterator, job_run_record ended);
  void add_to_history(turn&, job_record&, job_run_record&);
  static void store_output(turn&, job_record&, std::uint64_t number, const std::string& text);
  using run_key = bytes (*)(std::string_view job, std::uint64_t number);
  /// Erases the rows that `key` names for the run numbers from `first` to before `end`.
  static void erase_runs(turn&, run_key key, std::string_view job, std::uint64_t first, std::uint64_t end);
  // ---- lingering_runs.cpp ----
  /// Like change(), but also for a removed job, whose record goes with its last run.
  void change_runs(const std::string& id, const std::function<void(job_record&)>&);
  /// Takes a job out of jobs_, and keeps its runs.
  void retire(turn&, map::iterator);
  /// Puts a new job into jobs_, with the runs that its id still has.
  map::iterator adopt_runs(job_record);
  std::size_t abandon_runs(turn&, const std::string& id);
  void mark_drained(turn&, session_epoch);
  /// Ends any run that find_run() returns.
  void close_run(turn&, job_run_record ended);
  // ---- job_outcomes.cpp ----
  std::vector<std::string_view> followers_of(std::string_view id) const;
  bool begins_with_one_time_job(std::string_view id) const;
  std::optional<answer> may_not_follow(const turn&, const schedule_job&) const;
  void on_success(turn&, const std::string& id);
  bool make_room_for_report(turn&, const std::string& prefix);
  /// Within change() of that job: else it might be the one that makes room.
  void on_failure(turn&, const job_record&, const job_run_record&);
  // ---- job_restore.cpp ----
  void record_lost(turn&, job_record&, job_run_record);
  bool lose_owed_runs(turn&, job_record&);
  bool lose_times(turn&, job_record&, const calendar::zone_rules&);
  // ---- job_owners.cpp: the rules below level 4 ----
  answer assign(turn&, const assign_job&, const registry&);
  /// Returns true if the job has no owner, or one that may no longer run it.
  static bool is_free(const job_record&, const turn&, const registry&);
  void set_owner(turn&, map::iterator, session_epoch);
  /// Takes all jobs from the session, or those of one runner.
  void disown(turn&, session_epoch, std::optional<std::string_view> runner = std::nullopt);
  void abolish_owners();

  map jobs_;
  // Removed jobs that still have runs, so the limit on a session's runs bounds them. No id is in both maps.
  map removed_;
  // Derived; the views are of the keys of these maps.
  using time_set = std::set<std::pair<wall_time, std::string_view>>;
  time_set by_next_;
  time_set with_owed_;  // jobs with owed runs that may begin, and from when on
  std::set<std::tuple<session_epoch, std::string_view, std::string_view>> by_owner_;  // owner, runner, job
  id_set troubled_, orphans_;
  std::set<std::pair<std::string_view, std::string_view>> followers_;              // a job, and one that runs after it
  std::set<std::pair<wall_time, std::string_view>> done_;                          // never run again: kept until then
  std::set<std::tuple<std::string_view, std::uint32_t, std::string_view>> zoned_;  // zone, digest of its rules, job
  std::set<std::tuple<session_epoch, std::string_view, std::uint64_t>> running_;   // session, job, fence
  std::map<session_epoch, run_count> runs_;                                        // how many of them
  bool owners_ = true;                                                             // jobs have some: before level 4
  job_lines lines_;                                                                // else
  job_lines deadlines_;
  dirty_keys<std::string> changed_;
};

inline const job_table& jobs_in(const machine& m) { return m.state<job_table>(); }
/// Returns the session that runs the job, or would if it were due now. That is zero for an idle job that requires tags.
session_epoch runs_at(const machine&, const job_record&);
/// Returns true if the job is due, and no node has a free slot for it.
bool waits_for_slot(const machine&, const job_record&, wall_time now);
/// Returns true if a job may be due that the leader has not assigned yet.
bool is_behind(const machine&, wall_time now);

void add_fields(digest_builder&, const job_param&);
void add_fields(digest_builder&, const job_config&);
void add_fields(digest_builder&, const job_run_record&);
void add_fields(digest_builder&, const job_record&);

/// Truncates the message and the output of a run, so that its outcome is never refused for their size.
void fit_to_limits(finish_run&, const limits&);

}  // namespace coterie::machine
