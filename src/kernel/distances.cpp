#include "kernel/distances.hpp"

#include <algorithm>

namespace coterie::engine {

namespace {
constexpr std::size_t kept_pings = 60, fewest_answers = 3, fewest_for_loss = 10;
constexpr duration endless_after = 10s, missed_after = 2s, farthest_way = 2s;
constexpr std::size_t recent_pings = 20, min_late_answers = 3;
constexpr duration min_queueing_delay = 4ms;
}  // namespace

void soundings::on_sent(instant now) {
  // What was missed in an outage says nothing of the way that is there afterwards.
  const bool all_missed = pings_.size() >= fewest_for_loss && answered_ + endless_after < now;
  if (all_missed) std::erase_if(pings_, [&](const ping& p) { return p.sent + missed_after < now; });
  pings_.push_back({now, {}});
  if (pings_.size() > kept_pings) pings_.pop_front();
}

void soundings::on_answer(instant sent, instant now) {
  const auto p = std::ranges::find(pings_, sent, &ping::sent);
  if (p == pings_.end()) return;
  p->took = now - sent;
  answered_ = now;
}

std::optional<duration> soundings::round_trip(instant now) const {
  std::vector<duration> all;
  for (const auto& p : pings_)
    if (p.took) all.push_back(*p.took);
  if (all.size() < fewest_answers || answered_ + endless_after < now) return std::nullopt;
  const auto quarter = all.begin() + static_cast<std::ptrdiff_t>(all.size() / 4);
  std::ranges::nth_element(all, quarter);
  return *quarter;
}

bool soundings::is_lossy(instant now) const {
  const auto missed =
      std::ranges::count_if(pings_, [&](const ping& p) { return !p.took && p.sent + missed_after < now; });
  return 3 * static_cast<std::size_t>(missed) >= std::max(pings_.size(), fewest_for_loss);
}

bool soundings::is_unsteady() const {
  std::vector<duration> recent;
  for (auto p = pings_.rbegin(); p != pings_.rend() && recent.size() < recent_pings; ++p)
    if (p->took) recent.push_back(*p->took);
  if (recent.size() <= min_late_answers) return false;
  std::ranges::sort(recent);
  return recent[recent.size() - min_late_answers] > 2 * recent.front() + min_queueing_delay;
}

bool distances::is_congested() const {
  return std::ranges::all_of(
      pinged_, [&](const auto& p) { return p.second.is_unsteady() || !p.second.round_trip(ctx_.now.steady); });
}

void distances::sound(const std::vector<node_id>& whom) {
  std::erase_if(pinged_, [&](const auto& p) { return std::ranges::count(whom, p.first) == 0; });
  for (const auto id : whom) {
    if (id == ctx_.self) continue;
    pinged_[id].on_sent(ctx_.now.steady);
    members_.sound(id, ctx_.now);
  }
}

void distances::on_echo(const swim::echo& e) {
  if (const auto p = pinged_.find(e.from); p != pinged_.end()) p->second.on_answer(e.asked, ctx_.now.steady);
}

std::optional<duration> distances::measured(node_id id) const {
  const auto p = pinged_.find(id);
  return p == pinged_.end() ? std::nullopt : p->second.round_trip(ctx_.now.steady);
}

bool distances::is_lossy(node_id id) const {
  const auto p = pinged_.find(id);
  return p != pinged_.end() && p->second.is_lossy(ctx_.now.steady);
}

// Gossip's mean follows a way that has just become longer, and time-outs have to.
duration distances::to(node_id id) const {
  const auto *other = members_.find(id), *own = members_.find(ctx_.self);
  if (other == nullptr || own == nullptr || other == own) return {};
  const auto way = other->rtt ? other->rtt : estimate(own->place, other->place);
  return std::min(way.value_or(duration()), farthest_way);
}

}  // namespace coterie::engine
