// Jobs and their runs. Runners are in work_kinds.cpp.
#include <fmt/format.h>

#include "gateway/routes/job_json.hpp"
#include "gateway/routes/listing.hpp"
#include "gateway/routes/serve.hpp"
#include "http/items.hpp"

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

}  // namespace

void serve::list_jobs(exchange& x) {
  reply_page(
      x, wire::list_jobs{"", x.query.text("runner"), x.staleness(), {x.query.text("after"), x.limit()}},
      &wire::job_list::jobs, [](const wire::job_info& j) { return j.job.id; },
      [](const wire::job_info& j) { return http::to_json(j); });
}

void serve::show_job(exchange& x) {
  x.ask(wire::list_jobs{x.name, "", x.staleness()}, [&x](const wire::job_list& l) {
    if (l.jobs.empty()) refuse(errc::not_found, fmt::format("there is no job '{}'", x.name));
    auto j = http::to_json(l.jobs.front());
    j["params"] = json_of_params(l.jobs.front().job.config.params);
    x.reply(with_age(std::move(j), l.as_of));
  });
}

void serve::put_job(exchange& x) {
  if (x.asked.if_none_match.value_or("*") != "*") refuse(errc::bad_argument, "If-None-Match must be * on this route");
  wire::add_job a;
  a.job.id = x.name;
  a.job.config = job_config_of(x.body("job_order"));
  a.job.replace = !x.asked.if_none_match;
  for (const auto* other : {&a.job.config.runner, &a.job.config.after, &a.job.config.on_failure})
    if (!other->empty()) x.check_reach(*other);
  x.ask(std::move(a), [&x](const wire::job_added& j) {
    x.reply({{"id", j.id}, {"version", j.version}, {"changed", j.changed}, {"next", http::json_of(j.next)}});
  });
}

void serve::patch_job(exchange& x) {
  const auto a = x.body("job_patch");
  a.need({"paused"});
  a.flag("paused") ? order_for_job(x, machine::job_order::pause) : start_job(x, machine::job_order::resume);
}

void serve::remove_job(exchange& x) {
  x.ask(wire::remove_job{x.name}, [&x](const wire::done&) { x.reply(); });
}

void serve::list_runs(exchange& x) {
  x.ask(wire::job_history{x.name, x.limit(), x.staleness()}, [&x](const wire::run_list& l) {
    json items;
    for (const auto& run : l.runs) items.push_back(http::to_json(run));
    x.reply(page_of(std::move(items), nullptr, l.as_of));
  });
}

void serve::run_job(exchange& x) { start_job(x, machine::job_order::run); }
void serve::cancel_runs(exchange& x) { order_for_job(x, machine::job_order::cancel); }

}  // namespace coterie::gateway
