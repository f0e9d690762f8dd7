#include "services/locks/lock_callers.hpp"

#include <algorithm>

#include <fmt/format.h>

namespace coterie::engine {

namespace {

constexpr std::chrono::milliseconds for_ever = 24h * 365 * 50;  // a time that can't be added to a clock
constexpr std::size_t renewed_a_turn = 1'000;                   // holds told of a renewal when it comes

}  // namespace

template <class Caller>
void lock_callers::arm(call_id id, Caller& c, instant when) {
  if (when >= c.due) return;
  due_.erase({c.due, id});
  c.due = when;
  due_.emplace(when, id);
}

// ---- who waits -----------------------------------------------------------------------------------------------------

void lock_callers::join(lock_lines::iterator in, call_id id, const wire::acquire_lock& a, duration patience) {
  waiter w;
  w.in = in;
  w.label = a.label;
  w.patience = patience;
  w.keeps = a.keeps;
  w.delay = a.delay;
  w.try_only = a.wait && a.wait->count() <= 0;
  if (a.wait && !w.try_only && *a.wait < for_ever) w.until = ctx_.now.steady + *a.wait;
  w.since = ctx_.now.steady;
  w.order = ++last_order_;
  auto& l = in->second;
  l.waiting.emplace(w.order, id);
  l.patience = std::max(l.patience, patience);
  l.delay = std::max(l.delay, a.delay);
  if (w.try_only) {
    ++l.trying;
    l.unasked.insert(w.order);
  }
  auto& mine = waiters_.emplace(id, std::move(w)).first->second;
  arm(id, mine, std::min(mine.until.value_or(never), mine.since + patience));
}

lock_callers::waiter lock_callers::leave(call_id id) {
  auto gone = std::move(waiters_.extract(id).mapped());
  due_.erase({gone.due, id});
  asked_.erase(gone.asked);
  auto& l = gone.in->second;
  l.waiting.erase(gone.order);
  if (gone.try_only) {
    --l.trying;
    l.unasked.erase(gone.order);
  }
  if (l.waiting.empty()) l.patience = {}, l.delay = {};
  return gone;
}

void lock_callers::arm(call_id id, instant when) { arm(id, waiters_.at(id), when); }

void lock_callers::on_asked(call_id id, inquiry_id i) {
  auto& w = waiters_.at(id);
  w.asked = i;
  w.in->second.unasked.erase(w.order);
  asked_[i] = id;
}

std::optional<call_id> lock_callers::take_asked(inquiry_id i) {
  const auto found = asked_.extract(i);
  if (!found) return {};
  waiters_.at(found.mapped()).asked = {};
  return found.mapped();
}

void lock_callers::stay(call_id id, instant until) {
  auto& w = waiters_.at(id);
  w.try_only = false;
  --w.in->second.trying;
  w.until = until;
  arm(id, w, until);
}

// ---- who holds -----------------------------------------------------------------------------------------------------

void lock_callers::hand_over(call_id id, waiter w, std::uint64_t fence, bool keep) {
  ctx_.lock_wait.observe(ctx_.now.steady - w.since);
  const auto d = session_.validity();
  hold h;
  h.name = w.in->first;
  h.label = std::move(w.label);
  h.fence = fence;
  h.since = ctx_.now.wall;
  h.told = d.steady;
  h.delay = w.delay;
  h.keep = keep;
  ctx_.reply(id,
             wire::lock_granted{fence, session_.epoch(), d.steady.time_since_epoch().count(),
                                d.boot.time_since_epoch().count(), keep},
             false);
  auto& mine = holds_.emplace(id, std::move(h)).first->second;
  if (!keep) return;
  keepers_.insert(id);
  arm(id, mine, ctx_.now.steady + ctx_.opt->keep_locks / 2);
}

void lock_callers::end(holds::const_iterator h, wire::response last) {
  if (!h->second.gone) ctx_.reply(h->first, std::move(last));
  due_.erase({h->second.due, h->first});
  delayed_.erase(h->first);
  keepers_.erase(h->first);
  holds_.erase(h);
}

bool lock_callers::cancel(call_id id) {
  const auto h = holds_.find(id);
  if (h != holds_.end()) let_go(id, h->second);
  return h != holds_.end() || lost_.erase(id) != 0;
}

/// Nothing more is heard of this client, or told to it: it believes in what it was told last, or in the present lease,
/// which the process that the node is in reads itself.
void lock_callers::let_go(call_id id, hold& h) {
  if (std::exchange(h.gone, true)) return;
  keepers_.erase(id);
  due_.erase({std::exchange(h.due, never), id});
  arm(id, h, renewing_ && id >= *renewing_ ? session_.validity().steady : h.told);
}

bool lock_callers::begin_delay(call_id id) {
  auto& h = holds_.at(id);
  if (h.delay == 0ms || !delayed_.insert(id).second) return false;
  arm(id, h, ctx_.now.steady + h.delay);
  return true;
}

void lock_callers::want(call_id id) { want(id, holds_.at(id)); }

void lock_callers::want(call_id id, hold& h) {
  keepers_.erase(id);
  if (h.keep && !h.gone && !std::exchange(h.wanted, true)) ctx_.reply(id, wire::lock_wanted{}, false);
}

const lock_callers::holds::value_type* lock_callers::oldest_keeper() const {
  return keepers_.empty() ? nullptr : &*holds_.find(*keepers_.begin());
}

std::uint64_t lock_callers::ask(call_id id) {
  ctx_.reply(id, wire::lock_asked{}, false);
  return ++holds_.at(id).asks;
}

void lock_callers::sweep(call_id id) {
  auto& h = holds_.at(id);
  if (!h.keep || h.wanted) return;
  h.asked = true;
  ask(id);
  arm(id, h, ctx_.now.steady + ctx_.opt->keep_locks / 2);
}

std::uint64_t lock_callers::on_told(call_id id, const wire::lock_use& use) {
  const auto found = holds_.find(id);
  if (found == holds_.end() || !found->second.keep) return 0;
  auto& h = found->second;
  // Idle at two sweeps, and not used between them.
  if (std::exchange(h.asked, false)) {
    if (!use.used && h.idle_at == use.fence) want(id, h);
    h.idle_at = use.used ? 0 : use.fence;
  }
  return ++h.told_asks;
}

// ---- all of them ---------------------------------------------------------------------------------------------------

void lock_callers::on_renewed() {
  // At once, for who is told too late believes that its lock is lost. The rest of very many hears of it in the next
  // turns.
  renewing_ = call_id();
  auto budget = renewed_a_turn;
  tell_renewed(budget);
}

void lock_callers::on_lapsed() {
  lost_.merge(holds_);
  holds_.clear();
  delayed_.clear();
  keepers_.clear();
}

bool lock_callers::tell(std::size_t& budget) { return tell_lost(budget) && tell_renewed(budget); }

bool lock_callers::tell_lost(std::size_t& budget) {
  for (; budget > 0 && !lost_.empty(); --budget) {
    const auto h = lost_.extract(lost_.begin());
    if (!h.mapped().gone)
      ctx_.refuse(h.key(), errc::lock_lost,
                  fmt::format("{} was lost: the session could not be renewed in time", h.mapped().name));
  }
  return lost_.empty();
}

bool lock_callers::tell_renewed(std::size_t& budget) {
  if (!renewing_) return true;
  const auto d = session_.validity();
  auto h = holds_.lower_bound(*renewing_);
  for (; budget > 0 && h != holds_.end(); --budget, ++h) {
    if (h->second.gone) continue;
    h->second.told = d.steady;
    ctx_.reply(h->first, wire::lock_renewed{d.steady.time_since_epoch().count(), d.boot.time_since_epoch().count()},
               false);
  }
  renewing_ = h == holds_.end() ? std::nullopt : std::optional(h->first);
  return !renewing_;
}

std::optional<call_id> lock_callers::tell_stopping(call_id from, const failure& why, bool end, std::size_t& budget) {
  auto h = holds_.lower_bound(from);
  for (; budget > 0 && h != holds_.end(); --budget, ++h) {
    auto& [id, mine] = *h;
    if (!end) {
      want(id, mine);
    } else if (!mine.gone) {
      ctx_.refuse(id, why.code, fmt::format("{}: the lock {} is being released", why.message, mine.name));
      let_go(id, mine);
    }
  }
  return h == holds_.end() ? std::nullopt : std::optional(h->first);
}

std::optional<call_id> lock_callers::take_due() {
  if (due_.empty() || due_.begin()->first > ctx_.now.steady) return {};
  const auto id = due_.extract(due_.begin()).value().second;
  if (const auto h = holds_.find(id); h != holds_.end())
    h->second.due = never;
  else if (const auto w = waiters_.find(id); w != waiters_.end())
    w->second.due = never;
  return id;
}

instant lock_callers::next_wake() const {
  if (!lost_.empty() || renewing_) return instant::min();
  return due_.empty() ? never : due_.begin()->first;
}

}  // namespace coterie::engine
