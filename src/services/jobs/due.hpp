// What a job owes at a moment: scheduled times and the misfire policy turned into fires (docs/services/jobs.md, "Missed
// times"). Pure arithmetic on one record. Apply calls nothing that needs an outlook or the rules of a zone.
#pragma once

#include <algorithm>
#include <cstddef>
#include <map>
#include <optional>
#include <string_view>
#include <vector>

#include "machine/duties.hpp"
#include "machine/limits.hpp"
#include "machine/types.hpp"
#include "services/jobs/types.hpp"

namespace coterie::machine {

/// So many fires of one job are on time although they are later, when the leader alone is to blame.
inline constexpr std::size_t late_fires = 5;

/// A due run waits at least this long for its runner, so that a restart of the application is not reported as a
/// failure. A run that has waited this long causes a warning.
inline constexpr milliseconds short_wait{60'000};

/// Fires that one job may owe at once: those of fire_all, and those on time (an interval is at least 100 ms).
inline std::size_t due_limit(const limits& max) { return max.fire_all + 11 + late_fires; }

/// The rules of a schedule's zone; null when they are not there.
const calendar::zone_rules* rules_of(const calendar::schedule&, const calendar::zone_set*);

/// The first time of a job made at `stamp`, strictly after it. A single time that has come already is the next
/// millisecond, unless it is too late by more than catch_up, or by more than default_catch_up if the job sets none.
std::optional<wall_time> first_time(const job_config&, wall_time stamp, const calendar::zone_rules&);

/// The job's times, with its next one as the anchor: that one alone of a single time, whatever was asked for.
const calendar::schedule& times_of(const job_record&);

/// A run whose node is silent may be over: whether the next one overlaps is known when its session has ended.
bool is_unsure(const job_record&, const outlook&);

/// calendar::offset_at() of a time that may be none.
std::chrono::minutes offset_of(const calendar::schedule&, std::optional<wall_time>, const calendar::zone_rules&);

/// The fires that the job owes, oldest first, each valid after the one before it; at most `max` of them. They run on
/// `owner`. Those of a paused job are one fire that is
/// only recorded. None while the job's next time was worked out by other rules than the leader's: see retimed.
std::vector<fire_job> fires_due(const job_record&, session_epoch owner, const outlook&, std::size_t max, const limits&);

/// For a job that is replaced, fires the newest time that has come and only waits for the job's share of its jitter.
/// `next` is the first that is not accounted for.
std::optional<fire_job> fire_delayed(const job_record&, std::optional<wall_time> next, const outlook&);

/// The job's next time, which is to come: claimed ahead, so that it begins on time. None for a job that is busy, or
/// whose times follow one another so soon that it would never be free to be changed.
std::optional<fire_job> fire_ahead(const job_record&, session_epoch owner, const outlook&);

/// Returns how late a run that no runner has started may be, or nullopt if it waits without a limit.
std::optional<milliseconds> max_delay(const job_record&, const job_run_record&);

/// Returns the time after which the job's next time is given up if no node has its runner; nullopt means never.
std::optional<wall_time> runner_deadline(const job_record&);
/// Returns the same for an owed run.
std::optional<wall_time> runner_deadline(const job_record&, const job_run_record&);

/// Returns one record for all times that are past their runner_deadline(), if there are any.
std::optional<fire_job> fire_expired(const job_record&, const outlook&);

/// An owed run comes too late for what the job says of missed times.
bool is_over(const job_record&, const job_run_record&, wall_time now);

/// The job's next time by the leader's rules; nullopt when it was worked out by equal ones, or when it has none.
std::optional<retimed_job> retimed(const job_record&, wall_time now, const calendar::zone_set*);

/// The scheduled time that follows the job's next one, for people who want to see two; nullopt = none.
std::optional<wall_time> time_after_next(const job_record&, const calendar::zone_set*);

}  // namespace coterie::machine
