#include "kernel/members/ping_history.hpp"

#include <algorithm>
#include <utility>
#include <vector>

namespace coterie::engine {

namespace {
constexpr std::size_t max_pings = 60, min_answers = 3, min_pings_for_loss = 10, recent_pings = 20, min_late_answers = 3;
constexpr duration link_timeout = 10s, min_queueing_delay = 4ms;
}  // namespace

void ping_history::on_sent(instant now) {
  // The pings before and during an outage say nothing about the link afterwards.
  if (pings_.size() >= min_pings_for_loss && answered_ + link_timeout < now)
    std::erase_if(pings_, [&](const ping& p) { return p.took || p.is_missed(now); });
  pings_.push_back({now, {}});
  if (pings_.size() > max_pings) pings_.pop_front();
}

void ping_history::on_answer(instant sent, instant now) {
  const auto p = std::ranges::find(pings_, sent, &ping::sent);
  if (p == pings_.end()) return;
  p->took = now - sent;
  answered_ = now;
}

std::optional<duration> ping_history::round_trip(instant now) const {
  std::vector<duration> all;
  for (const auto& p : pings_)
    if (p.took) all.push_back(*p.took);
  if (all.size() < min_answers || answered_ + link_timeout < now) return std::nullopt;
  const auto quarter = all.begin() + std::ssize(all) / 4;
  std::ranges::nth_element(all, quarter);
  return *quarter;
}

bool ping_history::is_unsteady() const {
  std::vector<duration> recent;
  for (auto p = pings_.rbegin(); p != pings_.rend() && recent.size() < recent_pings; ++p)
    if (p->took) recent.push_back(*p->took);
  if (recent.size() <= min_late_answers) return false;
  std::ranges::sort(recent);
  return recent[recent.size() - min_late_answers] > 2 * recent.front() + min_queueing_delay;
}

bool ping_history::is_lossy(instant now) const {
  const auto missed = std::ranges::count_if(pings_, [&](const ping& p) { return p.is_missed(now); });
  return 3 * static_cast<std::size_t>(missed) >= std::max(pings_.size(), min_pings_for_loss);
}

unsigned ping_history::gaps(instant since, instant now) const {
  unsigned count = 0;
  bool was_missed = false;
  for (const auto& p : pings_)
    if (p.sent >= since && !std::exchange(was_missed, p.is_missed(now)) && was_missed) ++count;
  return count;
}

}  // namespace coterie::engine
