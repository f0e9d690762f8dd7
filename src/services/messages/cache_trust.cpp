#include "services/messages/cache_trust.hpp"

#include <algorithm>
#include <utility>

namespace coterie::engine {

namespace {
constexpr int looks = 4;  // at contact, within the shortest patience
}  // namespace

void cache_trust::watch(call_id id, std::string cache, duration patience) {
  watched_.insert_or_assign(id, watched{std::move(cache), patience});
  shortest_ = std::min(shortest_, patience);
  hurry();
}

std::vector<cache_trust::verdict> cache_trust::look_back() {
  const auto& now = ctx_.now;
  const auto then = std::exchange(last_turn_, now);
  std::vector<verdict> changed;
  if (watched_.empty()) return changed;
  // The steady clock stands still while the machine sleeps.
  const auto slept = std::max(duration::zero(), (now.boot - then.boot) - (now.steady - then.steady));
  const auto silence = now.steady - std::min(heard(), then.steady - slept);
  if (silence < shortest_) return changed;
  for (auto& [id, w] : watched_)
    if (silence >= w.patience && std::exchange(w.verified, false)) changed.push_back({id, false});
  if (!changed.empty()) hurry();
  return changed;
}

instant cache_trust::heard() const {
  if (watched_.empty() || !replica_) return contact_;
  return std::max(contact_, std::min(ctx_.now.steady, replica_->core().last_leader_contact()));
}

/// With a majority of the voters; without a log, with most members.
instant cache_trust::last_contact() {
  const auto now = ctx_.now.steady;
  if (replica_) {
    contact_ = heard();
  } else if (ctx_.opt->gossip_only && members_.hears_majority()) {
    contact_ = now;
  }
  return contact_;
}

std::vector<cache_trust::verdict> cache_trust::tick(const std::map<std::string_view, instant>& lacking) {
  const auto now = ctx_.now.steady;
  std::vector<verdict> changed;
  if (now < wake_) return changed;
  wake_ = never;
  if (watched_.empty()) return changed;
  const auto contact = last_contact();
  for (auto& [id, w] : watched_) {
    const auto lacks = lacking.find(w.cache);
    const auto until = std::min(contact, lacks == lacking.end() ? now : lacks->second) + w.patience;
    const bool verified = now < until;
    if (std::exchange(w.verified, verified) != verified) changed.push_back({id, verified});
    if (verified) wake_ = std::min(wake_, until);
  }
  wake_ = std::min(wake_, now + shortest_ / looks);
  return changed;
}

std::set<std::string_view> cache_trust::unverified() const {
  std::set<std::string_view> r;
  for (const auto& [id, w] : watched_)
    if (!w.verified) r.insert(w.cache);
  return r;
}

}  // namespace coterie::engine
