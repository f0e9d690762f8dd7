#include "services/locks/shared_locks.hpp"

#include <algorithm>
#include <set>

#include <fmt/format.h>

namespace coterie::engine {

namespace {

constexpr duration conflict_retry_delay = 20ms;

}  // namespace

// ---- calls ---------------------------------------------------------------------------------------------------------

void shared_locks::acquire(call_id id, const wire::acquire_lock& a, duration timeout) {
  waiter w{{a.name, is_try_lock(a), a.label, true, a.permits, a.delay}, {a, timeout, k_.ctx.now.steady}};
  submit(waiters_.emplace(id, std::move(w)).first);
}

bool shared_locks::release(call_id id, const wire::release_lock& r) {
  const auto holder = holders_.find({r.name, r.fence});
  if (holder == holders_.end()) return false;
  holds_.release(holder->second, id, r);
  return true;
}

bool shared_locks::cancel(call_id id) {
  const auto it = waiters_.find(id);
  if (it == waiters_.end()) return holds_.disconnect(id);
  withdraw(it->second);
  erase(it);
  return true;
}

void shared_locks::on_released(const leased_hold& h, std::optional<std::uint64_t>) {
  common_.withdraw(h.name, {}, h.request);
  forget(h);
}

void shared_locks::forget(const leased_hold& h) {
  requests_.erase(h.request);
  holders_.erase({h.name, h.fence});
}

// ---- waiters -------------------------------------------------------------------------------------------------------

void shared_locks::submit(iterator it) {
  auto& [id, w] = *it;
  const auto now = k_.ctx.now.steady;
  forget_request(it);
  inquiries_.erase(std::exchange(w.inquiry, {}));
  w.conflict.reset();
  w.epoch = k_.session.epoch();
  const auto sent = k_.outbox.submit(this, w.command, now + w.limits.quorum);
  if (!sent) return refuse(it, sent.error());
  w.in_flight = sent->id;
  in_flight_.emplace(sent->id, id);
  const auto check = std::max(w.limits.since + w.limits.quorum, now + wait_limits::check_period);
  timers_.set(id, w.timer, std::min(w.limits.until, check));
}

// Turns a waiter whose request is granted into a holder. Returns false if the node may not do that now.
bool shared_locks::hand_out(iterator it) {
  if (common_.closed || !holds_.may_begin()) return false;
  auto& [id, w] = *it;
  holders_.emplace(std::pair(w.command.name, w.fence), id);
  holds_.begin(id, {w.command.name, w.command.label, w.fence, w.command.delay, std::exchange(w.seq, {})},
               w.limits.since);
  erase(it);
  return true;
}

// Does whatever the waiter's state calls for.
void shared_locks::advance(iterator it, bool has_quorum) {
  auto& [id, w] = *it;
  if (common_.closed) {
    withdraw(w);
    return refuse(it, common_.refusal());
  }
  const bool is_same_session = w.epoch == k_.session.epoch();
  if (w.fence != 0 && is_same_session && hand_out(it)) return;
  if ((w.conflict && !w.inquiry) || (!w.in_flight && !is_same_session)) return submit(it);
  if (const auto next = w.limits.next_check(k_.ctx, has_quorum, static_cast<bool>(w.in_flight)))
    return timers_.set(id, w.timer, *next);
  withdraw(w);
  if (!has_quorum) return refuse(it, no_quorum_for_lock());
  if (w.fence != 0) return refuse(it, no_renewal_for_lock(w.command.name));
  refuse(it,
         {errc::held, fmt::format("{0} is held by others: retry with a longer timeout, or see coterie lock show {0}",
                                  w.command.name)});
}

// Returns false if the refusal is final.
bool shared_locks::resolve_conflict(iterator it, const machine::answer& refusal) {
  auto& [id, w] = *it;
  if (refusal.code != errc::bad_argument || w.command.permits == 0) return false;
  const auto now = k_.ctx.now.steady;
  // The refusal, the inquiry, the release of the grant and the next request follow one another.
  const auto timeout = w.command.try_only ? wait_limits::unused_grant + 3 * k_.ctx.way_to_log + 2 * w.inquiry_round_trip
                                          : w.limits.quorum;
  if (now >= std::min(w.limits.until, w.limits.since + timeout)) return false;
  if (const auto* r = common_.record(w.command.name)) {
    const auto node = caching_node(k_.replica->machine(), r->name);
    if (!node) return false;
    w.inquiry = common_.inquiries.begin({{node, {{r->name, r->holder->grant}}}}, true);
    inquiries_.emplace(w.inquiry, id);
  } else {
    timers_.set(id, w.timer, now + conflict_retry_delay);
  }
  w.conflict = failure{refusal.code, refusal.text};
  return true;
}

bool shared_locks::on_inquired(const lock_inquiries::finished& f) {
  const auto found = inquiries_.extract(f.id);
  if (!found) return false;
  const auto it = waiters_.find(found.mapped());
  auto& [id, w] = *it;
  w.inquiry = {};
  w.inquiry_round_trip = f.way;
  const auto use = f.uses.find(w.command.name);
  if (use != f.uses.end() && use->second.used)
    refuse(it, *w.conflict);
  else
    timers_.set(id, w.timer, k_.ctx.now.steady + conflict_retry_delay);
  return true;
}

void shared_locks::withdraw(const waiter& w) {
  common_.withdraw(w.command.name, w.in_flight, w.epoch == k_.session.epoch() ? w.seq : request_seq());
}

void shared_locks::forget_request(iterator it) {
  auto& [id, w] = *it;
  if (const auto r = requests_.find(w.seq); r != requests_.end() && r->second == id) requests_.erase(r);
  w.seq = {};
  w.fence = 0;
}

void shared_locks::refuse(iterator it, const failure& why) {
  k_.ctx.reply(it->first, why);
  erase(it);
}

void shared_locks::erase(iterator it) {
  auto& [id, w] = *it;
  timers_.cancel(id, w.timer);
  in_flight_.erase(w.in_flight);
  inquiries_.erase(w.inquiry);
  forget_request(it);
  waiters_.erase(it);
}

// ---- the log -------------------------------------------------------------------------------------------------------

void shared_locks::on_answer(const outbox::answered& a) {
  const auto found = in_flight_.extract(a.id);
  if (!found) return;
  const auto it = waiters_.find(found.mapped());
  auto& [id, w] = *it;
  w.in_flight = {};
  if (a.failed_in_pause && !w.command.try_only) return submit(it);
  if (!a.what.ok()) {
    if (!resolve_conflict(it, a.what)) refuse(it, {a.what.code, a.what.text});
    return;
  }
  w.epoch = k_.session.epoch();
  w.seq = a.seq;
  w.fence = a.what.value;
  requests_[a.seq] = id;
  if (w.fence != 0) hand_out(it);
}

void shared_locks::on_granted(const machine::lock_granted& g) {
  if (!k_.session.epoch() || g.holder.session != k_.session.epoch()) return;
  const auto r = requests_.find(g.holder.request);
  if (r == requests_.end()) return common_.withdraw(g.name, {}, g.holder.request);
  const auto it = waiters_.find(r->second);
  if (it == waiters_.end() || it->second.fence != 0) return;  // The answer has already brought the grant.
  it->second.fence = machine::fence_of(g.holder);
  hand_out(it);
}

void shared_locks::on_broken(const machine::lock_broken& b) {
  if (b.holder.session != k_.session.epoch()) return;
  if (const auto r = requests_.find(b.holder.request); r != requests_.end()) revoke(r->second);
}

void shared_locks::on_installed() {
  if (!k_.session.epoch()) return;
  std::set<request_seq> granted;
  for (const auto& [name, r] : locks_in(k_.replica->machine()).all())
    for (const auto& h : r.sharers) {
      on_granted({name, h, true});
      if (h.session == k_.session.epoch()) granted.insert(h.request);
    }
  for (auto next = requests_.begin(); next != requests_.end();) {
    const auto [seq, id] = *next++;
    const auto w = waiters_.find(id);
    if ((w == waiters_.end() || w->second.fence != 0) && !granted.contains(seq)) revoke(id);
  }
}

// The log has taken a grant away. A waiter that has not been notified of it queues again.
void shared_locks::revoke(call_id id) {
  if (const auto it = waiters_.find(id); it != waiters_.end()) return submit(it);
  forget(*holds_.find(id));
  holds_.revoke(id);
}

// ---- the session, the node and time --------------------------------------------------------------------------------

void shared_locks::on_renewed() {
  holds_.on_renewed();
  advance_all();
}

void shared_locks::on_lapsed() {
  holds_.on_lapsed();
  holders_.clear();
  requests_.clear();
  advance_all();
}

void shared_locks::on_closed() {
  holds_.on_closed();
  advance_all();
}

void shared_locks::tick(bool has_quorum) {
  auto budget = lock_steps_per_turn;
  holds_.notify(budget);
  for (; budget > 0 && next_; --budget) {
    const auto it = waiters_.lower_bound(*next_);
    next_ = it == waiters_.end() ? std::nullopt : std::optional(it->first.next());
    if (next_) advance(it, has_quorum);
  }
  for (; budget > 0; --budget) {
    const auto id = timers_.pop(k_.ctx.now.steady);
    if (!id) break;
    if (!holds_.on_timer(*id)) advance(waiters_.find(*id), has_quorum);
  }
}

instant shared_locks::next_wake() const {
  return next_ || holds_.has_notifications() ? instant::min() : timers_.next();
}

std::string_view shared_locks::violation() const {
  if (holders_.size() != holds_.size()) return "a shared hold cannot be found by its fencing token";
  for (const auto& [key, id] : holders_)
    if (const auto* h = holds_.find(id); h == nullptr || h->name != key.first || h->fence != key.second)
      return "a fencing token refers to the wrong shared hold";
  for (const auto& [seq, id] : requests_) {
    const auto w = waiters_.find(id);
    const auto* h = holds_.find(id);
    if (w != waiters_.end() ? h != nullptr || w->second.seq != seq : h == nullptr || h->request != seq)
      return "a shared request must belong to either a waiter or a holder";
  }
  for (const auto& [id, w] : waiters_) {
    if (w.in_flight && (w.seq || !in_flight_.contains(w.in_flight))) return "a shared request in flight is lost";
    if (w.in_flight && w.conflict) return "a shared request is in flight although it awaits a retry";
    if (!timers_.contains(id, w.timer)) return "a waiter for a shared lock has no timer";
  }
  return holds_.violation();
}

}  // namespace coterie::engine
