#include "kernel/members/health_watch.hpp"

namespace coterie::engine {

namespace {
// Under load, every follower is some entries behind. It lags only if it lacks what was committed this long ago.
constexpr std::size_t lag_seconds = 1, long_lag_seconds = 10;
constexpr unsigned max_seconds_without_leader = 5;  // An election is shorter.
}  // namespace

void health_watch::chore() {
  if (ctx_.now.steady < next_) return;
  next_ = ctx_.now.steady + 1s;
  all_.link_checks.ping();
  if (all_.clones.quarantined() || ctx_.end != end_wanted::none) return;
  health_report report;
  all_.link_checks.run(report);
  if (all_.replica) add_lag(report);
  publish_health(report, all_.members, ctx_.now);
}

// The leader reports on the members that it replicates to, because they may be down. Each node reports on itself,
// because only it knows what it has applied.
void health_watch::add_lag(health_report& report) {
  const auto& core = all_.replica->core();
  commits_.push_front(core.commit());
  if (commits_.size() > long_lag_seconds + 1) commits_.pop_back();
  const auto add = [&](node_id id, log_index position, bool is_cut_off) {
    const auto lacks = [&](std::size_t seconds) { return seconds < commits_.size() && position < commits_[seconds]; };
    if (!is_cut_off && !lacks(lag_seconds)) return;
    auto& seen = report[id];
    seen.position = position;
    seen.add(symptom::lags);
    if (lacks(long_lag_seconds)) seen.add(symptom::lags_for_long);
  };
  const bool has_leader = all_.replica->leader() && core.has_quorum_contact(ctx_.now.steady);
  seconds_without_leader_ = has_leader ? 0 : seconds_without_leader_ + 1;
  add(ctx_.self, core.applied(), seconds_without_leader_ > max_seconds_without_leader);
  // A new leader has no match index for a member that has not answered it yet.
  for (const auto& p : core.progress())
    if (p.id != ctx_.self && p.match) add(p.id, p.match, !p.recently_active);
}

}  // namespace coterie::engine
