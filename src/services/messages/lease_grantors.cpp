#include "services/messages/lease_grantors.hpp"

#include <algorithm>

#include "kernel/log/recovery.hpp"
#include "services/messages/protocol.hpp"

namespace coterie::engine {

namespace {
constexpr std::string_view grantor_key = "cache-leases";
constexpr duration announcement_interval = 100ms;
}  // namespace

bool lease_grantors::announce(const std::vector<node_id>& live) {
  if (is_announced_) return true;
  if (!is_started_) {
    if (!members_.set_user(std::string(grantor_key), to_bytes("1"), ctx_.now)) return false;
    disk_.write({mark_lease_grantor()}, true, [this] { is_saved_ = true; });
    is_started_ = true;
  }
  if (ctx_.now.steady >= next_attempt_) {
    next_attempt_ = ctx_.now.steady + announcement_interval;
    const wire::invalidation notice{"", 1, std::nullopt, true};
    for (const auto peer : live)
      if (!confirmed_.contains(peer)) links_.send(peer, wire::invalidations{ctx_.boot, std::vector(1, notice)});
  }
  is_announced_ = is_saved_ && std::ranges::all_of(live, [&](node_id peer) { return confirmed_.contains(peer); });
  return is_announced_;
}

void lease_grantors::add(node_id grantor) {
  if (!grantors_.insert(grantor).second) return;
  const auto* member = members_.find(grantor);
  update(grantor, member != nullptr && is_living(member->state));
}

void lease_grantors::on_datum(const swim::user_datum& d) {
  if (d.key == grantor_key && d.origin != ctx_.self) add(d.origin);
}

bool lease_grantors::update(node_id who, bool is_live) {
  if (is_live) return departed_.erase(who) > 0;
  if (grantors_.contains(who)) departed_.try_emplace(who, ctx_.now.steady + wire::max_cache_lease);
  return false;
}

void lease_grantors::forget(node_id who) {
  update(who, false);
  grantors_.erase(who);
  confirmed_.erase(who);
}

std::vector<node_id> lease_grantors::take_expired() {
  std::vector<node_id> expired;
  for (const auto& [who, expiry] : departed_)
    if (expiry <= ctx_.now.steady) expired.push_back(who);
  for (const auto who : expired) departed_.erase(who);
  return expired;
}

instant lease_grantors::next_wake() const {
  auto wake = never;
  for (const auto& [who, expiry] : departed_) wake = std::min(wake, expiry);
  return wake;
}

}  // namespace coterie::engine
