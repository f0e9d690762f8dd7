#include "services/jobs/local_jobs.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/overloaded.hpp"
#include "machine/check.hpp"
#include "services/jobs/due.hpp"
#include "wire/readable.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t at_once = 128;    // commands of a turn
constexpr duration longest_sleep = 1s;  // the wall clock may be set
constexpr std::chrono::milliseconds unnoticed_step = 1s;

/// Local jobs use indexes that no log has, so their fences are none of the cluster's and rise from process to process.
log_index first_index(wall_time now) {
  return log_index((1ull << 42) +
                   static_cast<std::uint64_t>(std::max<std::int64_t>(now.time_since_epoch().count(), 0)));
}
}  // namespace

machine::limits local_jobs::limits() {
  machine::limits l;
  l.jobs = 1'000;
  l.history_per_job = 100;
  l.outputs_per_job = 2;
  l.params_bytes = 16'384;
  return l;
}

// ---- the state -----------------------------------------------------------------------------------------------------

void local_jobs::begin() {
  if (session_) return;
  last_ = first_index(ctx_.now.wall);
  machine::member_record self;
  self.id = ctx_.self;
  self.name = ctx_.opt->name;
  state_.bootstrap({self});
  apply(machine::raise_level{newest_level});
  const auto opened = apply(machine::open_session{.node = ctx_.self, .boot = ctx_.boot, .nonce = 1});
  session_ = session_epoch(opened.result.value);
  apply(machine::set_places{static_cast<std::uint32_t>(limits().places), {}}, true);  // they wait for threads here
  for (const auto& [name, r] : runners_) apply(machine::register_runner{name}, true);
}

machine::outlook local_jobs::look() const {
  machine::outlook o(std::max(ctx_.now.wall, state_.globals().last_stamp));
  o.zones = ctx_.zones.get();
  return o;
}

// A clock that was set back a little stands still for a moment instead.
void local_jobs::follow_clock() {
  const auto now = ctx_.now.wall, last = state_.globals().last_stamp;
  if (now < last - unnoticed_step) apply(machine::set_time{now, now - last});
}

machine::applied local_jobs::apply(machine::command_body body, bool of_session) {
  machine::command c;
  if (of_session) {
    c.session = session_;
    c.seq = ++seq_;
    c.ack = seq_.prev();
  }
  c.body = std::move(body);
  state_.prepare(c, look());
  auto done = state_.apply(++last_, term_number(1), std::move(c));
  for (const auto& h : done.happened) {
    if (const auto* x = get_if<machine::run_claimed>(&h)) on_claimed(*x);
    if (const auto* x = get_if<machine::run_cancelled>(&h))
      if (const auto r = running_.find(x->run.fence); r != running_.end())
        ctx_.reply(r->second.stream, wire::stop_job{x->run.job, x->run.fence, x->run.what.has_value()}, false);
  }
  keep(state_.take_writes());
  next_ = ctx_.now.steady;
  return done;
}

void local_jobs::keep(std::vector<machine::write> writes) {
  for (auto& w : writes)
    std::visit(overloaded{
                   [&](machine::put& x) {
                     auto key = machine::key_of(x.value);
                     if (!machine::in_memory(key)) on_disk_.insert_or_assign(std::move(key), std::move(x.value));
                   },
                   [&](const machine::erase& x) { on_disk_.erase(x.key); },
                   [&](const machine::erase_range& x) {
                     on_disk_.erase(on_disk_.lower_bound(x.from), on_disk_.lower_bound(x.to));
                   },
               },
               w);
}

void local_jobs::tick() {
  if (ctx_.now.steady < next_wake()) return;
  follow_clock();
  const auto now = look().now;
  auto due = state_.duties(look(), at_once);
  const bool more = due.commands.size() >= at_once;
  for (auto& c : due.commands) apply(std::move(c));
  const auto next = state_.next_duty(now);
  next_ = ctx_.now.steady + (more ? 0ns : next ? std::clamp<duration>(*next - now, 1ms, longest_sleep) : longest_sleep);
}

// ---- runs ----------------------------------------------------------------------------------------------------------

void local_jobs::on_runner(const std::string& name, call_id stream) {
  runners_[name] = stream;
  if (session_) apply(machine::register_runner{name}, true);
}

// Its jobs are those of whoever offered it.
void local_jobs::on_runner_gone(const std::string& name, bool ends_runs) {
  const auto removed = runners_.extract(name);
  if (!removed || !session_) return;
  apply(machine::unregister_runner{name}, true);
  std::vector<std::string> gone;
  for (const auto& [id, j] : jobs_in(state_).all())
    if (j.config.runner == name) gone.push_back(id);
  for (auto& id : gone) apply(machine::unschedule_job{std::move(id)});
  if (ends_runs) return;
  for (const auto& [fence, r] : std::exchange(running_, {}))
    if (r.stream != removed.mapped())
      running_.emplace(fence, r);
    else
      apply(machine::finish_run{r.job, fence, machine::outcome::aborted, "the runner went away", ctx_.now.wall, {}},
            true);
}

void local_jobs::on_claimed(const machine::run_claimed& c) {
  const auto stream = runners_.at(c.runner);
  running_[c.run.fence] = {c.run.job, stream};
  wire::run_job begins{c.run, c.params, 0, true};
  begins.run.session = {};
  ctx_.reply(stream, std::move(begins), false);
}

bool local_jobs::finish(call_id id, const machine::finish_run& f) {
  const auto known = running_.extract(f.fence);
  if (!known) return false;
  auto end = f;
  end.cut_off = known.mapped().told_to_stop;
  apply(std::move(end), true);
  ctx_.reply(id, wire::done{});
  return true;
}

void local_jobs::ask_to_stop() {
  for (auto& [fence, r] : running_) {
    r.told_to_stop = true;
    ctx_.reply(r.stream, wire::stop_job{r.job, fence}, false);
  }
}

bool local_jobs::idle() const {
  return std::ranges::all_of(jobs_in(state_).running_in(session_), [](const auto* r) { return r->what.has_value(); });
}

void local_jobs::close() {
  if (std::exchange(closed_, true)) return;
  for (const auto& [id, j] : jobs_in(state_).all()) rest(id);
  if (session_) apply(machine::set_activity{false}, true);
}

void local_jobs::rest(const std::string& id) {
  const auto& job = jobs_in(state_).all().at(id);
  if (is_one_time(job.config)) {
    if (resting_.erase(id) != 0) apply(machine::order_job{id, machine::job_order::resume});
  } else if (!job.paused) {
    apply(machine::order_job{id, machine::job_order::pause});
    resting_.insert(id);
  }
}

void local_jobs::open() {
  if (!std::exchange(closed_, false)) return;
  if (session_) apply(machine::set_activity{true}, true);
  for (const auto& id : std::exchange(resting_, {}))
    if (has(id)) apply(machine::order_job{id, machine::job_order::resume});
}

// ---- calls ---------------------------------------------------------------------------------------------------------

void local_jobs::answer(call_id id, const machine::answer& a, wire::response r) {
  if (a.ok()) return ctx_.reply(id, std::move(r));
  ctx_.refuse(id, a.code, a.text);
}

void local_jobs::add(call_id id, machine::schedule_job job) {
  if (!job.config.after.empty() || !job.config.on_failure.empty())
    return ctx_.refuse(id, errc::bad_argument,
                       "a local job cannot use the options 'after' and 'on_failure': schedule it as a cluster job");
  if (auto* cron = std::get_if<calendar::cron_schedule>(&job.config.when); cron != nullptr && cron->zone != "UTC") {
    if (!ctx_.zones)
      return ctx_.refuse(id, errc::unavailable, "this node has not loaded the time zone database yet: try again");
    const auto spelled = ctx_.zones->spelled(cron->zone);
    if (!spelled) return ctx_.reply(id, calendar::unknown_zone(*ctx_.zones, cron->zone));
    cron->zone = *spelled;
  }
  // A local job never enters the log, but it appears in responses. Applying it reports any other error.
  if (const machine::command c{{}, {}, {}, {}, job}; check(c.body, limits()))
    if (const auto ok = wire::check_readable(c); !ok) return ctx_.reply(id, ok.error());
  begin();
  follow_clock();
  const auto name = job.id;
  const auto a = apply(std::move(job)).result;
  if (closed_ && a.ok()) rest(name);
  wire::job_added out{name, a.value, a.value2 != 0, {}, {}};
  if (const auto j = jobs_in(state_).all().find(name); j != jobs_in(state_).all().end()) {
    out.next = j->second.next;
    out.then = machine::time_after_next(j->second, ctx_.zones.get());
  }
  answer(id, a, std::move(out));
}

void local_jobs::remove(call_id id, const std::string& job) {
  answer(id, apply(machine::unschedule_job{job}).result, wire::done{});
}

bool local_jobs::takes(const wire::order_job& order) const {
  const auto* job = jobs_in(state_).find_with_runs(order.id);
  const bool stops_runs = order.what == machine::job_order::cancel || order.what == machine::job_order::abandon;
  return job != nullptr && (!job->removed || (stops_runs && !job->running.empty()));
}

void local_jobs::order(call_id id, const std::string& job, machine::job_order what) {
  if (closed_ && what == machine::job_order::run)
    return ctx_.refuse(id, errc::passive,
                       "this node is passive, so it runs no jobs: activate it, or run the job later");
  // While the node takes no work, an order only decides whether the job stays paused once it takes work again.
  const bool rests = closed_ && has(job) && !is_one_time(jobs_in(state_).all().at(job).config);
  if (rests && what == machine::job_order::resume) {
    const bool fresh = jobs_in(state_).all().at(job).paused && resting_.insert(job).second;
    return ctx_.reply(id, wire::job_ordered{fresh ? 1u : 0u});
  }
  if (rests && what == machine::job_order::pause) return ctx_.reply(id, wire::job_ordered{resting_.erase(job)});
  const auto a = apply(machine::order_job{job, what}).result;
  answer(id, a, wire::job_ordered{a.value});
}

wire::job_info local_jobs::described(const machine::job_record& j) const {
  return {j, ctx_.opt->name, runners_.contains(j.config.runner), true};
}

std::vector<wire::job_info> local_jobs::list(std::string_view runner) const {
  std::vector<wire::job_info> out;
  for (const auto& [id, j] : jobs_in(state_).all())
    if (runner.empty() || runner == j.config.runner) out.push_back(described(j));
  return out;
}

void local_jobs::history(call_id id, const wire::job_history& x) const {
  wire::run_list out;
  const auto first = on_disk_.lower_bound(machine::history_key(x.id, 0));
  for (auto it = on_disk_.lower_bound(machine::history_key(x.id, ~0ull)); it != first && out.runs.size() < x.max;)
    out.runs.push_back({get<machine::job_run_record>((--it)->second), ctx_.opt->name});
  ctx_.reply(id, std::move(out));
}

void local_jobs::output(call_id id, const wire::job_output& x) const {
  const auto it = on_disk_.find(machine::output_key(x.id, x.number));
  ctx_.reply(id, wire::job_output_text{it == on_disk_.end() ? "" : get<machine::job_output_record>(it->second).text});
}

}  // namespace coterie::engine
