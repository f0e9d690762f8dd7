// Jobs and their runs. Runners are in work_kinds.cpp.
#include <algorithm>

#include <fmt/format.h>

#include "calendar/crontab_times.hpp"
#include "gateway/exchange.hpp"
#include "gateway/routes/job_json.hpp"
#include "gateway/routes/listing.hpp"
#include "gateway/routes/table.hpp"
#include "machine/limits.hpp"
#include "render/items.hpp"
#include "render/job_definition.hpp"
#include "services/jobs/protocol.hpp"

namespace coterie::gateway {

namespace {

void order_for_job(exchange& x, machine::job_order what) {
  x.ask(wire::order_job{x.name, what}, [&x](const auto& o) { x.reply({{"count", o.count}}); });
}

/// A token with prefixes may start only jobs whose runner it reaches.
void start_job(exchange& x, machine::job_order what) {
  if (x.who.names.empty()) return order_for_job(x, what);
  x.ask(wire::list_jobs{x.name, ""}, [&x, what](const wire::job_list& l) {
    if (l.jobs.empty()) refuse(errc::not_found, fmt::format("there is no job '{}'", x.name));
    x.check_reach(l.jobs.front().job.config.runner);
    order_for_job(x, what);
  });
}

void list_jobs(exchange& x) {
  reply_page(
      x, wire::list_jobs{"", x.query.text("runner"), x.staleness(), {x.query.text("after"), x.limit()}},
      &wire::job_list::jobs, [](const wire::job_info& j) { return j.job.id; },
      [](const wire::job_info& j) { return render::to_json(j); });
}

void show_job(exchange& x) {
  x.ask(wire::list_jobs{x.name, "", x.staleness()}, [&x](const wire::job_list& l) {
    if (l.jobs.empty()) refuse(errc::not_found, fmt::format("there is no job '{}'", x.name));
    auto j = render::to_json(l.jobs.front());
    const auto definition = render::definition_of(l.jobs.front().job.config);
    for (const auto* name : {"params", "except"})
      if (definition.contains(name)) j[name] = definition[name];
    j["definition"] = definition;
    x.reply(with_age(std::move(j), l.as_of));
  });
}

json with_cron_warning(json reply, std::string_view cron) {
  if (auto warning = calendar::cron_warning(cron); !warning.empty()) reply["warning"] = std::move(warning);
  return reply;
}

void put_job(exchange& x) {
  if (x.asked.if_none_match.value_or("*") != "*") refuse(errc::bad_argument, "If-None-Match must be * on this route");
  if (x.asked.if_none_match && x.query.flag("replace"))
    refuse(errc::bad_argument, "'replace' cannot be combined with If-None-Match, which keeps an existing job");
  wire::add_job a;
  a.job.id = x.name;
  const auto body = x.body("job_order");
  a.job.config = job_config_of(body);
  a.job.replace = !x.asked.if_none_match;
  a.job.no_rerun = a.job.replace && !x.query.flag("replace");
  for (const auto* other : {&a.job.config.runner, &a.job.config.after, &a.job.config.on_failure})
    if (!other->empty()) x.check_reach(*other);
  x.ask(std::move(a), [&x, cron = body.text("cron")](const wire::job_added& j) {
    x.reply(with_cron_warning(
        {{"id", j.id}, {"version", j.version}, {"changed", j.changed}, {"next", render::json_of(j.next)}}, cron));
  });
}

void patch_job(exchange& x) {
  const auto a = x.body("job_patch");
  a.need({"paused"});
  a.flag("paused") ? order_for_job(x, machine::job_order::pause) : start_job(x, machine::job_order::resume);
}

void remove_job(exchange& x) {
  x.ask(wire::remove_job{x.name}, [&x](const wire::done&) { x.reply(); });
}

void list_runs(exchange& x) {
  x.ask(wire::job_history{x.name, x.limit(), x.staleness()}, [&x](const wire::run_list& l) {
    json items;
    for (const auto& run : l.runs) items.push_back(render::to_json(run));
    x.reply(page_of(std::move(items), nullptr, l.as_of));
  });
}

void reply_output(exchange& x, const wire::run_out& r) {
  x.ask(wire::job_output{x.name, r.run.number}, [&x, r](const wire::job_output_text& output) {
    if (output.text.empty() && r.run.output > 0)
      refuse(errc::not_found, fmt::format("the output of this run of '{}' is no longer retained", x.name));
    json j;
    j["run"] = render::to_json(r);
    render::put_bytes(j, "output", output.text);
    x.reply(j);
  });
}

void show_output(exchange& x) {
  const auto fence = x.query.has("fence") ? std::optional(x.query.number("fence")) : std::nullopt;
  const auto all_runs = static_cast<std::uint32_t>(machine::limits().history_per_job);
  x.ask(wire::job_history{x.name, all_runs}, [&x, fence](const wire::run_list& l) {
    // A skipped run has an outcome, but no fencing token.
    const auto found = std::ranges::find_if(l.runs, [&](const wire::run_out& r) {
      return r.run.what && r.run.fence != 0 && (!fence || r.run.fence == *fence);
    });
    if (found == l.runs.end())
      refuse(errc::not_found, fmt::format("the job '{}' has no finished run{}", x.name,
                                          fence ? fmt::format(" with fencing token {}", *fence) : ""));
    reply_output(x, *found);
  });
}

void list_schedule_times(exchange& x) {
  const auto a = x.body("schedule_query");
  a.need({"from"});
  if (int(a.has("cron")) + int(a.has("every_ms")) + int(a.has("at")) != 1)
    refuse(errc::bad_argument, "invalid schedule: specify exactly one of 'cron', 'every_ms' and 'at'");
  x.ask(wire::get_schedule_times{schedule_from(a), *a.time("from"), a.number<std::uint32_t>("count", 1)},
        [&x, cron = a.text("cron")](const wire::schedule_times& found) {
          auto times = json::array();
          for (const auto t : found.times) times.push_back(rfc3339(t));
          x.reply(with_cron_warning({{"times", std::move(times)}}, cron));
        });
}

void run_job(exchange& x) { start_job(x, machine::job_order::run); }
void cancel_runs(exchange& x) {
  order_for_job(x, x.query.flag("abandon") ? machine::job_order::abandon : machine::job_order::cancel);
}

}  // namespace

std::span<const route> job_routes() {
  // clang-format off
  static constexpr route rows[] = {
      {.method = "GET", .path = "jobs", .needs = role::read, .serve = list_jobs,
       .help = "List the jobs.", .options = "runner after limit stale max_age_ms", .answer = "job_list"},
      {.method = "GET", .path = "jobs/", .needs = role::read, .serve = show_job,
       .help = "Get a job and its definition.", .options = "stale max_age_ms", .answer = "job"},
      {.method = "PUT", .path = "jobs/", .needs = role::write, .serve = put_job,
       .help = "Create or update a job.", .options = "replace If-None-Match", .required = "body", .body = "job_order",
       .answer = "job_added",
       .session = session_use::optional},
      {.method = "PATCH", .path = "jobs/", .needs = role::write, .serve = patch_job,
       .help = "Pause or resume a job.", .required = "body", .body = "job_patch", .answer = "counted",
       .session = session_use::optional},
      {.method = "DELETE", .path = "jobs/", .needs = role::write, .serve = remove_job,
       .help = "Delete a job and its history. An active run continues, and blocks a new job with this id.",
       .status = 204, .session = session_use::optional},
      {.method = "GET", .path = "runs/", .needs = role::read, .serve = list_runs,
       .help = "List a job's recent runs.", .options = "limit stale max_age_ms", .answer = "run_list"},
      {.method = "POST", .path = "runs/", .needs = role::write, .serve = run_job,
       .help = "Run a job now.", .answer = "counted", .status = 202, .session = session_use::optional},
      {.method = "DELETE", .path = "runs/", .needs = role::write, .serve = cancel_runs,
       .help = "Ask a job's active runs to stop, even if the job was removed.", .options = "abandon",
       .answer = "counted", .status = 202, .session = session_use::optional},
      {.method = "GET", .path = "output/", .needs = role::read, .serve = show_output,
       .help = "Get the output of a job's latest finished run, or of the run that has the fencing token `fence`.",
       .options = "fence", .answer = "run_output"},
      {.method = "POST", .path = "schedule", .needs = role::read, .serve = list_schedule_times,
       .help = "Compute the next times of a schedule, without creating a job.", .required = "body",
       .body = "schedule_query",
       .answer = "schedule_times"},
  };
  // clang-format on
  return rows;
}

}  // namespace coterie::gateway
