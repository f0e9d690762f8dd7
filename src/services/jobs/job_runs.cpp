// Runs applied: claimed, made to wait, asked to stop, ended, begun again. Computes no times and reads no clock.
#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "machine/check.hpp"
#include "machine/machine.hpp"
#include "services/jobs/due.hpp"
#include "services/jobs/jobs.hpp"
#include "services/jobs/placement.hpp"

namespace coterie::machine {
namespace {

constexpr milliseconds longest_retry_pause{3'600'000};

template <class Runs>
auto owed_before(Runs& owed, const fire_job& f) {
  return std::find_if(owed.begin(), owed.end(), [&](const job_run_record& run) {
    return f.version == run.version && f.scheduled == run.scheduled && f.attempt == run.attempt + 1 &&
           f.by_hand == run.by_hand;
  });
}

void set_next(job_record& job, const fire_job& f) {
  job.next = f.next;
  job.offset = f.offset;
}

/// The pause for a run that so many nodes gave back. There is none at first: another node may have what one lacks.
milliseconds pause_before_next(std::uint32_t attempt) {
  constexpr milliseconds first{500}, longest{60'000};
  return attempt < 2 ? milliseconds(0) : std::min(longest, first * (1 << std::min(attempt - 2, 10u)));
}

/// Each pause is twice as long as the one before, up to an hour, unless the job wants longer ones.
milliseconds pause_before(std::uint32_t retry, const job_config& c) {
  auto pause = c.retry_pause;
  for (; retry > 1 && pause < longest_retry_pause; --retry) pause *= 2;
  return std::min(pause, std::max(longest_retry_pause, c.retry_pause));
}

/// A drain refuses locks, so it may have caused a failure that a crash would have turned into a rerun.
bool is_interrupted(const turn& t, const finish_run& c, const job_config& job) {
  const bool is_draining = t.level >= level_with::drained_runs && (c.draining || !t.who.takes_work(t.session));
  return c.cut_off || (is_draining && c.what == outcome::failed && job.rerun_if_lost);
}

}  // namespace

job_run_record job_table::run_of(const fire_job& f, wall_time stamp) {
  job_run_record run;
  run.job = f.id;
  run.version = f.version;
  run.scheduled = f.scheduled;
  run.attempt = f.attempt;
  run.coalesced = f.coalesced;
  run.claimed = stamp;
  run.what = f.what;
  run.by_hand = f.by_hand;
  run.follows = f.follows;
  return run;
}

/// To be claimed as the first attempt later.
job_run_record job_table::owed_run(const fire_job& f, wall_time stamp, outcome why) {
  auto run = run_of(f, stamp);
  run.attempt = 0;
  run.what = why;
  return run;
}

/// A newer time takes the place of what failed before it, and from level 4 on of what no node was able to begin.
void job_table::drop_retries(turn& t, job_record& job) {
  if (job.config.on_overlap == overlap_policy::allow) return;
  const bool each = t.level < level_with::job_places || job.config.on_misfire == misfire_policy::fire_all;
  const auto goes = [&](const job_run_record& run) {
    const bool refused = run.what == outcome::unavailable && run.attempt > 1 && run.not_before > t.stamp;
    return run.what == outcome::failed || (refused && !each && !run.by_hand);
  };
  for (const auto& run : job.owed)
    if (goes(run)) on_failure(t, job, run);
  std::erase_if(job.owed, goes);
}

// ---- what may begin ------------------------------------------------------------------------------------------------

// May this first attempt be claimed or recorded, given the job's next time? Next times only rise, so no tuple is
// claimed twice.
bool job_table::claimable(const job_record& job, std::optional<wall_time> next, const fire_job& f, wall_time latest) {
  const bool recorded_as = !f.what || *f.what == outcome::unavailable || *f.what == outcome::skipped;
  return f.attempt == 1 && !f.by_hand && f.version == job.version && f.paused == job.paused && next &&
         f.scheduled >= *next && f.scheduled <= latest && (!f.next || *f.next > f.scheduled) && recorded_as;
}

bool job_table::waits_for_end(const job_record& job) {
  return job.config.on_overlap == overlap_policy::queue_one || job.config.on_overlap == overlap_policy::cancel_running;
}

// Who skips what overlaps does so with times, and not with work that it owes, from level 4 on.
bool job_table::may_begin(const job_record& job, const job_run_record& owed) const {
  const bool one_by_one = owners_ ? waits_for_end(job) : job.config.on_overlap != overlap_policy::allow;
  return (!job.paused || (owed.by_hand && !owed.follows)) && (!one_by_one || job.running.empty());
}

std::optional<wall_time> job_table::owed_from(const job_record& job) const {
  std::optional<wall_time> first;
  for (const auto& run : job.owed)
    if (may_begin(job, run) && (!first || run.not_before < *first)) first = run.not_before;
  return first;
}

bool job_table::is_troubled(const job_record& job) {
  return job.last_outcome && *job.last_outcome != outcome::success && *job.last_outcome != outcome::aborted;
}

// The node may begin it before it hears of anything else, and one that was handed back begins elsewhere. After a time
// that was set back nobody waits for long.
std::optional<answer> job_table::too_early(const job_record& job, const turn& t) {
  const auto left = job.last ? *job.last + delay_of(job) - t.stamp : milliseconds(0);
  if (t.level < level_with::job_claims || left <= milliseconds(0) || left > t.max.claim_ahead) return std::nullopt;
  auto wait = refuse(
      errc::unavailable,
      fmt::format("the job '{}' cannot be changed while one of its runs is about to begin: retry the call", job.id));
  wait.value = static_cast<std::uint64_t>(left.count());
  return wait;
}

answer job_table::none(const std::string& id) {
  return refuse(errc::not_found, fmt::format("there is no job '{}': see coterie job list", id));
}

// ---- begins --------------------------------------------------------------------------------------------------------

answer job_table::fire(turn& t, const fire_job& f, const registry& who) {
  const auto it = jobs_.find(f.id);
  if (it == jobs_.end()) return none(f.id);
  const auto& job = it->second;
  const auto owed = owed_before(job.owed, f);
  const bool again =
      owed != job.owed.end() && (!f.what || (t.level >= level_with::owed_runs && *f.what == outcome::skipped));
  // Ahead of its time it is claimed only where nothing of its job is under way: what that means for it is known later.
  const bool may_be_ahead = t.level >= level_with::job_claims && !f.what && job.running.empty();
  const auto latest = due_until(job, t) + (may_be_ahead ? t.max.claim_ahead : milliseconds(0));
  // A new leader may have proposed this before it had applied the claim of the earlier run.
  const bool is_deferred = t.level >= level_with::late_jobs && defers_on_overlap(job.config) && !job.running.empty();
  if (again ? !may_begin(job, *owed) : job.paused || is_deferred)
    return refuse(
        errc::held,
        fmt::format("a new run cannot start, because the job '{}' is paused or its previous run has not finished",
                    f.id));
  if (!again && (f.attempt != 1 || !claimable(job, job.next, f, latest)))
    return refuse(
        errc::not_found,
        fmt::format("this run of the job '{}' is no longer due: a node has already started it, or the job has changed",
                    f.id));
  // What only waits for the run before, or is skipped for it, needs no node.
  const bool goes_on = !owners_ && !job.running.empty() && job.config.on_overlap != overlap_policy::allow;
  if (!f.what && !goes_on && ((owners_ && job.owner != f.owner) || !who.may_own(f.owner, job.config.runner)))
    return refuse(
        errc::not_owner,
        fmt::format(
            "the run was not started: the job '{}' is assigned to another node, or the chosen node cannot run it",
            f.id));
  return start(t, it, f, who);
}

// Claims the fire or records it; overlap is decided here, in the entry of the claim (docs/services/jobs.md, "Overlap").
answer job_table::start(turn& t, map::iterator it, const fire_job& f, const registry& who) {
  const auto& job = it->second;
  const auto before = owed_before(job.owed, f);
  const bool owed = before != job.owed.end();
  if (t.level >= level_with::job_claims && !owed && is_claimed(job, f.scheduled)) {
    change(it, [&](job_record& j) { set_next(j, f); });
    return refuse(
        errc::not_found,
        fmt::format(
            "this run of the job '{}' was already started before the clock was set back, so it is not started again",
            f.id));
  }
  if (!f.what && !owed && waits_for_end(job) && !job.running.empty()) return wait(t, it, f);
  auto run = run_of(f, t.stamp);
  if (owed) {
    run.retry = before->retry;
    run.follows = before->follows;
    run.follows_once = before->follows_once;
  }
  const bool is_given_up = owed && run.what && lacks_runner(*before);
  if (!run.what && job.config.on_overlap == overlap_policy::skip && !job.running.empty()) {
    run.what = outcome::skipped;
    run.message = "the run before is not finished";
  } else if (!run.what && job.running.size() >= t.max.running_per_job) {
    run.what = outcome::skipped;
    run.message = fmt::format("{} runs are not finished", job.running.size());
  } else if (run.what == outcome::unavailable) {
    run.message = cut_text(fmt::format("no active node has runner '{}'", job.config.runner), t.max.message_bytes);
  } else if (run.what == outcome::skipped) {
    run.message = job.paused ? "paused" : run.follows ? "no node began it in time" : "missed";
  }
  if (!run.what) {
    run.fence = t.next_fence();
    run.session = f.owner;
    run.node = who.session(f.owner)->node;
    if (t.level >= level_with::run_instances) run.instance = t.state.instance_of(f.owner);
    run.apart = t.level >= level_with::job_places && is_apart(*who.session(f.owner), job.config.runner);
    add_run(run);
  }
  change(it, [&](job_record& j) {
    if (t.level >= level_with::job_outcomes) j.succeeded = last_success(j).value_or(wall_time());
    if (!owed) {
      if (t.level >= level_with::job_claims) note_claim(j, f.scheduled);
      set_next(j, f);
      j.last = f.scheduled;
      drop_retries(t, j);
    } else {
      j.owed.erase(owed_before(j.owed, f));
    }
    add_to_history(t, j, run);
    if (!run.what)
      j.running.push_back(run);
    else if (!j.paused)
      j.last_outcome = run.what;
    if (run.what == outcome::unavailable || is_given_up) on_failure(t, j, run);
  });
  const auto fence = run.fence;
  const auto begins = owed ? t.stamp : run.scheduled + delay_of(job);
  if (run.what)
    t.happened.emplace_back(run_finished{std::move(run)});
  else
    t.happened.emplace_back(run_claimed{std::move(run), job.config.runner, job.config.params, begins});
  return done(fence);
}

// A job that is replaced owes this run. The run is claimed when it is certain who runs it.
void job_table::owe(turn& t, map::iterator it, const fire_job& f, const registry& who) {
  if (it->second.owed.size() >= t.max.running_per_job) {
    auto skipped = f;
    skipped.what = outcome::skipped;
    start(t, it, skipped, who);
    return;
  }
  const bool again = is_claimed(it->second, f.scheduled);  // before the time was set back
  change(it, [&](job_record& job) {
    if (!again) {
      note_claim(job, f.scheduled);
      job.last = f.scheduled;
      auto run = owed_run(f, t.stamp, outcome::unavailable);
      run.not_before = t.stamp + std::clamp(run.scheduled + delay_of(job) - t.stamp, milliseconds(0), delay_of(job));
      job.owed.push_back(std::move(run));
    }
    set_next(job, f);
  });
}

// Until no run is under way. Of several such times the newest begins then.
answer job_table::wait(turn& t, map::iterator it, const fire_job& f) {
  bool waits = true;
  change(it, [&](job_record& job) {
    if (!f.by_hand) {
      note_claim(job, f.scheduled);
      set_next(job, f);
      job.last = f.scheduled;
      drop_retries(t, job);
    }
    const auto older = std::ranges::find(job.owed, outcome::skipped, &job_run_record::what);
    if (older != job.owed.end()) {
      pass_over(t, job, *older, "a newer time took its place");
      job.last_outcome = outcome::skipped;
      job.owed.erase(older);
    }
    waits = job.owed.size() < t.max.running_per_job;
    if (waits)
      job.owed.push_back(owed_run(f, t.stamp, outcome::skipped));
    else
      pass_over(t, job, run_of(f, t.stamp), fmt::format("{} runs wait already", job.owed.size()));
  });
  if (!waits) return done(0);
  t.happened.emplace_back(run_waits{it->second.owed.back()});
  if (it->second.config.on_overlap == overlap_policy::cancel_running) stop_runs(t, f.id, "the next run is due");
  return done(1);
}

/// An owed run that has no line of its own in the history, and will never begin.
void job_table::pass_over(turn& t, job_record& job, job_run_record run, const std::string& why) {
  run.attempt = 1;
  run.what = outcome::skipped;
  run.message = why;
  add_to_history(t, job, run);
  t.happened.emplace_back(run_finished{std::move(run)});
}

// ---- ends ----------------------------------------------------------------------------------------------------------

// Writes the run's line of the history. A run without a number gets the next one, and the oldest line goes when there
// are too many.
void job_table::add_to_history(turn& t, job_record& job, job_run_record& run) {
  if (t.level >= level_with::forgotten_jobs) job.recorded = t.lived;
  if (run.number == 0) {
    run.number = job.history_first + job.history_count++;
    if (job.history_count > t.max.history_per_job) {
      t.data.emplace_back(erase{history_key(job.id, job.history_first++)});
      --job.history_count;
    }
  }
  if (run.number >= job.history_first) t.data.emplace_back(put{run});
}

answer job_table::finish(turn& t, const finish_run& c) {
  const auto* job = find_with_runs(c.id);
  if (job == nullptr) return none(c.id);
  const auto* at = find_run(c.id, c.fence);
  if (at == nullptr)
    return refuse(
        errc::not_found,
        fmt::format("the job '{}' has no such run: the run has already finished or was recorded as lost", c.id));
  if (at->session != t.session)
    return refuse(errc::not_owner, fmt::format("this run of the job '{}' belongs to another session: only the node "
                                               "session that started a run can report its outcome",
                                               c.id));
  auto run = *at;
  run.what = c.what;
  // What the cluster interrupted is lost, unless it may be tried again as a failure.
  if (is_interrupted(t, c, job->config) && !run.cancelled &&
      (c.what == outcome::aborted || (c.what == outcome::failed && run.retry >= job->config.retries)))
    run.what = outcome::lost;
  const auto message = run.cancelled && !c.message.empty() ? run.message + ": " + c.message
                       : run.cancelled                     ? run.message
                                                           : c.message;
  run.message = cut_text(message, t.max.message_bytes);
  if (c.what != outcome::unavailable) {
    run.started = c.started;
    run.took = c.took;
  }
  if (!c.output.empty() && !at->removed && !at->what) {  // Other runs no longer write to a history.
    run.output = static_cast<std::uint32_t>(c.output.size());
    store_output(t, jobs_.at(c.id), run.number, c.output);  // end_run() marks the job as changed.
  }
  close_run(t, std::move(run));
  return done();
}

// Only a run with output deletes older output. A run that ends late keeps its own until the next such run.
void job_table::store_output(turn& t, job_record& job, std::uint64_t number, const std::string& text) {
  t.data.emplace_back(put{job_output_record{job.id, number, text}});
  const auto first = number - std::min<std::uint64_t>(number, t.max.outputs_per_job - 1);
  erase_runs(t, output_key, job.id, job.outputs_first, first);
  job.outputs_first = std::min(std::max(job.outputs_first, first), number);
}

// A range costs the store a read, so it is used only in place of many keys.
void job_table::erase_runs(turn& t, run_key key, std::string_view job, std::uint64_t first, std::uint64_t end) {
  constexpr std::uint64_t max_keys = 32;
  if (end > first + max_keys) return void(t.data.emplace_back(erase_range{key(job, first), key(job, end)}));
  for (auto number = first; number < end; ++number) t.data.emplace_back(erase{key(job, number)});
}

// A run that was told to stop may have come to its end all the same.
void job_table::end_run(turn& t, map::iterator it, job_run_record run) {
  remove_run(run);
  if (run.cancelled && run.what != outcome::success && run.what != outcome::lost) run.what = outcome::aborted;
  // The leader may have assigned the run before it learned of a hung handler. Such a run continues to wait for a slot.
  const bool lacked_slot =
      run.what == outcome::unavailable && node_places(*this, t.who).is_blocked(run.session, it->second.config.runner);
  change(it, [&](job_record& job) {
    std::erase_if(job.running, [&](const auto& r) { return r.fence == run.fence; });
    if (!lacked_slot) job.last_outcome = run.what;
    add_to_history(t, job, run);
    const bool newer_waits =
        waits_for_end(job) && std::ranges::find(job.owed, outcome::skipped, &job_run_record::what) != job.owed.end();
    const bool retried = run.what == outcome::failed && run.retry < job.config.retries && !newer_waits;
    const bool wanted =
        run.what == outcome::unavailable || retried || (run.what == outcome::lost && job.config.rerun_if_lost);
    if (run.what == outcome::success && t.level >= level_with::job_outcomes) job.succeeded = t.stamp;
    if (run.cancelled || run.what == outcome::success || run.what == outcome::aborted) return;
    // Attempts that never started do not use up the retries, which have their own limit.
    const bool goes_on =
        t.level >= level_with::late_jobs && (retried || (run.what == outcome::unavailable && !max_delay(job, run)));
    if (!wanted || (run.attempt >= t.max.attempts && !goes_on) || job.owed.size() >= t.max.running_per_job)
      return on_failure(t, job, run);
    auto again = run;
    if (retried) {
      ++again.retry;
      again.not_before = t.stamp + pause_before(again.retry, job.config);
    } else if (!run.by_hand && run.version == job.version) {  // it was claimed ahead, and its time is to come
      // The log's time may have been set back since.
      again.not_before =
          t.stamp + std::clamp(run.scheduled + delay_of(job) - t.stamp, milliseconds(0), t.max.claim_ahead);
    }
    if (lacked_slot) again.what.reset();
    if (t.level >= level_with::job_places && run.what == outcome::unavailable)
      again.not_before = std::max(again.not_before, lacked_slot ? t.stamp : t.stamp + pause_before_next(run.attempt));
    // The oldest first: behind a thousand times that are to be made up for it would wait for all of them.
    const auto later = [&](const job_run_record& r) {
      return t.level >= level_with::job_places && r.scheduled > again.scheduled;
    };
    const auto at = std::ranges::find_if(job.owed, later);
    job.owed.insert(at, std::move(again));
  });
  const bool succeeded = run.what == outcome::success;
  t.happened.emplace_back(run_finished{std::move(run)});
  if (succeeded) on_success(t, it->first);
}

std::vector<const job_run_record*> job_table::running_in(session_epoch epoch) const {
  std::vector<const job_run_record*> out;
  for (auto it = running_.lower_bound({epoch, {}, 0}); it != running_.end() && std::get<0>(*it) == epoch; ++it)
    out.push_back(find_run(std::get<1>(*it), std::get<2>(*it)));
  return out;
}

void job_table::end_session(turn& t, session_epoch epoch, outcome what, const std::vector<std::uint64_t>* begun) {
  std::vector<job_run_record> ended;
  for (const auto* run : running_in(epoch)) ended.push_back(*run);
  for (auto& run : ended) {
    const bool began = begun == nullptr || std::find(begun->begin(), begun->end(), run.fence) != begun->end();
    run.what = began ? what : outcome::unavailable;
    if (!began) run.message = "its node had no session any more when it was to begin";
    close_run(t, std::move(run));
  }
  disown(t, epoch);
}

// ---- orders --------------------------------------------------------------------------------------------------------

answer job_table::order(turn& t, const order_job& c, const registry& who) {
  if (c.what == job_order::cancel || c.what == job_order::abandon) return cancel(t, c.id, c.what == job_order::abandon);
  const auto it = jobs_.find(c.id);
  if (it == jobs_.end()) return none(c.id);
  switch (c.what) {
    case job_order::pause:
      return pause(t, it);
    case job_order::resume:
      return resume(t, it, c, who);
    case job_order::run:
      return run(t, it, who);
    case job_order::cancel:
    case job_order::abandon:
      break;
  }
  return refuse(errc::bad_argument, "internal error: the job operation is unknown; report this as a bug in coterie");
}

answer job_table::pause(turn& t, map::iterator it) {
  if (it->second.paused) return done(0);
  if (auto wait = too_early(it->second, t)) return *wait;
  change(it, [](job_record& job) { job.paused = true; });
  t.happened.emplace_back(job_paused{it->first, true});
  return done(1);
}

// The times that came meanwhile are recorded first, as paused ones.
answer job_table::resume(turn& t, map::iterator it, const order_job& c, const registry& who) {
  if (!it->second.paused) return done(0);
  for (const auto& f : c.paused)
    if (f.what == outcome::skipped && it->second.next == c.before &&
        claimable(it->second, it->second.next, f, due_until(it->second, t)))
      start(t, it, f, who);
  if (it->second.next && *it->second.next <= due_until(it->second, t)) {
    auto wait = refuse(
        errc::unavailable,
        fmt::format("the job '{}' changed concurrently, or the leader has no rules for its time zone: retry the call",
                    c.id));
    wait.value = 100;
    return wait;
  }
  change(it, [&](job_record& job) {
    job.paused = false;
    for (auto& run : job.owed) run.not_before = std::min(run.not_before, t.stamp);
  });
  t.happened.emplace_back(job_paused{it->first, false});
  return done(1);
}

answer job_table::run(turn& t, map::iterator it, const registry& who) {
  const auto& job = it->second;
  if (!who.runnable(job.config.runner))
    return refuse(errc::no_runner,
                  fmt::format("no active node has runner '{}': start a node that registers this job runner",
                              cut_text(job.config.runner, t.max.message_bytes)));
  if (job.owed.size() >= t.max.running_per_job)
    return refuse(errc::limit,
                  fmt::format("{} runs of the job '{}' are already waiting, which is the limit: retry later",
                              job.owed.size(), it->first));
  return run_unscheduled(t, it, unscheduled_fire(t, it));
}

fire_job job_table::unscheduled_fire(const turn& t, map::iterator it) {
  const auto& job = it->second;
  fire_job f{.id = it->first, .version = job.version, .scheduled = t.stamp, .owner = {}, .what = {}, .next = {}};
  f.by_hand = true;
  // Two of one moment differ.
  if (job.by_hand >= t.stamp && job.by_hand < t.stamp + milliseconds(1'000))
    f.scheduled = job.by_hand + milliseconds(1);
  change(it, [&](job_record& j) { j.by_hand = f.scheduled; });
  return f;
}

// Overlap is decided here, as for a scheduled time; what may begin does as soon as the leader has claimed it.
answer job_table::run_unscheduled(turn& t, map::iterator it, const fire_job& f) {
  const auto& job = it->second;
  if (!job.running.empty() && waits_for_end(job)) return wait(t, it, f);
  const bool skipped = !job.running.empty() && job.config.on_overlap == overlap_policy::skip;
  change(it, [&](job_record& j) {
    if (skipped)
      pass_over(t, j, run_of(f, t.stamp), "the run before is not finished");
    else
      j.owed.push_back(owed_run(f, t.stamp, outcome::unavailable));
  });
  return done(skipped ? 0 : 1);
}

answer job_table::cancel(turn& t, const std::string& id, bool abandons) {
  const auto* job = find_with_runs(id);
  if (job == nullptr) return none(id);
  if (abandons && job->abandoned.size() + job->running.size() > t.max.running_per_job)
    return refuse(errc::limit,
                  fmt::format("{} abandoned runs of the job '{}' are still executing: restart their processes",
                              job->abandoned.size(), id));
  const auto waiting = job->removed ? 0 : discard_owed(t, jobs_.find(id));
  return done(waiting + (abandons ? abandon_runs(t, id)
                                  : stop_runs(t, id, "cancelled", t.level >= level_with::aborted_cancellations)));
}

std::size_t job_table::discard_owed(turn& t, map::iterator it) {
  const auto n = it->second.owed.size();
  change(it, [&](job_record& job) {
    for (auto& run : std::exchange(job.owed, {}))
      if (run.attempt == 0) pass_over(t, job, std::move(run), "cancelled");
  });
  return n;
}

std::size_t job_table::stop_runs(turn& t, const std::string& id, const std::string& why, bool explicitly) {
  std::vector<job_run_record> told;
  change_runs(id, [&](job_record& job) {
    for (auto& run : job.running) {
      if (explicitly ? run.cancelled_explicitly : run.cancelled) continue;
      if (t.level >= level_with::lingering_runs && !run.cancelled) run.interrupted_at = t.stamp;
      run.cancelled = true;
      run.cancelled_explicitly = explicitly;
      run.message = why;
      told.push_back(run);
    }
  });
  const auto n = told.size();
  for (auto& run : told) t.happened.emplace_back(run_cancelled{std::move(run)});
  return n;
}

}  // namespace coterie::machine
