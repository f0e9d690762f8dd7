// Jobs behind the public API: runners and their runs in this process, and calls.
#include <algorithm>
#include <exception>
#include <limits>

#include <fmt/format.h>

#include "api/bounded_runner.hpp"
#include "api/core/callback_owner.hpp"
#include "api/core/under_way.hpp"
#include "api/edge.hpp"
#include "api/exception_chain.hpp"
#include "api/job_types.hpp"
#include "calendar/crontab_times.hpp"
#include "calendar/schedule.hpp"
#include "machine/check.hpp"
#include "zones/database.hpp"

namespace coterie::detail {

class job_core {
 public:
  std::shared_ptr<node_core> node;
};

namespace {

/// Converts a cron expression to the syntax that is stored, and validates the schedule.
result<void> prepare_schedule(calendar::schedule& when) {
  if (auto* c = std::get_if<calendar::cron_schedule>(&when)) {
    auto quartz = calendar::normalize_cron(c->expression);
    if (!quartz) return tl::unexpected(quartz.error());
    c->expression = std::move(*quartz);
  }
  return calendar::validate(when);
}

result<std::optional<wall_time>> next_of(const schedule& s, wall_time after) {
  auto when = to_machine(s);
  if (auto ok = prepare_schedule(when); !ok) return tl::unexpected(ok.error());
  const auto zone = zones::load_zone(zones::system_folder(), calendar::zone_of(when));
  if (!zone) return tl::unexpected(zone.error());
  return calendar::next_after(when, after, after, *zone);
}

wall_time wall_now() { return std::chrono::floor<ms>(std::chrono::system_clock::now()); }

// ---- runners -------------------------------------------------------------------------------------------------------

/// One registered runner and its runs.
class runner_entry final : public subscription_state, public std::enable_shared_from_this<runner_entry> {
 public:
  runner_entry(std::shared_ptr<node_core> n, cancellable_runner f, executor e)
      : node_(std::move(n)), run_(std::move(f)), on_(std::move(e)) {}

  result<void> open(const std::string& key, bool bounded) {
    auto s = node_->calls.open(wire::add_runner{.runner = key, .apart = on_ != nullptr, .bounded = bounded},
                               [self = shared_from_this()](const wire::response& r, bool) { self->on(r); });
    if (!s) return tl::unexpected(s.error());
    call_ = s->id;
    return {};
  }

  // A run that has begun says itself how it ended; one that waits for a thread never begins.
  void close() noexcept override {
    node_->calls.end_runner(call_);
    std::vector<std::stop_source> stops;
    std::vector<machine::finish_run> unbegun;
    std::unique_lock lock(mutex_);
    closed_ = true;
    for (auto& [fence, r] : runs_) {
      stops.push_back(r.stop);
      if (r.by == std::thread::id{}) unbegun.push_back(not_begun(r.job, fence));
    }
    lock.unlock();
    for (auto& s : stops) s.request_stop();
    for (auto& f : unbegun) tell(std::move(f));
    lock.lock();
    const auto executes = [](const auto& r) { return r.second.by != std::thread::id{}; };
    ended_.wait(lock, [&] {
      return std::none_of(runs_.begin(), runs_.end(),
                          [&](const auto& r) { return executes(r) && r.second.by != std::this_thread::get_id(); });
    });
    // What the host gave goes now, unless it is what calls this.
    cancellable_runner given;
    if (std::none_of(runs_.begin(), runs_.end(), executes)) given.swap(run_);
    lock.unlock();
  }

 private:
  struct one_run {
    std::string job;
    std::stop_source stop, abandonment;
    std::uint64_t watch = 0;
    std::thread::id by{};  ///< none until it has begun
  };

  void on(const wire::response& r) {
    if (const auto* run = get_if<wire::run_job>(&r)) return begin(*run);
    if (const auto* stop = get_if<wire::stop_job>(&r)) return end(stop->fence, stop->abandoned);
    if (!holds_alternative<failure>(r)) return;
    std::vector<std::uint64_t> all;
    {
      const std::scoped_lock lock(mutex_);
      for (const auto& [fence, x] : runs_) all.push_back(fence);
    }
    for (const auto fence : all) end(fence);
  }

  void begin(const wire::run_job& r) {
    job_run run{r.run.job,
                r.run.scheduled,
                {},
                r.run.attempt,
                r.run.coalesced,
                r.run.fence,
                r.params,
                {},
                r.run.by_hand && !r.run.follows};
    {
      std::unique_lock lock(mutex_);
      if (closed_) {
        lock.unlock();
        return tell(not_begun(run.job, run.fence));
      }
      auto& x = runs_[run.fence];
      x.job = run.job;
      run.stop = x.stop.get_token();
      x.watch = node_->watch().add(r.run.session, [stop = x.stop]() mutable { stop.request_stop(); });
    }
    bool taken = false;
    auto task = [self = shared_from_this(), run]() mutable { self->execute(run); };
    runtime::guarded(node_->host->error_log(subject_of(run)), "starting a run", [&] {
      on_ ? on_(std::move(task)) : node_->runs(r.local).post(std::move(task));
      taken = true;
    });
    if (!taken) end(run.fence);  // an executor may throw after it has started the task
  }

  /// One that waits for a thread does not begin: another node gets it at once.
  void end(std::uint64_t fence, bool is_abandoned = false) {
    std::uint64_t watch = 0;
    std::optional<machine::finish_run> unbegun;
    {
      const std::scoped_lock lock(mutex_);
      const auto it = runs_.find(fence);
      if (it == runs_.end()) return;
      watch = it->second.watch;
      if (is_abandoned) it->second.abandonment.request_stop();
      if (it->second.by == std::thread::id{}) {
        unbegun = not_begun(it->second.job, fence);
        runs_.erase(it);  // under the same lock, so that execute() cannot start a run that is reported as unstarted
      }
    }
    node_->watch().end(watch);
    if (!unbegun) return;
    node_->watch().remove(watch);
    tell(std::move(*unbegun));
  }

  static machine::finish_run not_begun(const std::string& job, std::uint64_t fence) {
    return {job, fence, machine::outcome::unavailable, "stopped before it began", wall_now(), {}};
  }
  void tell(machine::finish_run f) noexcept {
    runtime::guarded({}, "", [&] { node_->calls.submit(wire::finish_job{std::move(f)}); });
  }

  void execute(job_run& run) {
    bool told = false;
    std::stop_token abandoned;
    {
      const std::scoped_lock lock(mutex_);
      const auto it = runs_.find(run.fence);
      if (it == runs_.end()) return;
      told = closed_;
      abandoned = it->second.abandonment.get_token();
      if (!told) it->second.by = std::this_thread::get_id();
    }
    // One that waited for a thread until the node stopped, or its lease was over, does not begin.
    if (!told) tell(run.stop.stop_requested() ? not_begun(run.job, run.fence) : result_of(run, abandoned));
    forget(run.fence);
  }

  void forget(std::uint64_t fence) noexcept {
    std::uint64_t watch = 0;
    {
      const std::scoped_lock lock(mutex_);
      const auto gone = runs_.extract(fence);
      if (!gone) return;
      watch = gone.mapped().watch;
    }
    ended_.notify_all();
    node_->watch().remove(watch);
  }

  machine::finish_run result_of(job_run& run, const std::stop_token& abandoned) {
    const auto began = std::chrono::steady_clock::now();
    run.started = wall_now();
    auto r = call(run, abandoned);
    const auto took = std::chrono::duration_cast<ms>(std::chrono::steady_clock::now() - began);
    return {run.job, run.fence, to_machine(r.what), std::move(r.message), run.started, took, std::move(r.output)};
  }

  static std::string subject_of(const job_run& run) { return fmt::format("job '{}'", run.job); }

  job_result failed_by_exception(const job_run& run, std::string why) {
    // The history may already have recorded such a run as lost or aborted.
    if (run.stop.stop_requested()) node_->host->log_exception(subject_of(run), "a runner that was asked to stop");
    auto r = job_result::failed(std::move(why));
    r.output = machine::stack_trace_of(describe_exception(std::current_exception()));
    return r;
  }

  job_result call(const job_run& run, const std::stop_token& abandoned) try {
    try {
      return run_(run, abandoned);
    } catch (const std::exception& e) {
      return failed_by_exception(run, e.what());
    } catch (...) {
      runtime::rethrow_thread_exit();
      return failed_by_exception(run, unknown_exception);
    }
  } catch (...) {
    on_thread_exit(run);
    throw;
  }

  /// The callback has terminated its thread, as an interpreter does when it shuts down. It must not be called again, so
  /// the runner is unregistered before the failure can cause a retry.
  void on_thread_exit(const job_run& run) noexcept {
    node_->calls.end_runner(call_);
    tell({run.job, run.fence, machine::outcome::failed, "the runner's thread exited", run.started, {}});
    forget(run.fence);
    close();
  }

  const std::shared_ptr<node_core> node_;
  cancellable_runner run_;
  const executor on_;
  engine::call_id call_;
  std::mutex mutex_;
  std::condition_variable ended_;
  std::map<std::uint64_t, one_run> runs_;  // by fence
  bool closed_ = false;
};

// ---- calls ---------------------------------------------------------------------------------------------------------

result<subscription> add_runner(job_core& c, std::string_view key, cancellable_runner f, executor e, bool bounded) {
  callback_owner owner(f, e);
  auto entry = std::make_shared<runner_entry>(c.node, std::move(f), std::move(e));
  if (auto ok = entry->open(std::string(key), bounded); !ok) return tl::unexpected(ok.error());
  return owner.subscribe(std::move(entry));
}

result<subscription> add_runner(job_core& c, std::string_view key, job_service::runner f, executor e) {
  auto run = [f = std::move(f)](const job_run& r, const std::stop_token&) { return f(r); };
  return add_runner(c, key, std::move(run), std::move(e), false);
}

result<wire::add_job> job_to_add(job_core& c, std::string_view id, const job_config& config, const job_options& terms,
                                 if_exists how) {
  wire::add_job add;
  add.job.id = id;
  add.job.config = to_machine(config);
  add.job.config.tags = terms.tags;
  add.job.config.keep = terms.keep;
  add.job.config.after = terms.after;
  add.job.config.on_failure = terms.on_failure;
  if (has_times(add.job.config))
    if (auto ok = prepare_schedule(add.job.config.when); !ok) return tl::unexpected(ok.error());
  if (const auto* cron = std::get_if<calendar::cron_schedule>(&add.job.config.when))
    if (const auto warning = calendar::cron_warning(cron->expression); !warning.empty())
      c.node->host->report(log_level::warn, warning);
  add.job.replace = how != if_exists::keep;
  add.job.no_rerun = how == if_exists::update;
  add.local = config.mode == run_mode::local;
  return add;
}

errand<bool> add_named(job_core& c, std::string_view id, const job_config& config, const job_options& terms,
                       if_exists how) {
  if (auto ok = machine::check_name("job", id); !ok) return tl::unexpected(ok.error());
  auto add = job_to_add(c, id, config, terms, how);
  if (!add) return tl::unexpected(add.error());
  return reading<bool>(
      std::move(*add),
      [host = c.node->host, id = std::string(id)](const result<wire::job_added>& added) -> result<bool> {
        if (added) return added->changed;
        // Hosts schedule their jobs at each start, also those that ran long ago and have left the table.
        if (!added.error().message.starts_with(machine::time_has_passed)) return tl::unexpected(added.error());
        host->report(log_level::warn, fmt::format("job '{}' was not scheduled: {}", id, added.error().message));
        return false;
      });
}

errand<std::string> add_generated(job_core& c, const job_config& config, const job_options& terms) {
  auto add = job_to_add(c, {}, config, terms, if_exists::keep);
  if (!add) return tl::unexpected(add.error());
  return asking<std::string>(std::move(*add), [](wire::job_added a) { return std::move(a.id); });
}

errand<std::optional<wall_time>> success_of(std::string_view id) {
  if (auto ok = machine::check_name("job", id); !ok) return tl::unexpected(ok.error());
  return asking<std::optional<wall_time>>(wire::list_jobs{std::string(id), ""}, [](const wire::job_list& l) {
    return machine::last_success(l.jobs.front().job);
  });
}

result<void> set_concurrency(job_core& c, std::size_t n) {
  const auto places = static_cast<std::uint32_t>(std::min<std::size_t>(n, std::numeric_limits<std::uint32_t>::max()));
  if (const auto ok = c.node->calls.ask(wire::set_places{places}); !ok) return tl::unexpected(ok.error());
  c.node->runs(false).limit(n);
  return {};
}

errand<bool> remove_job(std::string_view id) {
  return reading<bool>(wire::remove_job{std::string(id)}, [](const result<wire::done>& r) -> result<bool> {
    if (r || r.error().code == errc::not_found) return r.has_value();
    return tl::unexpected(r.error());
  });
}

/// Gives how many runs it was about, or whether there were any.
template <class Count>
errand<Count> order(std::string_view id, machine::job_order what) {
  if (auto ok = machine::check_name("job", id); !ok) return tl::unexpected(ok.error());
  return asking<Count>(wire::order_job{std::string(id), what},
                       [](const wire::job_ordered& o) { return static_cast<Count>(o.count); });
}

errand<std::string> output_of(std::string_view id, std::uint64_t run) {
  if (auto ok = machine::check_name("job", id); !ok) return tl::unexpected(ok.error());
  return asking<std::string>(wire::job_output{std::string(id), run},
                             [](wire::job_output_text t) { return std::move(t.text); });
}

std::vector<job_details> from_wire(const wire::job_list& list) {
  std::vector<job_details> r;
  for (const auto& j : list.jobs) r.push_back(details_of(j));
  return r;
}

std::vector<run_details> from_wire(wire::run_list&& list) {
  std::vector<run_details> r;
  for (auto& x : list.runs) r.push_back(details_of(std::move(x)));
  return r;
}

/// The answer to a stale read, as the API gives it.
template <class Details, class Answer>
result<stale<std::vector<Details>>> with_age(result<Answer> r) {
  if (!r) return tl::unexpected(r.error());
  const auto now = r->as_of.value_or(wire::as_of{});
  return stale<std::vector<Details>>{from_wire(std::move(*r)), now.index.value, now.age};
}

std::uint32_t lines(std::size_t max) { return static_cast<std::uint32_t>(std::clamp<std::size_t>(max, 1, 1'000)); }

errand<std::vector<job_details>> list_jobs(std::string_view runner) {
  return listing<std::vector<job_details>>(
      wire::list_jobs{"", std::string(runner)},
      [](const result<wire::job_list>& all) { return all.map([](const wire::job_list& l) { return from_wire(l); }); });
}

errand<stale<std::vector<job_details>>> stale_jobs(std::string_view runner, std::optional<ms> max_age) {
  return listing<stale<std::vector<job_details>>>(wire::list_jobs{"", std::string(runner), wire::staleness{max_age}},
                                                  with_age<job_details, wire::job_list>);
}

errand<stale<std::vector<run_details>>> stale_history(std::string_view id, std::size_t max, std::optional<ms> max_age) {
  return reading<stale<std::vector<run_details>>>(
      wire::job_history{std::string(id), lines(max), wire::staleness{max_age}}, with_age<run_details, wire::run_list>);
}

errand<std::optional<job_details>> find_job(std::string_view id) {
  if (auto ok = machine::check_name("job", id); !ok) return tl::unexpected(ok.error());
  return reading<std::optional<job_details>>(
      wire::list_jobs{std::string(id), ""}, [](const result<wire::job_list>& l) -> result<std::optional<job_details>> {
        if (!l && l.error().code != errc::not_found) return tl::unexpected(l.error());
        return !l || l->jobs.empty() ? std::nullopt : std::optional(details_of(l->jobs.front()));
      });
}

errand<std::vector<run_details>> history_of(std::string_view id, std::size_t max) {
  return asking<std::vector<run_details>>(wire::job_history{std::string(id), lines(max)},
                                          [](wire::run_list l) { return from_wire(std::move(l)); });
}

}  // namespace

subscription register_bounded_runner(const job_service& jobs, std::string_view key, cancellable_runner f) {
  return runtime::or_throw(add_runner(maker::core_of(jobs), key, std::move(f), {}, true));
}

std::shared_ptr<job_core> make_job_core(std::shared_ptr<node_core> n) {
  return std::make_shared<job_core>(job_core{std::move(n)});
}

}  // namespace coterie::detail

// ---- the public classes --------------------------------------------------------------------------------------------

namespace coterie {

using runtime::or_code;
using runtime::or_throw;

std::optional<wall_time> next_run(const schedule& s, wall_time after) { return or_throw(detail::next_of(s, after)); }
std::optional<wall_time> next_run(const schedule& s, wall_time after, std::error_code& ec) {
  return or_code(detail::next_of(s, after), ec);
}

job_service::job_service(std::shared_ptr<detail::job_core> c) noexcept : core_(std::move(c)) {}

subscription job_service::register_runner(std::string_view key, runner f, executor e) {
  return or_throw(detail::add_runner(*core_, key, std::move(f), std::move(e)));
}
subscription job_service::register_runner(std::string_view key, runner f, executor e, std::error_code& ec) {
  return or_code(detail::add_runner(*core_, key, std::move(f), std::move(e)), ec);
}
bool job_service::schedule_job(std::string_view id, const job_config& c, if_exists how) {
  return schedule_job(id, c, job_options(), how);
}
bool job_service::schedule_job(std::string_view id, const job_config& c, if_exists how, std::error_code& ec) {
  return schedule_job(id, c, job_options(), how, ec);
}
bool job_service::schedule_job(std::string_view id, const job_config& c, const job_options& t, if_exists how) {
  return or_throw(core_->node->calls.wait_for(detail::add_named(*core_, id, c, t, how)));
}
bool job_service::schedule_job(std::string_view id, const job_config& c, const job_options& t, if_exists how,
                               std::error_code& ec) {
  return or_code(core_->node->calls.wait_for(detail::add_named(*core_, id, c, t, how)), ec);
}
std::string job_service::schedule_job(const job_config& c) { return schedule_job(c, job_options()); }
std::string job_service::schedule_job(const job_config& c, std::error_code& ec) {
  return schedule_job(c, job_options(), ec);
}
std::string job_service::schedule_job(const job_config& c, const job_options& t) {
  return or_throw(core_->node->calls.wait_for(detail::add_generated(*core_, c, t)));
}
std::string job_service::schedule_job(const job_config& c, const job_options& t, std::error_code& ec) {
  return or_code(core_->node->calls.wait_for(detail::add_generated(*core_, c, t)), ec);
}
void job_service::set_concurrency(std::size_t n) { or_throw(detail::set_concurrency(*core_, n)); }
void job_service::set_concurrency(std::size_t n, std::error_code& ec) {
  or_code(detail::set_concurrency(*core_, n), ec);
}
bool job_service::unschedule(std::string_view id) {
  return or_throw(core_->node->calls.wait_for(detail::remove_job(id)));
}
bool job_service::unschedule(std::string_view id, std::error_code& ec) {
  return or_code(core_->node->calls.wait_for(detail::remove_job(id)), ec);
}
bool job_service::pause(std::string_view id) {
  return or_throw(core_->node->calls.wait_for(detail::order<bool>(id, machine::job_order::pause)));
}
bool job_service::pause(std::string_view id, std::error_code& ec) {
  return or_code(core_->node->calls.wait_for(detail::order<bool>(id, machine::job_order::pause)), ec);
}
bool job_service::resume(std::string_view id) {
  return or_throw(core_->node->calls.wait_for(detail::order<bool>(id, machine::job_order::resume)));
}
bool job_service::resume(std::string_view id, std::error_code& ec) {
  return or_code(core_->node->calls.wait_for(detail::order<bool>(id, machine::job_order::resume)), ec);
}
bool job_service::run_now(std::string_view id) {
  return or_throw(core_->node->calls.wait_for(detail::order<bool>(id, machine::job_order::run)));
}
bool job_service::run_now(std::string_view id, std::error_code& ec) {
  return or_code(core_->node->calls.wait_for(detail::order<bool>(id, machine::job_order::run)), ec);
}
std::size_t job_service::cancel(std::string_view id) {
  return or_throw(core_->node->calls.wait_for(detail::order<std::size_t>(id, machine::job_order::cancel)));
}
std::size_t job_service::cancel(std::string_view id, std::error_code& ec) {
  return or_code(core_->node->calls.wait_for(detail::order<std::size_t>(id, machine::job_order::cancel)), ec);
}
std::size_t job_service::abandon(std::string_view id) {
  return or_throw(core_->node->calls.wait_for(detail::order<std::size_t>(id, machine::job_order::abandon)));
}
std::size_t job_service::abandon(std::string_view id, std::error_code& ec) {
  return or_code(core_->node->calls.wait_for(detail::order<std::size_t>(id, machine::job_order::abandon)), ec);
}
std::optional<job_details> job_service::details(std::string_view id) const {
  return or_throw(core_->node->calls.wait_for(detail::find_job(id)));
}
std::optional<job_details> job_service::details(std::string_view id, std::error_code& ec) const {
  return or_code(core_->node->calls.wait_for(detail::find_job(id)), ec);
}
std::optional<wall_time> job_service::last_success(std::string_view id) const {
  return or_throw(core_->node->calls.wait_for(detail::success_of(id)));
}
std::optional<wall_time> job_service::last_success(std::string_view id, std::error_code& ec) const {
  return or_code(core_->node->calls.wait_for(detail::success_of(id)), ec);
}
std::vector<job_details> job_service::jobs(std::string_view of) const {
  return or_throw(core_->node->calls.wait_for(detail::list_jobs(of)));
}
std::vector<job_details> job_service::jobs(std::string_view of, std::error_code& ec) const {
  return or_code(core_->node->calls.wait_for(detail::list_jobs(of)), ec);
}
std::vector<run_details> job_service::history(std::string_view id, std::size_t max) const {
  return or_throw(core_->node->calls.wait_for(detail::history_of(id, max)));
}
std::vector<run_details> job_service::history(std::string_view id, std::size_t max, std::error_code& ec) const {
  return or_code(core_->node->calls.wait_for(detail::history_of(id, max)), ec);
}
std::string job_service::output(std::string_view id, std::uint64_t run) const {
  return or_throw(core_->node->calls.wait_for(detail::output_of(id, run)));
}
std::string job_service::output(std::string_view id, std::uint64_t run, std::error_code& ec) const {
  return or_code(core_->node->calls.wait_for(detail::output_of(id, run)), ec);
}

stale<std::vector<job_details>> job_service::stale_jobs(std::string_view of, std::optional<ms> max_age) const {
  return or_throw(core_->node->calls.wait_for(detail::stale_jobs(of, max_age)));
}
stale<std::vector<job_details>> job_service::stale_jobs(std::string_view of, std::optional<ms> max_age,
                                                        std::error_code& ec) const {
  return or_code(core_->node->calls.wait_for(detail::stale_jobs(of, max_age)), ec);
}
stale<std::vector<run_details>> job_service::stale_history(std::string_view id, std::size_t max,
                                                           std::optional<ms> max_age) const {
  return or_throw(core_->node->calls.wait_for(detail::stale_history(id, max, max_age)));
}
stale<std::vector<run_details>> job_service::stale_history(std::string_view id, std::size_t max,
                                                           std::optional<ms> max_age, std::error_code& ec) const {
  return or_code(core_->node->calls.wait_for(detail::stale_history(id, max, max_age)), ec);
}

// ---- without a thread that waits ------------------------------------------------------------------------------------

async_call<bool> job_service::async_schedule_job(std::string_view id, const job_config& config, if_exists how) {
  return not_waiting(core_->node, detail::add_named(*core_, id, config, {}, how));
}
async_call<bool> job_service::async_schedule_job(std::string_view id, const job_config& config,
                                                 const job_options& terms, if_exists how) {
  return not_waiting(core_->node, detail::add_named(*core_, id, config, terms, how));
}
async_call<std::string> job_service::async_schedule_job(const job_config& config, const job_options& terms) {
  return not_waiting(core_->node, detail::add_generated(*core_, config, terms));
}
async_call<bool> job_service::async_unschedule(std::string_view id) {
  return not_waiting(core_->node, detail::remove_job(id));
}
async_call<bool> job_service::async_pause(std::string_view id) {
  return not_waiting(core_->node, detail::order<bool>(id, machine::job_order::pause));
}
async_call<bool> job_service::async_resume(std::string_view id) {
  return not_waiting(core_->node, detail::order<bool>(id, machine::job_order::resume));
}
async_call<bool> job_service::async_run_now(std::string_view id) {
  return not_waiting(core_->node, detail::order<bool>(id, machine::job_order::run));
}
async_call<std::size_t> job_service::async_cancel(std::string_view id) {
  return not_waiting(core_->node, detail::order<std::size_t>(id, machine::job_order::cancel));
}
async_call<std::size_t> job_service::async_abandon(std::string_view id) {
  return not_waiting(core_->node, detail::order<std::size_t>(id, machine::job_order::abandon));
}
async_call<std::optional<job_details>> job_service::async_details(std::string_view id) const {
  return not_waiting(core_->node, detail::find_job(id));
}
async_call<std::optional<wall_time>> job_service::async_last_success(std::string_view id) const {
  return not_waiting(core_->node, detail::success_of(id));
}
async_call<std::vector<job_details>> job_service::async_jobs(std::string_view of_runner) const {
  return not_waiting(core_->node, detail::list_jobs(of_runner));
}
async_call<std::vector<run_details>> job_service::async_history(std::string_view id, std::size_t max) const {
  return not_waiting(core_->node, detail::history_of(id, max));
}
async_call<std::string> job_service::async_output(std::string_view id, std::uint64_t run) const {
  return not_waiting(core_->node, detail::output_of(id, run));
}
async_call<stale<std::vector<job_details>>> job_service::async_stale_jobs(std::string_view of_runner,
                                                                          std::optional<ms> max_age) const {
  return not_waiting(core_->node, detail::stale_jobs(of_runner, max_age));
}
async_call<stale<std::vector<run_details>>> job_service::async_stale_history(std::string_view id, std::size_t max,
                                                                             std::optional<ms> max_age) const {
  return not_waiting(core_->node, detail::stale_history(id, max, max_age));
}

}  // namespace coterie
