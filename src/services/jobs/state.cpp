// Connects jobs to the state machine: see machine/service_state.hpp.
#include "base/overloaded.hpp"
#include "services/jobs/jobs.hpp"
#include "services/jobs/placement.hpp"

namespace coterie::machine {

answer job_table::execute(turn& t, command_body& body) {
  return visit_in(commands(), body,
                  overloaded{
                      [&](const register_runner& c) { return t.who.register_runner(t, c.runner, c.slots); },
                      [&](const unregister_runner& c) {
                        auto result = t.who.unregister_runner(t, c.runner);
                        if (result.ok()) disown(t, t.session, c.runner);
                        return result;
                      },
                      [&](const set_places& c) { return t.who.give_places(t, c.places, c.apart, c.hung); },
                      [&](schedule_job& c) {
                        reconcile_explicit_hour(t, c);
                        return schedule(t, c, t.who);
                      },
                      [&](const unschedule_job& c) { return unschedule(t, c); },
                      [&](const order_job& c) { return order(t, c, t.who); },
                      [&](const assign_job& c) { return assign(t, c, t.who); },
                      [&](const fire_job& c) { return fire(t, c, t.who); },
                      [&](const finish_run& c) { return finish(t, c); },
                      [&](const forget_jobs&) { return forget(t); },
                      [&](const retime_jobs& c) { return retime(t, c); },
                      [&](const correct_jobs& c) {
                        correct(c);
                        t.globals.correct_from = c.next_id;
                        return done();
                      },
                  });
}

void job_table::recall_work(turn& t, const session_end& end) {
  end_session(t, end.epoch, end.expired || t.level >= level_with::owed_runs ? outcome::lost : outcome::aborted,
              end.started);
}

void job_table::on_activity(turn& t, session_epoch epoch, bool takes_work) {
  if (takes_work) return;
  disown(t, epoch);
  mark_drained(t, epoch);
}

void job_table::on_level_raised(turn& t) {
  if (t.level >= level_with::job_places) abolish_owners();
}

void job_table::on_time_set_back(turn& t, wall_time now) {
  set_back(now);
  if (!jobs_.empty()) t.globals.correct_from = jobs_.begin()->first;
}

// A job that is created again restarts at version 1, so a duty for the removed job could be mistaken for one of its
// own.
std::optional<std::string_view> job_table::removed_by(const command_body& c) const {
  const auto* removal = get_if<unschedule_job>(&c);
  return removal != nullptr ? std::optional<std::string_view>(removal->id) : std::nullopt;
}

std::vector<std::string_view> job_table::subjects_of(const command_body& duty) const {
  std::vector<std::string_view> ids;
  if (const auto* c = get_if<fire_job>(&duty)) ids.push_back(c->id);
  if (const auto* c = get_if<retime_jobs>(&duty))
    for (const auto& job : c->jobs) ids.push_back(job.id);
  if (const auto* c = get_if<correct_jobs>(&duty))
    for (const auto& job : c->jobs) ids.push_back(job.id);
  return ids;
}

session_epoch runs_at(const machine& m, const job_record& job) {
  if (!job.running.empty()) return job.running.back().session;
  if (!job.config.tags.empty()) return {};
  const auto& runner = job.config.runner;
  return node_places(jobs_in(m), m.who()).best(job.id, runner, m.who().owners(runner), {});
}

bool waits_for_slot(const machine& m, const job_record& job, wall_time now) {
  const auto from = jobs_in(m).ready_from(job);
  return from && *from + misfire_tolerance < now && !job_table::line_of(job).empty() && m.runnable(job.config.runner);
}

bool is_behind(const machine& m, wall_time now) {
  const auto& heads = jobs_in(m).lines().heads();
  return !heads.empty() && heads.begin()->first <= now;
}

void job_table::load(const machine& m, const record& r) {
  if (m.globals().level >= level_with::job_places) abolish_owners();
  if (const auto* job = get_if<job_record>(&r)) restore(*job);
}

void job_table::loaded(machine& m) {
  if (m.globals().level >= level_with::job_places) abolish_owners();
}

void add_fields(digest_builder& d, const job_param& p) {
  d.add(p.index());
  if (const auto* s = std::get_if<std::string>(&p)) return d.add(std::string_view(*s));
  if (const auto* real = std::get_if<double>(&p)) return d.add(*real);
  if (const auto* b = std::get_if<bool>(&p)) return d.add(*b);
  d.add(std::get<std::int64_t>(p));
}

void add_fields(digest_builder& d, const job_config& c) {
  d.add(c.runner);
  d.add(c.when.index());
  if (const auto* s = std::get_if<calendar::cron_schedule>(&c.when))
    d.add(s->expression, s->zone, s->dst.gap, s->dst.overlap);
  if (const auto* s = std::get_if<calendar::interval_schedule>(&c.when)) d.add(s->every, s->first);
  if (const auto* s = std::get_if<calendar::once_schedule>(&c.when)) d.add(s->at);
  const auto& within = calendar::bounds_of(c.when);
  d.add(within.begin, within.end);
  for (const auto& day : within.except) d.add(calendar::number_of(day));
  d.add(c.params.size());
  for (const auto& [name, value] : c.params) {
    d.add(name);
    d.add(value.index());
    if (const auto* one = std::get_if<job_param>(&value)) {
      d.add(*one);
      continue;
    }
    const auto& list = std::get<std::vector<job_param>>(value);
    d.add(list.size());
    for (const auto& p : list) d.add(p);
  }
  d.add(c.on_misfire, c.catch_up.value_or(default_catch_up), c.on_overlap, c.rerun_if_lost, c.jitter, c.retries,
        c.retry_pause, c.keep, c.after, c.on_failure);
  for (const auto& [key, value] : c.tags) d.add(key, value);
  if (c.catch_up == default_catch_up) d.add('h');
}

void add_fields(digest_builder& d, const job_run_record& r) {
  d.add(r.job, r.number, r.version, r.scheduled, r.attempt, r.coalesced, r.fence, r.session, r.node, r.claimed);
  d.add(r.started, r.took, r.what, r.message, r.by_hand, r.cancelled, r.retry, r.not_before, r.apart, r.follows);
  if (r.follows_once) d.add('o');
  if (!r.instance.empty()) d.add(r.instance);
  if (r.cancelled_explicitly) d.add('x');
  if (r.interrupted_at != wall_time()) d.add(r.interrupted_at, r.removed, r.drained);
}

void add_fields(digest_builder& d, const job_record& r) {
  d.add('j', r.id, r.config, r.version, r.owner, r.next, r.last, r.last_outcome, r.history_first, r.history_count,
        r.created, r.running.size(), r.owed.size());
  for (const auto& run : r.running) d.add(run);
  for (const auto& run : r.owed) d.add(run);
  for (const auto& run : r.abandoned) d.add('a', run);
  if (r.removed) d.add('r');
  for (const auto& range : r.claimed) d.add('t', range.first, range.last);
  d.add(milliseconds(r.offset), r.rules, r.paused, r.by_hand, r.recorded, r.succeeded, r.outputs_first);
}

}  // namespace coterie::machine
