#include "kernel/leader/damper.hpp"

#include <algorithm>
#include <utility>

namespace coterie::engine {

namespace {
constexpr duration min_gain = 4ms, min_gain_duration = 10s;
constexpr duration min_move_backoff = 10s, max_move_backoff = 10min, change_memory = 1h;
constexpr std::size_t max_counted_changes = 8;  // More would not lengthen the backoff.
// In this time, the leader hears of other disks that have filled up together with its own.
constexpr duration relief_delay = 1s;
// The cluster refuses new data, or stalls at large writes, while a relief waits.
constexpr duration max_relief_backoff = 30s;

bool is_nearer(const lead_candidate& other, const lead_candidate& leader) {
  if (!other.is_eligible || !other.latency) return false;
  return !leader.latency || *leader.latency - *other.latency >= std::max(min_gain, *leader.latency / 10);
}
}  // namespace

void lead_damper::on_new_leader(instant now) {
  if (std::exchange(is_attempting_, false)) changes_.pop_back();  // The attempt has already been counted.
  changes_.push_back(now);
  if (changes_.size() > max_counted_changes) changes_.pop_front();
  nearer_since_.clear();
  held_until_ = instant::min();
  is_zone_new_ = false;
}

void lead_damper::on_attempt(instant now) {
  is_attempting_ = false;
  on_new_leader(now);
  is_attempting_ = true;
}

void lead_damper::hold(instant now) {
  held_until_ = now + operator_hold;
  was_eligible_ = false;
}

void lead_damper::on_new_zone() {
  held_until_ = instant::min();
  is_zone_new_ = true;
}

duration lead_damper::backoff() const {
  auto wait = min_move_backoff;
  for (std::size_t i = 0; i + 1 < changes_.size(); ++i)
    if (changes_[i] + change_memory > changes_.back()) wait = std::min(2 * wait, max_move_backoff);
  return wait;
}

lead_damper::verdict lead_damper::look(const std::vector<lead_candidate>& ranking, node_id leader, instant now) {
  const auto own = std::ranges::find(ranking, leader, &lead_candidate::id);
  if (own == ranking.end()) return {};
  std::map<node_id, instant> nearer;
  for (const auto& c : ranking)
    if (c.id != leader && is_nearer(c, *own)) nearer[c.id] = nearer_since_.try_emplace(c.id, now).first->second;
  nearer_since_ = std::move(nearer);
  // An operator may choose an ineligible node on purpose, but the hold ends if the node becomes ineligible later.
  if (std::exchange(was_eligible_, own->is_eligible) && !own->is_eligible) held_until_ = instant::min();
  const auto& best = ranking.front();
  if (holds(now) || best.id == leader || !best.is_eligible) return {};
  const bool may_move = changes_.empty() || now >= changes_.back() + backoff();
  if (best.is_in_lead_zone && !own->is_in_lead_zone) return {best.id, motive::zone, may_move || is_zone_new_};
  if (!own->is_eligible) return {best.id, motive::unfit, may_move};
  const auto since = nearer_since_.find(best.id);
  if (since == nearer_since_.end()) return {};
  return {best.id, motive::nearer, may_move && now - since->second >= min_gain_duration};
}

// An election or an operator may pick a node whose handicap has never ended. That is no flapping, so it goes at once.
void lead_damper::on_leading(motive why, instant now) {
  const bool was_moved_back = why != motive::none && why != motive::asked && now < relieved_at_ + change_memory;
  relief_backoff_ends_ = was_moved_back ? now + std::min(backoff(), max_relief_backoff) : now;
}

bool lead_damper::is_relief_due(bool has_handicap, instant now) {
  if (has_handicap && now < std::max(next_relief_, relief_backoff_ends_)) return false;
  next_relief_ = now + relief_delay;
  return has_handicap;
}

}  // namespace coterie::engine
