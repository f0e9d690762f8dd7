#include "services/jobs/service.hpp"

#include <algorithm>
#include <iterator>

#include <fmt/format.h>

#include "base/overloaded.hpp"
#include "base/time_text.hpp"
#include "services/jobs/due.hpp"
#include "services/jobs/schedule_times.hpp"

namespace coterie::engine {
namespace {

std::string time_text(wall_time t) { return rfc3339(std::chrono::floor<std::chrono::seconds>(t)); }

const char* counter_of(machine::outcome o) {
  switch (o) {
    case machine::outcome::success:
      return "job_runs.succeeded";
    case machine::outcome::failed:
      return "job_runs.failed";
    case machine::outcome::aborted:
      return "job_runs.aborted";
    case machine::outcome::unavailable:
      return "job_runs.unavailable";
    case machine::outcome::skipped:
      return "job_runs.skipped";
    case machine::outcome::lost:
      return "job_runs.lost";
  }
  return "job_runs.unknown";
}

wire::response added_response(const std::string& id, const machine::answer& a, const machine::machine& m,
                              const calendar::zone_set* zones) {
  wire::job_added out{id, a.value, a.value2 != 0, {}, {}};
  if (const auto j = jobs_in(m).all().find(id); j != jobs_in(m).all().end()) {
    out.next = j->second.next;
    out.then = machine::time_after_next(j->second, zones);
  }
  return out;
}

}  // namespace

void job_service::on_call(const admitted_call& c, wire::request& r) {
  visit_in(requests(), r,
           overloaded{
               [&](wire::add_job& x) { add(c, std::move(x)); },
               [&](const wire::remove_job& x) {
                 if (local.has(x.id)) return local.remove(c.id, x.id);
                 k.submit(c, machine::unschedule_job{x.id}, respond_done());
               },
               [&](const wire::order_job& x) {
                 if (local.takes(x)) return local.order(c.id, x.id, x.what);
                 const auto respond = [](const committed_write& w) { return wire::job_ordered{w.answer.value}; };
                 k.submit(c, machine::order_job{x.id, x.what}, {respond});
               },
               [&](const wire::get_schedule_times& x) {
                 auto times = next_schedule_times(k.ctx, x);
                 times ? k.ctx.reply(c.id, std::move(*times)) : k.ctx.reply(c.id, times.error());
               },
               [&](const wire::get_successes&) { lists.successes(c.id, k.replica); },
               [&](const wire::add_runner& x) { calls.add_runner(c.id, x); },
               [&](const wire::set_places& x) { calls.set_places(c.id, x); },
               [&](const wire::finish_job& x) { calls.finish(c.id, x); },
               [&](const wire::list_jobs& x) { list(c, x); },
               [&](const wire::job_history& x) {
                 if (local.has(x.id)) return local.history(c.id, x);
                 k.serve(c, x.stale, [this, x](const ready_read& read) {
                   lists.begin_history(read.id, x, read.as_of, *k.replica);
                 });
               },
               [&](const wire::job_output& x) {
                 if (local.has(x.id)) return local.output(c.id, x);
                 k.serve(c, x.stale, [this, x](const ready_read& read) { lists.begin_output(read.id, x, *k.replica); });
               },
           });
}

void job_service::add(const admitted_call& c, wire::add_job x) {
  auto& job = x.job;
  if (job.id.empty()) {
    const auto low = k.ctx.random.next(), high = k.ctx.random.next();
    job.id = fmt::format("job-{:016x}{:016x}", high, low);
  }
  if (x.local) return local.add(c.id, std::move(job));
  const auto respond = [this, id = job.id](const committed_write& w) {
    return added_response(id, w.answer, w.state, k.ctx.zones.get());
  };
  intake.add(c, std::move(job), {respond});
}

void job_service::list(const admitted_call& c, const wire::list_jobs& x) {
  if (!local.has(x.id))
    return k.serve(c, x.stale,
                   [this, x](const ready_read& read) { lists.list(read.id, x, read.as_of, k.replica->machine()); });
  wire::job_list found;
  std::ranges::copy_if(local.list(x.runner), std::back_inserter(found.jobs),
                       [&](const auto& i) { return i.job.id == x.id; });
  k.ctx.reply(c.id, std::move(found));
}

void job_service::on_applied(const applied_command& a) {
  const bool may_free_slot =
      holds_alternative<machine::register_runner>(a.body) || holds_alternative<machine::set_places>(a.body);
  if (may_free_slot || holds_alternative<machine::order_job>(a.body)) k.leadership.wake_duties();
  // An abandoned run frees its slot without a happening.
  if (holds_alternative<machine::finish_run>(a.body)) wake_waiting_jobs();
}

void job_service::on_happening(const machine::happening& h) {
  if (const auto* x = get_if<machine::session_opened>(&h); x != nullptr && x->session.epoch == k.session.epoch())
    return calls.on_session();
  if (const auto* x = get_if<machine::session_ended>(&h)) return calls.on_ended(x->epoch);
  if (const auto* x = get_if<machine::run_claimed>(&h)) return calls.on_claimed(*x);
  if (const auto* x = get_if<machine::run_cancelled>(&h)) return calls.on_cancelled(*x);
  if (const auto* x = get_if<machine::run_finished>(&h)) {
    calls.on_finished(*x);
    wake_waiting_jobs();
  }
}

void job_service::wake_waiting_jobs() {
  if (k.replica->leading() && is_behind(k.replica->machine(), k.replica->time())) k.leadership.wake_duties();
}

void job_service::enter(work_stage stage) {
  using enum work_stage;
  if (stage == activating) calls.open();
  if (stage == draining || stage == passive || stage == stopping) calls.close(refusal_in(stage).message);
  if (stage == interrupted || stage == stopping) calls.ask_to_stop();
}

pending_work job_service::pending(work_stage stage) const {
  return {.running = !(stage == work_stage::overdue ? calls.has_told_all() : calls.idle()),
          .bounded = calls.has_bounded_run()};
}

void job_service::announce(const machine::happening& h) {
  visit_in(machine::job_happenings(), h,
           overloaded{
               [&](const machine::run_claimed& x) {
                 k.events.say("job.started", {{"job", x.run.job},
                                              {"node", k.names.of(x.run.node)},
                                              {"instance", x.run.instance},
                                              {"scheduled", time_text(x.run.scheduled)},
                                              {"attempt", std::to_string(x.run.attempt)},
                                              {"fence", std::to_string(x.run.fence)}});
               },
               [&](const machine::run_waits& x) {
                 k.events.say("job.waits", {{"job", x.run.job}, {"scheduled", time_text(x.run.scheduled)}});
               },
               [&](const machine::run_cancelled& x) {
                 k.events.say("job.cancelled", {{"job", x.run.job},
                                                {"node", k.names.of(x.run.node)},
                                                {"fence", std::to_string(x.run.fence)},
                                                {"reason", x.run.message}});
               },
               [&](const machine::job_paused& x) {
                 k.events.say(x.paused ? "job.paused" : "job.resumed", {{"job", x.id}});
               },
               [&](const machine::run_finished& x) {
                 k.ctx.stats.add(counter_of(*x.run.what));
                 std::map<std::string, std::string> f{{"job", x.run.job},
                                                      {"scheduled", time_text(x.run.scheduled)},
                                                      {"attempt", std::to_string(x.run.attempt)},
                                                      {"coalesced", std::to_string(x.run.coalesced)},
                                                      {"outcome", x.run.what ? machine::to_string(*x.run.what) : ""},
                                                      {"message", x.run.message},
                                                      {"instance", x.run.instance},
                                                      {"node", x.run.node ? k.names.of(x.run.node) : ""}};
                 if (x.run.took) f["took_ms"] = std::to_string(static_cast<std::uint64_t>(x.run.took->count()));
                 k.events.say("job.finished", f);
               },
               [&](const machine::job_changed& x) {
                 k.events.say(x.removed ? "job.removed" : "job.changed", {{"job", x.id}});
               },
               [&](const machine::job_retimed& x) {
                 const auto& [id, version, before, next, offset, rules] = x.job;
                 if (next != before)
                   k.events.say("job.retimed", {{"job", id},
                                                {"before", before ? time_text(*before) : ""},
                                                {"next", next ? time_text(*next) : ""}});
               },
               [&](const machine::job_assigned& x) {
                 k.events.say("job.assigned", {{"job", x.id}, {"node", x.owner ? k.names.of(x.owner) : ""}});
               },
           });
}

}  // namespace coterie::engine
