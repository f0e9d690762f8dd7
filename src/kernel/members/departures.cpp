#include "kernel/members/departures.hpp"

#include <algorithm>
#include <utility>

#include "swim/reserved_values.hpp"

namespace coterie::engine {

namespace {
constexpr duration shortest_absence = 5s;  // An election, or a false suspicion, takes less.
constexpr duration catching_up = 20s;      // Gossip compares views at least once in this time.
}  // namespace

departures::departures(context& c, links& l, swim::membership& m, const std::optional<replica>& r)
    : ctx_(c), links_(l), members_(m), replica_(r) {
  members_.may_expire = [this](node_id id) { return ctx_.opt->gossip_only || (replica_ && registered(id) == nullptr); };
}

const machine::member_record* departures::registered(node_id id) const {
  return replica_ ? replica_->machine().member(id) : nullptr;
}

bool departures::has_majority() const {
  if (ctx_.opt->gossip_only) return members_.hears_majority() || ctx_.opt->bug == planted_bug::minority_forgets;
  return replica_ && ctx_.now.steady - ctx_.had_quorum < 1s && registered(ctx_.self) != nullptr;
}

void departures::chore() {
  if (ctx_.now.steady < next_) return;
  next_ = ctx_.now.steady + 1s;
  watch_majority();
  if (minority_since_ == never) forget_departed();
}

void departures::watch_majority() {
  const auto now = ctx_.now.steady;
  if (!has_majority()) {
    minority_since_ = std::min(minority_since_, now);
    if (now - minority_since_ >= shortest_absence) majority_since_ = never;
    return;
  }
  minority_since_ = never;
  majority_since_ = std::min(majority_since_, now);
  const auto absence = ctx_.now.boot - std::exchange(last_majority_, ctx_.now.boot).value_or(ctx_.now.boot);
  if (absence >= shortest_absence) returned_ = ctx_.now.boot;
}

void departures::forget_departed() {
  const auto now = ctx_.now.steady, long_ago = now - ctx_.opt->forget_unregistered_after;
  const auto unreachable = members_.unreachable_since(now);
  if (unreachable.empty()) return;
  for (const auto id : unreachable)
    if (const auto* m = registered(id); m != nullptr && m->removed) members_.forget(id);
  if (majority_since_ > long_ago) return;
  for (const auto id : members_.unreachable_since(long_ago))
    if (registered(id) == nullptr) members_.expire(id);
}

// A member that leaves announces that itself.
void departures::on_removed(node_id id) {
  links_.forget(id);
  const auto* seen = members_.find(id);
  // The member's whole life may have fitted into a short outage. A node that replays its log has had no majority yet.
  if ((last_majority_ && !members_.has_met(id)) || (seen == nullptr && has_just_returned())) missed_ = id;
  if (seen != nullptr && seen->state == swim::member_state::unreachable) members_.forget(id);
}

void departures::on_forgotten(node_id id) {
  if (const auto* m = registered(id); m == nullptr || m->removed) links_.forget(id);
}

// During this node's absence, a member may have started and stopped.
bool departures::has_just_returned() const {
  if (!last_majority_) return false;
  return ctx_.now.boot - *last_majority_ >= shortest_absence || (returned_ && ctx_.now.boot - *returned_ < catching_up);
}

std::optional<node_id> departures::take_missed(const swim::output& out) {
  if (ctx_.opt->bug == planted_bug::trusted_farewell) return std::nullopt;
  if (!out.incomplete.empty()) missed_ = out.incomplete.front();
  if (!out.forgotten.empty() && has_just_returned()) missed_ = out.forgotten.front();
  for (const auto id : out.changed)
    if (has_just_returned() && !members_.has_met(id)) missed_ = id;
  for (const auto& u : out.user)
    if (u.key == swim::missed_key || (u.key == swim::forgotten_key && has_just_returned())) missed_ = u.origin;
  return std::exchange(missed_, std::nullopt);
}

}  // namespace coterie::engine
