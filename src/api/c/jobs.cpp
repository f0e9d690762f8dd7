// Job definitions, runners and calls on jobs, for coterie.h.
#include <algorithm>
#include <array>
#include <initializer_list>
#include <limits>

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
};

namespace coterie::c {
namespace {

static_assert(COTERIE_RUN_FAILED == static_cast<int>(outcome::failed) &&
              COTERIE_RUN_UNAVAILABLE == static_cast<int>(outcome::unavailable) &&
              COTERIE_RUN_LOST == static_cast<int>(outcome::lost));

[[noreturn]] void refuse_job(std::string why) { runtime::raise({errc::bad_argument, std::move(why)}); }

/// `choices` lists the names of the enumerators in their order.
template <class Enum>
Enum choice_of(std::string_view name, std::string_view text, std::initializer_list<std::string_view> choices) {
  const auto* found = std::find(choices.begin(), choices.end(), text);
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

void set_job_text(coterie_job& j, std::string_view name, std::string_view text) {
  if (name == "runner")
    j.config.runner = text;
  else if (name == "cron")
    j.cron.expression = text;
  else if (name == "zone")
    j.cron.zone = text;
  else if (name == "dst_gap")
    j.cron.gap = choice_of<dst_gap>(name, text, {"shift", "skip", "at_transition"});
  else if (name == "dst_overlap")
    j.cron.overlap = choice_of<dst_overlap>(name, text, {"automatic", "first", "both"});
  else if (name == "on_misfire")
    j.config.on_misfire = choice_of<misfire>(name, text, {"fire_once", "skip", "fire_all"});
  else if (name == "on_overlap")
    j.config.on_overlap = choice_of<overlap>(name, text, {"skip", "allow", "queue_one", "cancel_running"});
  else if (name == "mode")
    j.config.mode = choice_of<run_mode>(name, text, {"once_per_cluster", "local"});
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
  if (!is_cron && !j.every && (j.begin || j.end))
    refuse_job("'begin' and 'end' can be used only with 'cron' or 'every'");
  if (j.every) return interval{*j.every, j.begin, j.end};
  if (j.once) return *j.once;
  return cron_schedule{j.cron.expression, j.cron.zone, j.cron.gap, j.cron.overlap, j.begin, j.end};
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

coterie_call* coterie_job_schedule(coterie_node* n, const char* id, const coterie_job* j, int replace) {
  using namespace coterie;
  return c::begin_call(n, [&](node& x) {
    c::need(j != nullptr, "the job definition");
    auto config = j->config;
    config.when = c::schedule_of(*j);
    return x.jobs().async_schedule_job(c::text_of(id), config, j->options,
                                       replace != 0 ? if_exists::replace : if_exists::keep);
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

coterie_call* coterie_job_list(coterie_node* n, const char* runner) {
  using namespace coterie;
  return c::begin_call(
      n, [&](node& x) { return x.jobs().async_jobs(runner == nullptr ? "" : runner); },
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
