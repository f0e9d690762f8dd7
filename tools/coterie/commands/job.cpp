// Jobs: made, listed, removed, and their past and future times.
#include <algorithm>
#include <array>
#include <cctype>
#include <ctime>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "calendar/crontab_times.hpp"
#include "commands.hpp"
#include "commands/job_arguments.hpp"
#include "connection/answers.hpp"
#include "coterie/jobs.hpp"
#include "render/job_definition.hpp"
#include "services/jobs/protocol.hpp"
#include "shell/local_times.hpp"
#include "shell/output.hpp"

namespace coterie::command {

namespace {

using request = wire::add_job;

/// The public types and the node's have the same names.
template <class Gap>
Gap gap_of(const cron_options& o) {
  return o.gap == "skip" ? Gap::skip : o.gap == "at_transition" ? Gap::at_transition : Gap::shift;
}
template <class Overlap>
Overlap overlap_of(const cron_options& o) {
  return o.overlap == "first" ? Overlap::first : o.overlap == "both" ? Overlap::both : Overlap::automatic;
}

/// The expression again, with a mark under the part that is wrong.
[[noreturn]] void wrong_cron(const std::string& expression, std::size_t at, std::string what) {
  at = std::min(at, expression.size());
  std::size_t n = 0;
  while (at + n < expression.size() && expression[at + n] != ' ' && expression[at + n] != ',') ++n;
  if (const auto p = what.find("': "); what.starts_with("cron '") && p != std::string::npos) what.erase(0, p + 3);
  const auto head = std::string("coterie: cron '");
  throw command_error(wrong_usage,
                      fmt::format("cron '{}': {}\n{}{}", expression, what, std::string(head.size() + at, ' '),
                                  std::string(std::max<std::size_t>(n, 1), '^')),
                      errc::bad_cron);
}

std::string quartz_form(const std::string& expression) {
  auto quartz = calendar::normalize_cron(expression);
  if (!quartz) wrong_cron(expression, quartz.error().first, quartz.error().message);
  return std::move(*quartz);
}

void warn_about(std::string_view expression) {
  if (const auto warning = calendar::cron_warning(expression); !warning.empty()) complain("warning: " + warning);
}

std::optional<wall_time> next_time(const cron_schedule& cron, wall_time after) {
  try {
    return next_run(cron, after);
  } catch (const cron_error& e) {
    std::string what = e.what();
    if (const auto tail = ": " + e.code().message(); what.ends_with(tail)) what.resize(what.size() - tail.size());
    wrong_cron(cron.expression, e.position(), std::move(what));
  } catch (const error& e) {
    std::string what = e.what();
    if (const auto tail = ": " + e.code().message(); what.ends_with(tail)) what.resize(what.size() - tail.size());
    throw command_error(wrong_usage, what, code_of(e));
  }
}

machine::job_params params_of(const job_add_options& o) {
  auto params =
      render::parse_params(o.typed_params.empty() ? json::object() : json::parse(o.typed_params, nullptr, false));
  if (!params)
    throw command_error(
        wrong_usage,
        fmt::format(
            "--params {}: expected a JSON object whose values are strings, numbers, booleans or arrays of these",
            o.typed_params));
  for (const auto& p : o.params) {
    const auto eq = p.find('=');
    if (eq == 0 || eq == std::string::npos)
      throw command_error(wrong_usage, fmt::format("--param {}: write it as KEY=VALUE", p));
    (*params)[p.substr(0, eq)] = param_of(p.substr(eq + 1));
  }
  return std::move(*params);
}

/// A time, or the beginning of a day in the job's zone.
std::optional<wall_time> bound_of(const char* option, const std::string& s, const calendar::zone_rules& zone) {
  if (s.empty()) return std::nullopt;
  if (const auto t = parse_rfc3339(s)) return t;
  if (const auto midnight = parse_rfc3339(s + "T00:00:00Z")) {
    const auto local =
        std::chrono::local_seconds(std::chrono::floor<std::chrono::seconds>(midnight->time_since_epoch()));
    return zone.to_utc(local).first;
  }
  throw command_error(
      wrong_usage,
      fmt::format("{} {}: expected a date such as 2026-12-31, or a time such as 2026-12-31T18:00:00Z", option, s));
}

calendar::day_off day_of(const std::string& s) {
  if (const auto day = render::parse_day(s)) return *day;
  throw command_error(wrong_usage,
                      fmt::format("--except {}: expected a date such as 2026-12-24, or 12-24 for every year", s));
}

ms duration_of(const char* option, const std::string& s, ms usual) {
  if (s.empty()) return usual;
  const auto d = parse_duration(s);
  if (!d) throw command_error(wrong_usage, fmt::format("{} {}: expected a duration such as 30s or 5m", option, s));
  return *d;
}

calendar::bounds bounds_of(const job_add_options& o, const std::string& zone) {
  const auto rules = zones::load_zone(zones::system_folder(), zone);
  const auto& in = rules ? *rules : calendar::zone_rules::utc();
  calendar::bounds b{bound_of("--begin", o.begin, in), bound_of("--end", o.end, in), {}};
  for (const auto& d : o.except) b.except.push_back(day_of(d));
  return b;
}

machine::job_config config_of(const job_add_options& o) {
  machine::job_config c;
  c.runner = o.runner;
  c.after = o.after;
  c.on_failure = o.on_failure;
  if (const auto times = !o.cron.expression.empty() + !o.every.empty() + !o.at.empty() + o.immediately;
      times > 1 || (times == 0 && o.after.empty()))
    throw command_error(wrong_usage,
                        "a job needs a schedule: specify one of --cron, --every, --at and --immediately, or use "
                        "--after to run it after another job");
  if (o.cron.expression.empty() && o.cron.zone != "UTC")
    throw command_error(wrong_usage,
                        "--zone requires --cron, because intervals and single times do not depend on a time zone");
  if (const cron_options usual;
      o.cron.expression.empty() && (o.cron.gap != usual.gap || o.cron.overlap != usual.overlap))
    throw command_error(wrong_usage, "--dst-gap and --dst-overlap require --cron");
  if (!o.cron.expression.empty()) {
    next_time({.expression = o.cron.expression}, wall_now());
    auto& when = c.when.emplace<0>();
    when.expression = quartz_form(o.cron.expression);
    when.dst = {gap_of<decltype(when.dst.gap)>(o.cron), overlap_of<decltype(when.dst.overlap)>(o.cron)};
    // Whether there is such a zone is for the node to say; how it is spelled may be known here.
    const auto zone = zones::load_zone(zones::system_folder(), o.cron.zone);
    when.zone = zone ? zone->name : o.cron.zone;
    when.within = bounds_of(o, when.zone);
  } else if (!o.every.empty()) {
    const auto d = parse_duration(o.every);
    if (!d || d->count() < 100)
      throw command_error(
          wrong_usage, fmt::format("--every {}: expected a duration of at least 100 ms, such as 5s or 10m", o.every));
    c.when.emplace<1>();
    std::get<1>(c.when).every = *d;
    auto& when = std::get<1>(c.when);
    when.within = bounds_of(o, "UTC");
    when.first = std::exchange(when.within.begin, std::nullopt);
  } else if (!o.begin.empty() || !o.end.empty() || !o.except.empty()) {
    throw command_error(wrong_usage, "--begin, --end and --except require --cron or --every");
  } else if (!o.at.empty()) {
    const auto t = parse_rfc3339(o.at);
    if (!t)
      throw command_error(wrong_usage, fmt::format("--at {}: expected a time such as 2026-11-21T02:30:00Z", o.at));
    c.when.emplace<2>();
    std::get<2>(c.when).at = *t;
  } else if (o.immediately) {
    c.when = calendar::once_schedule{};
  }
  c.params = params_of(o);
  c.on_misfire = o.misfire == "skip"       ? machine::misfire_policy::skip
                 : o.misfire == "fire_all" ? machine::misfire_policy::fire_all
                                           : machine::misfire_policy::fire_once;
  if (!o.catch_up.empty()) c.catch_up = duration_of("--catch-up", o.catch_up, {});
  c.on_overlap = o.overlap == "allow"            ? machine::overlap_policy::allow
                 : o.overlap == "queue_one"      ? machine::overlap_policy::queue_one
                 : o.overlap == "cancel_running" ? machine::overlap_policy::cancel_running
                                                 : machine::overlap_policy::skip;
  c.rerun_if_lost = o.rerun_if_lost;
  c.retries = o.retries;
  c.retry_pause = duration_of("--retry-backoff", o.retry_pause, c.retry_pause);
  c.jitter = duration_of("--jitter", o.jitter, c.jitter);
  c.keep = duration_of("--keep", o.keep, c.keep);
  for (const auto& t : o.tags) {
    const auto eq = t.find('=');
    if (eq == 0 || eq == std::string::npos)
      throw command_error(wrong_usage, fmt::format("--tag {}: write it as KEY=VALUE", t));
    c.tags[t.substr(0, eq)] = t.substr(eq + 1);
  }
  return c;
}

/// With what local clocks show.
json described(const wire::job_info& i, zone_times& zones) {
  auto j = to_json(i);
  const auto& times = zones.in(calendar::zone_of(i.job.config.when));
  const auto local = [&](const std::optional<wall_time>& t) { return t ? json(times.rfc3339(*t)) : json(nullptr); };
  j["next_local"] = local(i.job.next);
  j["last_local"] = local(i.job.last);
  return j;
}

/// A node's clock may be a moment behind the others.
std::string after(ms late) { return late < ms(0) ? human(late) : "+" + human(late); }

/// UTC when the job is gone meanwhile.
std::string zone_of_job(client& node, const std::string& id, const stale_options& o, ms patience) {
  try {
    const auto l = node.ask(wire::list_jobs{id, "", o.wanted()}, patience);
    if (!l.jobs.empty()) return calendar::zone_of(l.jobs.front().job.config.when);
  } catch (const command_error&) {  // its runs are what was asked for
  }
  return "UTC";
}

/// Fails if the job that `job add` has left unchanged is not the one that it was given.
void require_same(const wire::job_info& existing, machine::job_config wanted) {
  // Below feature level 10, a catch_up of one hour is stored as the default, which is an hour if the job recurs.
  if (catch_up_of(existing.job.config) == catch_up_of(wanted)) wanted.catch_up = existing.job.config.catch_up;
  if (const auto options = differing_options(existing.job.config, wanted); !options.empty())
    throw command_error(failed,
                        fmt::format("the job '{}' already exists, and differs in {}: add --replace to change it, or "
                                    "see its definition with coterie job show",
                                    existing.job.id, fmt::join(options, ", ")),
                        errc::exists);
}

}  // namespace

int job_add(const common& c, const job_add_options& o) {
  const auto config = config_of(o);
  machine::schedule_job job;
  job.id = o.id;
  job.config = config;
  job.replace = o.replace;
  auto node = c.connect();
  const auto added = node.ask(request{std::move(job), o.local}, c.patience());
  if (!added.changed && !o.replace)
    require_same(node.ask(wire::list_jobs{added.id, ""}, c.patience()).jobs.at(0), config);
  warn_about(o.cron.expression);
  wire::job_info info;
  // The leader assigns an owner just after.
  for (int i = 0; i < 5 && info.owner.empty(); ++i) {
    if (i > 0) ::nanosleep(std::array{timespec{0, 50'000'000}}.data(), nullptr);
    try {
      auto l = node.ask(wire::list_jobs{added.id, ""}, c.patience());
      if (!l.jobs.empty()) info = std::move(l.jobs.front());
    } catch (const command_error&) {  // it is added, which counts
      break;
    }
    if (!info.runnable) break;
  }
  zone_times zones;
  if (c.as_json) {
    auto j = described(info, zones);
    j["changed"] = added.changed;
    print(j);
    return ok;
  }
  const auto& zone = calendar::zone_of(info.job.id.empty() ? config.when : info.job.config.when);
  const auto& times = zones.in(zone);
  std::string text = added.id + ": ";
  if (!added.next)
    text += o.after.empty() ? "never runs again" : "runs after each success of " + o.after;
  else
    text += fmt::format("next {} {} (in {})", times.human(*added.next), zone, human(*added.next - wall_now()));
  if (added.then) text += fmt::format(", then {}", times.human(*added.then));
  text += !info.owner.empty() ? "; owner " + info.owner
          : info.runnable     ? "; owner not assigned yet"
                              : fmt::format("; no active node has runner '{}' yet", o.runner);
  if (!added.changed) text += " (as before)";
  print_text(text + "\n");
  return ok;
}

int job_list(const common& c, const std::string& id, const stale_options& o) {
  const auto l = c.connect().ask_all(wire::list_jobs{id, "", o.wanted()}, c.patience());
  zone_times zones;
  if (c.as_json) {
    json r = json::array();
    for (const auto& j : l.jobs) r.push_back(described(j, zones));
    if (id.empty()) {
      print_list("jobs", std::move(r), l.as_of);
    } else {
      r.front()["definition"] = render::definition_of(l.jobs.front().job.config);
      if (l.as_of) r.front()["as_of"] = to_json(*l.as_of);
      print(r.front());
    }
    return ok;
  }
  table t({"JOB", "RUNNER", "SCHEDULE", "OWNER", "NEXT", "LAST", "OUTCOME"});
  for (const auto& i : l.jobs) {
    const auto& zone = calendar::zone_of(i.job.config.when);
    const auto& times = zones.in(zone);
    const std::string outcome = i.job.last_outcome ? machine::to_string(*i.job.last_outcome) : "-";
    t.add({i.job.id, i.job.config.runner, render::words_of(i.job.config) + (zone == "UTC" ? "" : " " + zone),
           !i.owner.empty() ? i.owner
           : i.runnable     ? "-"
                            : table::cell("no runner", colour::yellow),
           i.job.paused ? table::cell("paused", colour::yellow)
           : i.waiting  ? table::cell("waiting", colour::yellow)
           : i.job.next ? times.human(*i.job.next)
                        : "-",
           i.job.last ? times.human(*i.job.last) : "-", table::state(outcome)});
  }
  print_text(t.text() + (l.as_of ? words(*l.as_of) + "\n" : ""));
  if (!id.empty()) print_text("\n" + add_command(id, l.jobs.front().job.config, l.jobs.front().local) + "\n");
  return ok;
}

int job_remove(const common& c, const std::string& id) {
  auto node = c.connect();
  // A removed job cannot be listed, so its active runs must be read first.
  const auto jobs = node.ask(wire::list_jobs{id, ""}, c.patience()).jobs;
  const auto running = jobs.empty() ? 0 : jobs.front().job.running.size();
  node.ask(wire::remove_job{id}, c.patience());
  if (c.as_json)
    print(json{{"id", id}, {"removed", true}, {"running", running}});
  else if (running == 0)
    print_text(fmt::format("{} is removed\n", id));
  else
    print_text(fmt::format("{} is removed, but {} still executing\n", id,
                           running == 1 ? std::string("its run is") : fmt::format("{} of its runs are", running)));
  return ok;
}

int job_history(const common& c, const std::string& id, std::uint32_t max, const stale_options& o) {
  auto asked = c.connect();
  const auto l = asked.ask(wire::job_history{id, max, o.wanted()}, c.patience());
  const auto zone = zone_of_job(asked, id, o, c.patience());
  const local_times times(zone);
  if (c.as_json) {
    json r = json::array();
    for (const auto& one : l.runs) {
      r.push_back(to_json(one));
      r.back()["scheduled_local"] = times.rfc3339(one.run.scheduled);
    }
    print_list("runs", std::move(r), l.as_of);
    return ok;
  }
  const bool has_instances = std::ranges::any_of(l.runs, [](const auto& r) { return !r.run.instance.empty(); });
  table t({zone == "UTC" ? "SCHEDULED" : "SCHEDULED, " + zone, "STARTED", "TOOK", has_instances ? "INSTANCE" : "NODE",
           "OUTCOME", "MESSAGE"});
  for (const auto& [run, node] : l.runs) {
    const std::string outcome = run.what ? machine::to_string(*run.what) : "running";
    const auto& where = run.instance.empty() ? node : run.instance;
    t.add({times.human(run.scheduled), run.started ? after(*run.started - run.scheduled) : "-",
           run.took && run.started ? human(*run.took) : "-", where.empty() ? "-" : where, table::state(outcome),
           run.message});
  }
  print_text(t.text() + (l.as_of ? words(*l.as_of) + "\n" : ""));
  return ok;
}

int job_next(const common& c, const cron_options& o, unsigned count) {
  const cron_schedule cron{o.expression, o.zone, gap_of<dst_gap>(o), overlap_of<dst_overlap>(o)};
  const auto zone = zones::load_zone(zones::system_folder(), o.zone);
  const auto name = zone ? zone->name : o.zone;
  const local_times times(name);
  json all = json::array();
  auto t = wall_now();
  auto next = next_time(cron, t);  // which says what is wrong
  warn_about(o.expression);
  const calendar::cron_schedule when{
      quartz_form(o.expression), name, {gap_of<calendar::dst_gap>(o), overlap_of<calendar::dst_overlap>(o)}};
  for (unsigned i = 0; i < count && next; ++i, next = calendar::next_after(when, t, t, *zone)) {
    t = *next;
    if (c.as_json)
      all.push_back(rfc3339(t));
    else
      print_text(fmt::format("{} {}\n", times.human(t), name));
  }
  if (c.as_json) print(all);
  return ok;
}

}  // namespace coterie::command
