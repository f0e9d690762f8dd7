// Hosts that offer runners and schedule jobs.
#include <fmt/format.h>

#include "base/random.hpp"
#include "sim/workload.hpp"
#include "sim/zone_versions.hpp"

namespace coterie::sim {

namespace {

using std::chrono::milliseconds;

machine::job_config draw_config(rng& r) {
  machine::job_config c;
  c.runner = runner_name;
  c.when = calendar::interval_schedule{milliseconds(1'000 + 500 * r.below(3)), {}};
  return c;
}

/// Every policy, and every kind of schedule.
void draw_policies(rng& r, double one_time_share, machine::job_config& c) {
  if (r.chance(0.3)) c.when = calendar::cron_schedule{r.chance(0.5) ? "0/2 * * * * ?" : "* * * * * ?"};
  if (r.chance(one_time_share)) c.when = calendar::once_schedule{};
  c.on_misfire = static_cast<machine::misfire_policy>(r.below(3));
  c.on_overlap = r.chance(0.6) ? machine::overlap_policy::skip : machine::overlap_policy::allow;
  if (r.chance(0.3)) c.catch_up = milliseconds(2'000 + r.below(20'000));
  if (r.chance(0.4))
    c.on_overlap = r.chance(0.5) ? machine::overlap_policy::queue_one : machine::overlap_policy::cancel_running;
  if (r.chance(0.2)) c.jitter = milliseconds(r.below(5'000));
  if (r.chance(0.3)) c.retries = static_cast<std::uint32_t>(1 + r.below(3));
  c.retry_pause = milliseconds(r.below(3'000));
}

/// What repeats, and times of the day: each minute's, one by one.
void draw_zone(rng r, machine::job_config& c) {
  if (r.chance(0.4)) return;
  static const std::string each_minute = [] {
    std::string all = "0";
    for (int i = 1; i < 60; ++i) all += fmt::format(",{}", i);
    return all;
  }();
  static const std::string each_hour = each_minute.substr(0, each_minute.find(",24"));
  const auto times =
      r.chance(0.5) ? "0/2 * * * * ?" : fmt::format("0,10,20,30,40,50 {} {} * * ?", each_minute, each_hour);
  c.when = calendar::cron_schedule{times, r.chance(0.1) ? "UTC" : zone_name, {}};
}

}  // namespace

void workload::offer_runner(std::size_t node) {
  runners_[node] = world_.next_call();  // which may be refused before it returns
  call(node, wire::add_runner{runner_name}, [this, node](auto id, const wire::response& r, bool last) {
    if (const auto* started = get_if<wire::run_job>(&r)) run(node, *started);
    // Some runs ignore the request.
    if (const auto* stop = get_if<wire::stop_job>(&r); stop != nullptr && rng(stop->fence + 1).chance(0.7))
      if (const auto it = runs_.find(stop->fence); it != runs_.end() && !std::exchange(it->second.stopped, true))
        on_node(node, rng(stop->fence).between(0ms, 50ms), [this, node, f = stop->fence] { end_run(node, f); });
    if (last && runners_[node] == id) on_node(node, 500ms, [this, node] { offer_runner(node); });
  });
}

// Its runs are asked to stop, and take their time.
void workload::withdraw_runner(const operation& o) {
  const auto it = runners_.find(o.node);
  if (it == runners_.end() || !it->second) return;
  rng r(o.x);
  world_.cancel(o.node, std::exchange(it->second, {}), true);
  on_node(o.node, r.between(1ms, r.chance(0.5) ? 100ms : 3s), [this, node = o.node] { offer_runner(node); });
}

void workload::run(std::size_t node, const wire::run_job& r) {
  works(node, "starts a run");
  jobs.started(node, r.run);
  rng x(r.run.fence);
  runs_[r.run.fence] = {r.run};
  on_node(node, x.between(1ms, x.chance(0.05) ? 4s : 400ms), [this, node, f = r.run.fence] { end_run(node, f); });
}

void workload::end_run(std::size_t node, std::uint64_t fence) {
  const auto run = runs_.extract(fence);
  if (!run) return;
  const auto& r = run.mapped().record;
  jobs.ended(fence);
  wire::finish_job done;
  done.run.id = r.job;
  done.run.fence = fence;
  done.run.what = run.mapped().stopped     ? machine::outcome::aborted
                  : rng(fence).chance(0.1) ? machine::outcome::failed
                                           : machine::outcome::success;
  done.run.started = r.claimed;
  world_.call(node, done);
}

void workload::order_job(const operation& o) {
  rng r(o.x);
  const auto id = fmt::format("job{}", o.name);
  auto what = static_cast<machine::job_order>(r.below(4));
  if (what == machine::job_order::cancel && r.chance(0.3)) what = machine::job_order::abandon;
  world_.call(o.node, wire::order_job{id, what});
  if (what != machine::job_order::pause) return;
  // Whoever is there then lets it go on.
  world_.after(r.between(100ms, 15s), [this, id] { resume(id); });
}

void workload::resume(const std::string& id) {
  for (std::size_t i = 0; i < world_.size(); ++i)
    if (world_.up(i)) world_.call(i, wire::order_job{id, machine::job_order::resume});
}

void workload::add_job(const operation& o) {
  rng r(o.x);
  wire::add_job j;
  j.job.id = fmt::format("job{}", o.name);
  j.job.config = draw_config(r);
  j.job.replace = r.chance(0.2);
  j.job.config.rerun_if_lost = r.chance(0.3);
  if (o.what == operation_kind::replace_job) {
    j.job.replace = true;
    draw_policies(r, world_.one_time_share(), j.job.config);
  }
  if (world_.has_zones()) draw_zone(rng(o.x).fork(), j.job.config);
  if (auto* once = std::get_if<calendar::once_schedule>(&j.job.config.when); once != nullptr && o.x % 2 == 0)
    once->at = world_.clocks(o.node).wall - milliseconds(o.x % 3'000);
  call(o.node, j, [this, o](auto, const wire::response& w, bool) {
    const auto* f = get_if<failure>(&w);
    if (f != nullptr && f->message.find("meanwhile") != f->message.npos)
      world_.watch.violation(fmt::format("{}: a job can't be replaced: {}", world_.name(o.node), f->message));
  });
}

}  // namespace coterie::sim
