#include "sim/time_checker.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "services/jobs/jobs.hpp"
#include "services/jobs/types.hpp"
#include "sim/zone_versions.hpp"

namespace coterie::sim {

namespace {
using std::chrono::milliseconds;
constexpr milliseconds time_tolerance = 1'500ms;
constexpr duration way_back = 15s;    // of the log's time, once most clocks are right
constexpr duration long_alone = 30s;  // without a leader: then the log goes on by one clock that drifts, at first
constexpr milliseconds late = 10s;    // no job is claimed later, when all is well
}  // namespace

time_checker::time_checker(world& w, committed_log& l) : world_(w), log_(l) {
  l.told.emplace_back([this](const committed_log::item& x) { check_downtime(x); });
  l.jumped.emplace_back([this] {
    outage_after_.reset();
    max_lag_ = log_.state().globals().max_lag;
  });
}

void time_checker::on_start(std::size_t node) {
  started_[node] = world_.now();
  for (std::size_t i = 0; i < world_.size(); ++i)
    if (i != node && world_.up(i)) return;
  if (led_in_) outage_after_ = led_in_;
}

// read_ending() checks that keys expire by machine::key_time(). This checks how that time advances.
void time_checker::check_downtime(const committed_log::item& x) {
  const auto lag = std::exchange(max_lag_, log_.state().globals().max_lag);
  const bool ends_outage = outage_after_ && x.term > *outage_after_;
  if (ends_outage) outage_after_.reset();
  if (log_.state().globals().level < level_with::counted_downtime || holds_alternative<machine::raise_level>(x.body))
    return;
  // Only a leader's first command at this level may record downtime.
  const auto max = std::exchange(max_downtime_.try_emplace(x.term, duration::max()).first->second, duration::zero());
  const auto* set = get_if<machine::set_time>(&x.body);
  if (set == nullptr || set->leap <= 0ms) return;
  if (ends_outage && set->downtime < set->leap - lag)
    world_.watch.violation(fmt::format("the TTLs of keys ignore an outage of {} ms", set->leap.count()));
  if (set->downtime > max)
    world_.watch.violation(
        fmt::format("a jump of the clocks shortens the TTLs of keys by {} ms", set->downtime.count()));
}

/// A disk that was copied may run elsewhere than where it was made.
std::optional<std::size_t> time_checker::place_of(node_id id) const {
  for (std::size_t i = 0; i < world_.size(); ++i)
    if (world_.up(i) && world_.node(i).look().members->self().id == id) return i;
  return world_.node_of(id);
}

bool time_checker::outvoted(const raft::core& leader, bool by_those_up) const {
  const auto& voters = leader.conf().voters;
  const auto right = std::ranges::count_if(voters, [&](node_id id) {
    const auto i = place_of(id);
    return by_those_up ? i && world_.up(*i) && world_.wall_is_right(*i) : !i || world_.wall_is_right(*i);
  });
  return voters.size() < 3 || static_cast<std::size_t>(right) * 2 <= voters.size();
}

// While the clocks that it hears can't decide, a leader goes on by its own, and that may be quick.
void time_checker::allow_for_drift(const raft::core& leader) {
  if (outvoted(leader, true)) {
    const auto passed = std::min<duration>(world_.now() - last_led_, 1s);
    drift_ += 2 * (passed - world_.shortest(passed));
    undecided_ = world_.now();
  } else if (world_.now() > undecided_ + way_back) {
    drift_ = {};
  }
}

void time_checker::after_step(std::size_t i) {
  const auto* r = world_.node(i).look().raft;
  const bool leads = r != nullptr && r->current_role() == raft::role::leader;
  // Released nodes go by one clock, and stamps never fall before the second level.
  if (log_.state().globals().level < 2 || (leads && outvoted(*r))) right_ = false;
  if (!leads) return;
  // A node with a session has seen the cluster run since it started. The factor allows for drift.
  const bool has_session = bool(world_.node(i).look().session);
  max_downtime_.try_emplace(r->current_term(), has_session ? 2 * (world_.now() - started_[i]) : duration::max());
  allow_for_drift(*r);
  if (world_.now() - std::exchange(last_led_, world_.now()) > long_alone) trusted_from_ = world_.now() + way_back;
  // A time that is wrong already is set back only by clocks that the leader hears.
  if (!right_ && (led_in_ < r->current_term() || log_.state().globals().level < 2 || outvoted(*r, true)))
    trusted_from_ = world_.now() + way_back;
  led_in_ = std::max(led_in_, r->current_term());
  const auto stamp = log_.state().globals().last_stamp;
  const auto fastest = world_.right_walls().second;
  // Only a new stamp shows the log's time. The clocks catch up with an old one while the log is idle.
  if (std::exchange(newest_stamp_, stamp) != stamp) right_ |= stamp <= fastest + time_tolerance;
  if (world_.now() < trusted_from_ || std::exchange(told_, stamp) == stamp) return;
  if (stamp <= fastest + time_tolerance + drift_) return;
  std::string voters;
  for (const auto id : r->conf().voters) {
    const auto v = place_of(id);
    voters += fmt::format(" {}{}", v ? world_.name(*v) : "?", v && world_.wall_is_right(*v) ? "" : " (wrong)");
  }
  world_.watch.violation(fmt::format("the log's time is {} ms ahead of every right clock; its voters:{}",
                                     (stamp - fastest).count(), voters));
}

std::string time_checker::waiting(const std::function<bool(wall_time next)>& makes_up) const {
  const bool judged = world_.now() > trusted_from_;
  const auto fastest = world_.right_walls().second;
  const auto slowest = judged ? world_.right_walls().first : world_.slowest_wall();
  for (const auto& [id, job] : jobs_in(log_.state()).all()) {
    if (!job.next || job.paused) continue;
    if (*job.next + machine::delay_of(job) + late < slowest && !makes_up(*job.next))
      return fmt::format("{} is overdue", id);
    const auto soon = calendar::next_after(job.config.when, fastest + late, *job.next, rules_of(job.rules));
    if (judged && soon && *job.next > *soon) return fmt::format("{} waits for a time far ahead", id);
  }
  return {};
}

}  // namespace coterie::sim
