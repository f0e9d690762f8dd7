#include "gateway/routes/job_json.hpp"

#include <utility>

#include <fmt/format.h>

#include "calendar/crontab_times.hpp"
#include "render/job_definition.hpp"

namespace coterie::gateway {

namespace {

machine::job_params params_from(const json* all) {
  if (all == nullptr) return {};
  auto params = render::parse_params(*all);
  if (!params) refuse(params.error().code, params.error().message);
  return std::move(*params);
}

std::vector<calendar::day_off> excluded_days(const arguments& a) {
  std::vector<calendar::day_off> days;
  for (const auto& text : a.texts("except")) {
    const auto day = render::parse_day(text);
    if (!day)
      refuse(errc::bad_argument,
             fmt::format("invalid date '{:.64}' in 'except': use 2026-12-24, or 12-24 for every year", text));
    days.push_back(*day);
  }
  return days;
}

}  // namespace

calendar::schedule schedule_from(const arguments& a) {
  const bool is_cron = a.has("cron"), repeats = a.has("every_ms"), is_once = a.has("at"),
             is_immediate = a.flag("immediately");
  if (const auto n = int(is_cron) + int(repeats) + int(is_once) + int(is_immediate);
      n > 1 || (n == 0 && !a.has("after")))
    refuse(errc::bad_argument,
           "invalid schedule: specify exactly one of 'cron', 'every_ms', 'at' and 'immediately', or only 'after' for a "
           "job that follows another job");
  if (!is_cron && (a.has("zone") || a.has("dst_gap") || a.has("dst_overlap")))
    refuse(errc::bad_argument, "'zone', 'dst_gap' and 'dst_overlap' can be used only with 'cron'");
  if (!is_cron && !repeats && (a.has("begin") || a.has("end")))
    refuse(errc::bad_argument, "'begin' and 'end' can be used only with 'cron' or 'every_ms'");
  const auto except = excluded_days(a);
  if (!is_cron && !repeats && !except.empty())
    refuse(errc::bad_argument, "'except' can be used only with 'cron' or 'every_ms'");
  if (repeats) return calendar::interval_schedule{*a.span("every_ms"), a.time("begin"), {{}, a.time("end"), except}};
  if (is_once || is_immediate) return calendar::once_schedule{a.time("at")};
  if (!is_cron) return machine::job_config().when;
  const auto quartz = calendar::normalize_cron(a.text("cron"));
  if (!quartz) throw problem_of(quartz.error());
  calendar::cron_schedule s{*quartz, a.text("zone", "UTC"), {}, {a.time("begin"), a.time("end"), except}};
  s.dst.gap = a.word("dst_gap", {"shift", "skip", "at_transition"}, s.dst.gap);
  s.dst.overlap = a.word("dst_overlap", {"automatic", "first", "both"}, s.dst.overlap);
  return s;
}

machine::job_config job_config_of(const arguments& a) {
  a.need({"runner"});
  machine::job_config c;
  c.runner = a.text("runner");
  c.when = schedule_from(a);
  c.params = params_from(a.find("params"));
  c.on_misfire = a.word("on_misfire", {"fire_once", "skip", "fire_all"}, c.on_misfire);
  c.catch_up = a.span("catch_up_ms");
  c.on_overlap = a.word("on_overlap", {"skip", "allow", "queue_one", "cancel_running"}, c.on_overlap);
  c.rerun_if_lost = a.flag("rerun_if_lost");
  c.jitter = a.span("jitter_ms").value_or(c.jitter);
  c.retries = a.number("retries", c.retries);
  c.retry_pause = a.span("retry_pause_ms").value_or(c.retry_pause);
  c.keep = a.span("keep_ms").value_or(c.keep);
  for (const auto& [key, value] : a.pairs("tags"))
    if (value) c.tags[key] = *value;
  c.after = a.text("after");
  c.on_failure = a.text("on_failure");
  return c;
}

json json_of_due(const machine::job_run_record& run, const machine::job_params& params) {
  return {{"job", run.job},
          {"scheduled", rfc3339(run.scheduled)},
          {"attempt", run.attempt},
          {"fence", std::to_string(run.fence)},
          {"params", render::json_of_params(params)}};
}

}  // namespace coterie::gateway
