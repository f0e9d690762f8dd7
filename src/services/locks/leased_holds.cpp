#include "services/locks/leased_holds.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace coterie::engine {

namespace {

// A holder that hears of a renewal too late considers its lock lost, so this many are notified at once.
constexpr std::size_t immediate_renewals = 1'000;

constexpr bool is_allowed_transition(hold_state from, hold_state to) {
  using enum hold_state;
  // clang-format off
  switch (from) {
    case held:         return to == disconnected || to == expired || to == released || to == lost;
    case disconnected: return to == delayed || to == released || to == lost;
    case delayed:      return to == released || to == lost;
    case expired:      return to == lost;
    default:           return false;
  }
  // clang-format on
}

}  // namespace

// Every change of state passes through here.
void leased_holds::enter(leased_hold& h, hold_state to) {
  if (!is_allowed_transition(h.state, to)) made_forbidden_transition_ = true;
  --counts_[static_cast<std::size_t>(h.state)];
  ++counts_[static_cast<std::size_t>(to)];
  h.state = to;
}

leased_hold leased_holds::finish(iterator it, hold_state final_state) {
  enter(it->second, final_state);
  timers_.cancel(it->first, it->second.timer);
  return std::move(holds_.extract(it).mapped());
}

const leased_hold* leased_holds::find(call_id id) const {
  const auto it = holds_.find(id);
  return it == holds_.end() || it->second.state == hold_state::expired ? nullptr : &it->second;
}

// ---- the events of one hold ----------------------------------------------------------------------------------------

bool leased_holds::may_begin() {
  if (k_.session.left() >= k_.session.ttl() / 2) return true;
  k_.session.hurry();
  return false;
}

void leased_holds::begin(call_id id, leased_hold h, instant waited_since) {
  k_.ctx.lock_wait.observe(k_.ctx.now.steady - waited_since);
  const auto valid = k_.session.validity();
  h.deadline = valid.steady;
  k_.ctx.reply(id,
               wire::lock_granted{h.fence, valid.epoch, valid.steady.time_since_epoch().count(),
                                  valid.boot.time_since_epoch().count(), h.is_cacheable},
               false);
  ++counts_[static_cast<std::size_t>(hold_state::held)];
  holds_.emplace(id, std::move(h));
}

void leased_holds::renew(iterator it) {
  const auto valid = k_.session.validity();
  if (it->second.state != hold_state::held || it->second.deadline >= valid.steady) return;
  it->second.deadline = valid.steady;
  k_.ctx.reply(it->first,
               wire::lock_renewed{valid.steady.time_since_epoch().count(), valid.boot.time_since_epoch().count()},
               false);
}

void leased_holds::release(call_id holder, call_id request, const wire::release_lock& r) {
  const auto it = holds_.find(holder);
  const auto& h = it->second;
  // A client that caches its grant may not have been using it.
  const bool was_evicted = h.state == hold_state::disconnected && common_.evicts && !h.is_cacheable;
  // A delayed hold was reported when its delay began.
  if ((was_evicted || r.by_operator || r.after_disconnect) && h.state != hold_state::delayed)
    common_.abandoned.push_back({h.name, h.label, was_evicted, r.by_operator});
  if (h.state == hold_state::held) k_.ctx.reply(holder, wire::done{});
  k_.ctx.reply(request, wire::done{});
  owner_.on_released(finish(it, hold_state::released), r.fence);
}

bool leased_holds::release_unseen(call_id id) {
  if (find(id) == nullptr) return false;
  const auto h = finish(holds_.find(id), hold_state::released);
  owner_.on_released(h, h.fence);
  return true;
}

bool leased_holds::disconnect(call_id id) {
  const auto it = holds_.find(id);
  if (it == holds_.end()) return false;
  if (it->second.state == hold_state::held)
    disconnect(it);
  else if (it->second.state == hold_state::expired)
    finish(it, hold_state::lost);
  return true;
}

void leased_holds::disconnect(iterator it) {
  auto& [id, h] = *it;
  enter(h, hold_state::disconnected);
  owner_.on_disconnected(h);
  // A caller in the node's own process reads the lease directly, so it may know of a renewal before its notification.
  h.deadline = std::max(h.deadline, k_.session.validity().steady);
  timers_.set(id, h.timer, h.deadline);
}

void leased_holds::evict(iterator it) {
  if (it->second.state != hold_state::held) return;
  k_.ctx.refuse(it->first, common_.closed->code,
                fmt::format("{}: the lock {} is being released", common_.closed->message, it->second.name));
  disconnect(it);
}

bool leased_holds::on_timer(call_id id) {
  const auto it = holds_.find(id);
  if (it == holds_.end() || it->second.timer == never) return false;
  auto& h = it->second;
  if (h.state == hold_state::disconnected) {
    common_.abandoned.push_back({h.name, h.label, common_.evicts});
    if (h.delay > 0ms) {
      enter(h, hold_state::delayed);
      timers_.set(id, h.timer, k_.ctx.now.steady + h.delay);
      return true;
    }
  }
  owner_.on_released(finish(it, hold_state::released), std::nullopt);
  return true;
}

void leased_holds::revoke(call_id id) {
  lose(
      holds_.find(id),
      "was taken away from its owner: this node no longer holds the lock or permit, so stop the work that it protects");
}

void leased_holds::lose(iterator it, std::string_view why) {
  const auto& [id, h] = *it;
  if (h.state == hold_state::held || h.state == hold_state::expired)
    k_.ctx.refuse(id, errc::lock_lost, fmt::format("{} {}", h.name, why));
  finish(it, hold_state::lost);
}

// ---- the events of all holds ---------------------------------------------------------------------------------------

void leased_holds::on_renewed() {
  start_notifying();
  auto budget = immediate_renewals;
  notify(budget);
}

void leased_holds::on_lapsed() {
  for (auto next = holds_.begin(); next != holds_.end();) {
    const auto it = next++;
    if (it->second.state == hold_state::held)
      enter(it->second, hold_state::expired);
    else if (it->second.state != hold_state::expired)
      finish(it, hold_state::lost);
  }
  start_notifying();
}

void leased_holds::start_notifying() { next_ = holds_.empty() ? std::nullopt : std::optional(holds_.begin()->first); }

bool leased_holds::notify(std::size_t& budget) {
  if (!next_) return true;
  auto next = holds_.lower_bound(*next_);
  for (; budget > 0 && next != holds_.end(); --budget) {
    const auto it = next++;
    if (it->second.state == hold_state::expired)
      lose(it, "was lost: the session could not be renewed in time");
    else if (common_.evicts)
      evict(it);
    else
      renew(it);
  }
  next_ = next == holds_.end() ? std::nullopt : std::optional(next->first);
  return !next_;
}

std::string_view leased_holds::violation() const {
  using enum hold_state;
  if (made_forbidden_transition_) return "a hold made a forbidden transition";
  decltype(counts_) counted{};
  for (const auto& [id, h] : holds_) {
    ++counted[static_cast<std::size_t>(h.state)];
    const bool needs_timer = h.state == disconnected || h.state == delayed;
    if (needs_timer != timers_.contains(id, h.timer)) return "a hold's timer does not match its state";
    if (needs_timer && h.timer < h.deadline + (h.state == delayed ? h.delay : 0ms))
      return "a hold would be released before its deadline and lock delay have passed";
    if (h.state == held && k_.session.valid() && h.deadline > k_.session.validity().steady)
      return "a holder's deadline is later than the end of the lease";
    if (h.state == expired && (!next_ || *next_ > id)) return "the caller of an expired hold will not be notified";
  }
  for (const auto state : {held, disconnected, delayed, expired})
    if (counted[static_cast<std::size_t>(state)] != count(state)) return "the number of holds in a state is wrong";
  return {};
}

}  // namespace coterie::engine
