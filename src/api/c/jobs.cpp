// Job definitions, runners and calls on jobs, for coterie.h.
#include <algorithm>
#include <array>
#include <chrono>
#include <limits>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "api/c/handles.hpp"
#include "api/edge.hpp"

/// Options can be set in any order, so the schedule is assembled only when the job is scheduled.
struct coterie_job {
  coterie::job_config config;
  coterie::job_options options;
  coterie::cron_schedule cron;
  std::optional<coterie::ms> every;
  std::optional<coterie::once> once;
  std::optional<coterie::wall_time> begin, end;
  std::vector<coterie::day_off> except;
};

namespace coterie::c {
namespace {

static_assert(COTERIE_RUN_FAILED == static_cast<int>(outcome::failed) &&
              COTERIE_RUN_UNAVAILABLE == static_cast<int>(outcome::unavailable) &&
              COTERIE_RUN_LOST == static_cast<int>(outcome::lost));

[[noreturn]] void refuse_job(std::string why) { runtime::raise({errc::bad_argument, std::move(why)}); }

// These list the names of the enumerators in their order.
constexpr std::string_view gap_names[] = {"shift", "skip", "at_transition"};
constexpr std::string_view repeated_time_names[] = {"automatic", "first", "both"};
constexpr std::string_view misfire_names[] = {"fire_once", "skip", "fire_all"};
constexpr std::string_view overlap_names[] = {"skip", "allow", "queue_one", "cancel_running"};
constexpr std::string_view mode_names[] = {"once_per_cluster", "local"};

template <class Enum>
Enum choice_of(std::string_view name, std::string_view text, std::span<const std::string_view> choices) {
  const auto found = std::find(choices.begin(), choices.end(), text);
  if (found == choices.end())
    refuse_job(fmt::format("the job option '{}' cannot be '{}': use one of {}", name, text,
                           fmt::join(choices.begin(), choices.end(), ", ")));
  return static_cast<Enum>(found - choices.begin());
}

template <class T>
T narrowed(std::string_view name, std::int64_t number) {
  if (number < 0 || number > std::int64_t{std::numeric_limits<T>::max()})
    refuse_job(fmt::format("the job option '{}' cannot be {}", name, number));
  return static_cast<T>(number);
}

template <class Map>
void set_pair(Map& to, std::string_view name, std::string_view text) {
  const auto at = text.find('=');
  if (at == text.npos) refuse_job(fmt::format("the job option '{}' takes KEY=VALUE", name));
  to.insert_or_assign(std::string(text.substr(0, at)), std::string(text.substr(at + 1)));
}

/// The number is YYYYMMDD, or MMDD for that day of every year.
day_off day_of(std::string_view name, std::int64_t number) {
  const auto n = narrowed<std::uint32_t>(name, number);
  const auto day = std::chrono::month(n / 100 % 100) / std::chrono::day(n % 100);
  if (!day.ok() || n > 99'991'231)
    refuse_job(fmt::format("the job option '{}' cannot be {}: use YYYYMMDD or MMDD", name, number));
  return n < 10'000 ? day_off(day) : day_off(std::chrono::year(static_cast<int>(n / 10'000)) / day);
}

std::int64_t number_of(const day_off& day) {
  const auto* date = std::get_if<std::chrono::year_month_day>(&day);
  const auto in_year = std::visit([](auto d) { return unsigned(d.month()) * 100 + unsigned(d.day()); }, day);
  return std::int64_t{date != nullptr ? int(date->year()) : 0} * 10'000 + in_year;
}

void set_job_text(coterie_job& j, std::string_view name, std::string_view text) {
  if (name == "runner")
    j.config.runner = text;
  else if (name == "cron")
    j.cron.expression = text;
  else if (name == "zone")
    j.cron.zone = text;
  else if (name == "dst_gap")
    j.cron.gap = choice_of<dst_gap>(name, text, gap_names);
  else if (name == "dst_overlap")
    j.cron.overlap = choice_of<dst_overlap>(name, text, repeated_time_names);
  else if (name == "on_misfire")
    j.config.on_misfire = choice_of<misfire>(name, text, misfire_names);
  else if (name == "on_overlap")
    j.config.on_overlap = choice_of<overlap>(name, text, overlap_names);
  else if (name == "mode")
    j.config.mode = choice_of<run_mode>(name, text, mode_names);
  else if (name == "after")
    j.options.after = text;
  else if (name == "on_failure")
    j.options.on_failure = text;
  else if (name == "param")
    set_pair(j.config.params, name, text);
  else if (name == "tag")
    set_pair(j.options.tags, name, text);
  else
    refuse_job(fmt::format("a job has no string option '{}': see docs/reference/c.md", name));
}

void set_job_number(coterie_job& j, std::string_view name, std::int64_t number) {
  const ms span(number);
  if (name == "every")
    j.every = span;
  else if (name == "at")
    j.once = number == 0 ? once() : once{wall_time(span)};
  else if (name == "begin")
    j.begin = wall_time(span);
  else if (name == "end")
    j.end = wall_time(span);
  else if (name == "except")
    j.except.push_back(day_of(name, number));
  else if (name == "catch_up")
    j.config.catch_up = span;
  else if (name == "jitter")
    j.config.jitter = span;
  else if (name == "retries")
    j.config.retries = narrowed<std::uint32_t>(name, number);
  else if (name == "backoff")
    j.config.retry_pause = span;
  else if (name == "rerun_if_lost")
    j.config.rerun_if_lost = narrowed<bool>(name, number);
  else if (name == "keep")
    j.options.keep = span;
  else
    refuse_job(fmt::format("a job has no numeric option '{}': see docs/reference/c.md", name));
}

schedule schedule_of(const coterie_job& j) {
  const bool is_cron = !j.cron.expression.empty();
  const int count = int(is_cron) + int(j.every.has_value()) + int(j.once.has_value());
  if (count > 1 || (count == 0 && j.options.after.empty()))
    refuse_job("invalid schedule: set exactly one of 'cron', 'every' and 'at', or only 'after'");
  if (!is_cron && j.cron != cron_schedule())
    refuse_job("'zone', 'dst_gap' and 'dst_overlap' can be used only with 'cron'");
  if (!is_cron && !j.every && (j.begin || j.end || !j.except.empty()))
    refuse_job("'begin', 'end' and 'except' can be used only with 'cron' or 'every'");
  if (j.every) return interval{*j.every, j.begin, j.end, j.except};
  if (j.once) return *j.once;
  return cron_schedule{j.cron.expression, j.cron.zone, j.cron.gap, j.cron.overlap, j.begin, j.end, j.except};
}

std::uint64_t unix_ms(wall_time t) { return static_cast<std::uint64_t>(t.time_since_epoch().count()); }

std::vector<row> rows_of(const job_params& params) {
  const auto as_string = [](const auto& scalar) { return fmt::format("{}", scalar); };
  std::vector<row> rows;
  for (const auto& [name, value] : params) {
    if (const auto* list = std::get_if<std::vector<job_param>>(&value)) {
      for (std::size_t i = 0; i < list->size(); ++i) rows.push_back({name, std::visit(as_string, (*list)[i]), i});
    } else {
      rows.push_back({name, std::visit(as_string, std::get<job_param>(value))});
    }
  }
  return rows;
}

/// Reverses schedule_of().
coterie_job definition_of(const job_details& details) {
  coterie_job j;
  j.config = details.config;
  j.options = details.options;
  if (const auto* cron = std::get_if<cron_schedule>(&j.config.when)) {
    j.cron = {cron->expression, cron->zone, cron->gap, cron->overlap};
    j.begin = cron->begin;
    j.end = cron->end;
    j.except = cron->except;
  } else if (const auto* repeated = std::get_if<interval>(&j.config.when)) {
    j.every = repeated->every;
    j.begin = repeated->first;
    j.end = repeated->end;
    j.except = repeated->except;
  } else {
    j.once = std::get<once>(j.config.when);
  }
  return j;
}

/// Lists the options in the form that set_job_text() and set_job_number() accept.
std::vector<row> options_of(const coterie_job& j) {
  std::vector<row> rows;
  const auto text = [&](const char* name, std::string_view value) {
    if (!value.empty()) rows.push_back({name, std::string(value)});
  };
  const auto choice = [&](const char* name, const auto& names, auto value) {
    text(name, names[static_cast<std::size_t>(value)]);
  };
  const auto number = [&](const char* name, std::int64_t value) {
    rows.push_back({name, {}, static_cast<std::uint64_t>(value), 1});
  };
  const auto length = [&](const char* name, std::optional<ms> value) {
    if (value) number(name, value->count());
  };
  const auto moment = [&](const char* name, std::optional<wall_time> value) {
    if (value) length(name, value->time_since_epoch());
  };
  const auto& c = j.config;
  text("runner", c.runner);
  if (!j.cron.expression.empty()) {
    text("cron", j.cron.expression);
    text("zone", j.cron.zone);
    choice("dst_gap", gap_names, j.cron.gap);
    choice("dst_overlap", repeated_time_names, j.cron.overlap);
  }
  length("every", j.every);
  if (j.once) moment("at", j.once->at.value_or(wall_time()));
  moment("begin", j.begin);
  moment("end", j.end);
  for (const auto& day : j.except) number("except", number_of(day));
  text("after", j.options.after);
  for (const auto& param : rows_of(c.params)) text("param", param.name + '=' + param.value);
  for (const auto& [key, value] : j.options.tags) text("tag", key + '=' + value);
  choice("mode", mode_names, c.mode);
  choice("on_misfire", misfire_names, c.on_misfire);
  if (c.catch_up != job_config().catch_up) length("catch_up", c.catch_up);
  choice("on_overlap", overlap_names, c.on_overlap);
  number("rerun_if_lost", c.rerun_if_lost);
  length("jitter", c.jitter);
  number("retries", c.retries);
  length("backoff", c.retry_pause);
  length("keep", j.options.keep);
  text("on_failure", j.options.on_failure);
  return rows;
}

using runner_function = int (*)(void*, const coterie_run*, const coterie_stop*, char*);

job_result call_runner(runner_function f, void* user, const job_run& r) {
  const auto rows = rows_of(r.params);
  std::vector<coterie_item> params;
  for (const auto& p : rows) params.push_back({p.name.c_str(), p.value.c_str(), p.value.size(), p.number, 0});
  const coterie_run run{
      r.job.c_str(), r.scheduled.time_since_epoch().count(), r.fence, r.attempt, r.coalesced, params.data(),
      params.size()};
  const coterie_stop stop{r.stop};
  std::array<char, 257> message{};  // The last byte terminates a message that fills the documented size.
  const int code = f(user, &run, &stop, message.data());
  const bool is_valid = code >= COTERIE_RUN_SUCCESS && code <= COTERIE_RUN_UNAVAILABLE;
  return {is_valid ? static_cast<outcome>(code) : outcome::failed, message.data()};
}

}  // namespace
}  // namespace coterie::c

coterie_job* coterie_job_new() {
  coterie_job* j = nullptr;
  coterie::c::guarded([&] { j = new coterie_job(); });
  return j;
}

void coterie_job_free(coterie_job* j) { delete j; }

int coterie_job_text(coterie_job* j, const char* name, const char* text) {
  using namespace coterie;
  return c::guarded([&] {
    c::need(j != nullptr, "the job definition");
    c::set_job_text(*j, c::text_of(name), c::text_of(text));
  });
}

int coterie_job_number(coterie_job* j, const char* name, std::int64_t number) {
  using namespace coterie;
  return c::guarded([&] {
    c::need(j != nullptr, "the job definition");
    c::set_job_number(*j, c::text_of(name), number);
  });
}

coterie_call* coterie_job_schedule(coterie_node* n, const char* id, const coterie_job* j, int how) {
  using namespace coterie;
  return c::begin_call(n, [&](node& x) {
    c::need(j != nullptr, "the job definition");
    auto config = j->config;
    config.when = c::schedule_of(*j);
    const auto mode = how == COTERIE_JOB_KEEP     ? if_exists::keep
                      : how == COTERIE_JOB_UPDATE ? if_exists::update
                                                  : if_exists::replace;
    return x.jobs().async_schedule_job(c::text_of(id), config, j->options, mode);
  });
}

coterie_call* coterie_job_get(coterie_node* n, const char* id) {
  using namespace coterie;
  return c::begin_call(
      n, [&](node& x) { return x.jobs().async_details(c::text_of(id)); },
      [](const std::optional<job_details>& found) {
        c::gift g;
        if (!found) return g;
        g.number = 1;
        g.job.reset(new coterie_job(c::definition_of(*found)));
        g.rows = c::options_of(*g.job);
        return g;
      });
}

coterie_call* coterie_job_unschedule(coterie_node* n, const char* id) {
  using namespace coterie;
  return c::begin_call(n, [&](node& x) { return x.jobs().async_unschedule(c::text_of(id)); });
}

coterie_call* coterie_job_pause(coterie_node* n, const char* id) {
  using namespace coterie;
  return c::begin_call(n, [&](node& x) { return x.jobs().async_pause(c::text_of(id)); });
}

coterie_call* coterie_job_resume(coterie_node* n, const char* id) {
  using namespace coterie;
  return c::begin_call(n, [&](node& x) { return x.jobs().async_resume(c::text_of(id)); });
}

coterie_call* coterie_job_run_now(coterie_node* n, const char* id) {
  using namespace coterie;
  return c::begin_call(n, [&](node& x) { return x.jobs().async_run_now(c::text_of(id)); });
}

coterie_call* coterie_job_cancel(coterie_node* n, const char* id) {
  using namespace coterie;
  return c::begin_call(n, [&](node& x) { return x.jobs().async_cancel(c::text_of(id)); });
}

coterie_call* coterie_job_abandon(coterie_node* n, const char* id) {
  using namespace coterie;
  return c::begin_call(n, [&](node& x) { return x.jobs().async_abandon(c::text_of(id)); });
}

coterie_call* coterie_job_list(coterie_node* n, const char* runner) {
  using namespace coterie;
  return c::begin_call(
      n, [&](node& x) { return x.jobs().async_jobs(c::or_empty(runner)); },
      [](std::vector<job_details> all) {
        c::gift g;
        for (auto& j : all)
          g.rows.push_back(
              {std::move(j.id), std::move(j.config.runner), j.next ? c::unix_ms(*j.next) : 0, j.paused ? 1U : 0U});
        return g;
      });
}

coterie_call* coterie_job_history(coterie_node* n, const char* id, std::size_t max) {
  using namespace coterie;
  return c::begin_call(
      n, [&](node& x) { return x.jobs().async_history(c::text_of(id), max); },
      [](std::vector<run_details> all) {
        c::gift g;
        for (auto& r : all) {
          const auto code = r.what ? static_cast<std::uint64_t>(*r.what) : std::uint64_t{COTERIE_RUN_IN_PROGRESS};
          g.rows.push_back({std::move(r.node), std::move(r.message), c::unix_ms(r.scheduled), code});
        }
        return g;
      });
}

int coterie_job_runner(coterie_node* n, const char* runner, coterie::c::runner_function f, void* user,
                       coterie_subscription** to) {
  using namespace coterie;
  return c::subscribe(n, f != nullptr, to, [&](node& x, const auto&) {
    return x.jobs().register_runner(c::text_of(runner), [f, user, n](const job_run& run) {
      const c::running_callback here(n);
      return c::call_runner(f, user, run);
    });
  });
}
