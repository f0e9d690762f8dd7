#include "services/locks/lock_shares.hpp"

#include <algorithm>
#include <string_view>

#include <fmt/format.h>

#include "machine/machine.hpp"
#include "services/locks/locks.hpp"

namespace coterie::engine {

namespace {

constexpr duration share_period = 100ms;        // of looks at who waits
constexpr duration free_patience = 500ms;       // of who only tries, for a name that nobody uses
constexpr duration freed_in = 20ms;             // about so long a lock that nobody uses is on its way back
constexpr std::size_t max_shares_a_turn = 500;  // looked at in one turn
constexpr std::chrono::milliseconds no_bound = 24h * 365 * 50;

}  // namespace

void lock_shares::acquire(call_id id, const wire::acquire_lock& a, duration patience) {
  share s;
  s.what = {a.name, a.wait && a.wait->count() <= 0, a.label, true, a.permits, a.delay};
  if (closed_) return ctx_.refuse(id, closed_->code, closed_->message + ": use another node");
  s.patience = patience;
  s.since = ctx_.now.steady;
  if (a.wait && !s.what.try_only && *a.wait < no_bound) s.until = ctx_.now.steady + *a.wait;
  ask(shares_.emplace(id, std::move(s)).first);
}

void lock_shares::ask(shares::iterator it) {
  auto& [id, s] = *it;
  s.epoch = session_.epoch();
  const auto t = outbox_.submit(this, s.what, ctx_.now.steady + s.patience);
  if (!t) return refuse(it, t.error().code, t.error().message);
  s.request = t->id;
  requests_.emplace(t->id, id);
  arm(id, s, std::min(s.until.value_or(never), std::max(s.since + s.patience, ctx_.now.steady + share_period)));
}

void lock_shares::on_answer(const outbox::answered& a) {
  const auto r = requests_.extract(a.id);
  if (!r) return;
  const auto it = shares_.find(r.mapped());
  auto& s = it->second;
  s.request = {};
  if (a.failed_in_pause && !s.what.try_only) return ask(it);
  if (!a.what.ok()) {
    if (!ask_keeper(it, a.what)) refuse(it, a.what.code, a.what.text);
    return;
  }
  s.epoch = session_.epoch();
  s.seq = a.seq;
  places_[a.seq] = it->first;
  if (a.what.value != 0) {
    s.fence = a.what.value;
    tend(it);
  }
}

/// A semaphore whose name is a lock's: that is free when its node only keeps it for a next caller, and then gives it
/// back. False: it is in use, as far as is known here, or nobody waits for it any longer.
bool lock_shares::ask_keeper(shares::iterator it, const machine::answer& refusal) {
  auto& [id, s] = *it;
  if (refusal.code != errc::bad_argument || s.what.permits == 0) return false;
  const auto now = ctx_.now.steady;
  // A refusal, the keeper's answer, its release and the next request follow one another.
  const auto patience = s.what.try_only ? free_patience + 3 * ctx_.way_to_log + 2 * s.way_to_keeper : s.patience;
  if (now >= std::min(s.until.value_or(never), s.since + patience)) return false;
  const auto& m = replica_->machine();
  const auto l = locks_in(m).all().find(s.what.name);
  if (l != locks_in(m).all().end() && !l->second.holder) return false;
  const auto* keeper = l == locks_in(m).all().end() ? nullptr : m.session(l->second.holder->session);
  if (l != locks_in(m).all().end() && keeper == nullptr) return false;  // its delay is not over
  if (keeper != nullptr && keeper->is_client) return false;
  s.taken = failure{refusal.code, refusal.text};
  if (keeper == nullptr) {
    arm(id, s, now + freed_in);
  } else {
    s.asked = inquiries_.begin({{keeper->node, {{s.what.name, l->second.holder->grant}}}}, true);
    asked_.emplace(s.asked, id);
  }
  return true;
}

bool lock_shares::on_inquired(const lock_inquiries::finished& f) {
  const auto found = asked_.extract(f.id);
  if (!found) return false;
  const auto it = shares_.find(found.mapped());
  auto& s = it->second;
  s.asked = {};
  s.way_to_keeper = f.way;
  const auto use = f.uses.find(s.what.name);
  if (use != f.uses.end() && use->second.used)
    refuse(it, s.taken->code, s.taken->message);
  else
    arm(it->first, s, ctx_.now.steady + freed_in);
  return true;
}

// Also those whose answer came before. What nobody waits for any more is given back.
void lock_shares::on_granted(const machine::lock_granted& g) {
  if (!session_.epoch() || g.holder.session != session_.epoch()) return;
  const auto p = places_.find(g.holder.request);
  if (p == places_.end()) return outbox_.submit_quietly(machine::lock_cancel{g.name, g.holder.request});
  const auto it = shares_.find(p->second);
  if (it->second.fence != 0) return;
  it->second.fence = machine::fence_of(g.holder);
  tend(it);
}

void lock_shares::on_installed() {
  if (!session_.epoch()) return;
  std::set<std::pair<std::string_view, std::uint64_t>> mine;
  for (const auto& [name, l] : locks_in(replica_->machine()).all())
    for (const auto& h : l.sharers) {
      on_granted({name, h, true});
      if (h.session == session_.epoch()) mine.emplace(name, machine::fence_of(h));
    }
  for (auto p = places_.begin(); p != places_.end();) {
    const auto it = shares_.find((p++)->second);
    const auto& s = it->second;
    if (s.fence != 0 && !mine.contains({s.what.name, s.fence})) take_away(it);
  }
}

void lock_shares::on_broken(const machine::lock_broken& b) {
  if (b.holder.session != session_.epoch()) return;
  if (const auto p = places_.find(b.holder.request); p != places_.end()) take_away(shares_.find(p->second));
}

void lock_shares::take_away(shares::iterator it) {
  refuse(it, errc::lock_lost,
         fmt::format("{} was taken away from its owner: this node no longer holds the lock or permit, so stop the work "
                     "that it protects",
                     it->second.what.name));
}

// At once, for who is told too late believes that its share is lost. The rest of very many hears of it in the next
// turns.
void lock_shares::on_renewed() {
  auto budget = max_shares_a_turn;
  for (auto h = held_.begin(); budget > 0 && h != held_.end(); --budget, ++h)
    if (const auto it = shares_.find(h->second); it->second.epoch == session_.epoch() && !closed_) tend(it);
  look_at_all();
}

void lock_shares::on_lapsed() {
  places_.clear();
  look_at_all();
}

void lock_shares::close(failure why, bool holders) {
  closed_ = std::move(why);
  ends_holders_ = holders;
  look_at_all();
}

// ---- ends ----------------------------------------------------------------------------------------------------------

bool lock_shares::release(call_id id, const wire::release_lock& r) {
  const auto h = held_.find({r.name, r.fence});
  if (h == held_.end()) return false;
  const auto it = shares_.find(h->second);
  const bool was_evicted = it->second.gone && closed_ && ends_holders_;
  if ((was_evicted || r.by_operator || r.after_disconnect) && !delayed_.contains(it->first))
    abandoned_.push_back({r.name, it->second.what.label, was_evicted, r.by_operator});
  give_back(it->second);
  if (!it->second.gone) ctx_.reply(it->first, wire::done{});
  drop(it);
  ctx_.reply(id, wire::done{});
  return true;
}

bool lock_shares::cancel(call_id id) {
  const auto it = shares_.find(id);
  if (it == shares_.end()) return false;
  auto& s = it->second;
  if (s.gone) return true;
  if (s.told != instant::min()) {
    // It believes in what it was told last; in this process that is the present lease.
    s.gone = true;
    if (s.epoch == session_.epoch()) s.told = std::max(s.told, session_.validity().steady);
    arm(id, s, s.told);
  } else {
    give_back(s);
    drop(it);
  }
  return true;
}

bool lock_shares::release_unseen(call_id id) {
  const auto it = shares_.find(id);
  if (it == shares_.end() || it->second.fence == 0) return false;
  give_back(it->second);
  drop(it);
  return true;
}

/// Wherever that stands: its place, or what it was granted.
void lock_shares::give_back(const share& s) {
  auto seq = s.epoch == session_.epoch() ? s.seq : request_seq();
  if (s.request) {
    seq = outbox_.seq_of(s.request);  // in the present session, if it was sent at all
    outbox_.abandon(s.request);
  }
  if (seq) outbox_.submit_quietly(machine::lock_cancel{s.what.name, seq});
}

void lock_shares::drop(shares::iterator it) {
  const auto& [id, s] = *it;
  due_.erase({s.due, id});
  requests_.erase(s.request);
  asked_.erase(s.asked);
  if (const auto p = places_.find(s.seq); p != places_.end() && p->second == id) places_.erase(p);
  held_.erase({s.what.name, s.fence});
  delayed_.erase(id);
  shares_.erase(it);
}

void lock_shares::refuse(shares::iterator it, errc code, const std::string& why) {
  if (!it->second.gone) ctx_.refuse(it->first, code, why);
  drop(it);
}

// ---- what each needs next ------------------------------------------------------------------------------------------

void lock_shares::arm(call_id id, share& s, instant when) {
  due_.erase({s.due, id});
  s.due = when;
  due_.emplace(when, id);
}

/// It has been granted. Its caller is told with at least half of the validity left, and then of each renewal.
void lock_shares::tend(shares::iterator it) {
  auto& [id, s] = *it;
  if (s.gone) return;
  const auto d = session_.validity();
  if (s.told == instant::min()) {
    if (session_.left() < session_.ttl() / 2) return session_.hurry();
    held_.emplace(std::pair(s.what.name, s.fence), id);
    ctx_.lock_wait.observe(ctx_.now.steady - s.since);
    ctx_.reply(id,
               wire::lock_granted{s.fence, session_.epoch(), d.steady.time_since_epoch().count(),
                                  d.boot.time_since_epoch().count(), false},
               false);
  } else if (s.told < d.steady) {
    ctx_.reply(id, wire::lock_renewed{d.steady.time_since_epoch().count(), d.boot.time_since_epoch().count()}, false);
  }
  s.told = d.steady;
  due_.erase({std::exchange(s.due, never), id});
}

void lock_shares::look_at(shares::iterator it, bool quorum) {
  auto& [id, s] = *it;
  const auto now = ctx_.now.steady;
  const bool told = s.told != instant::min();
  if (told && s.epoch != session_.epoch())
    return refuse(it, errc::lock_lost,
                  fmt::format("{} was lost: the session could not be renewed in time", s.what.name));
  if (closed_ && (!told || (ends_holders_ && !s.gone))) {
    ctx_.refuse(
        id, closed_->code,
        closed_->message + (told ? fmt::format(": the lock {} is being released", s.what.name) : ": use another node"));
    cancel(id);
    return;
  }
  if (s.gone) {
    if (now < s.told) return arm(id, s, s.told);
    if (!delayed_.contains(id)) abandoned_.push_back({s.what.name, s.what.label, closed_ && ends_holders_});
    if (const auto free_at = s.told + s.what.delay; now < free_at) {
      delayed_.insert(id);
      return arm(id, s, free_at);
    }
    give_back(s);
    return drop(it);
  }
  if (s.fence != 0 && s.epoch == session_.epoch()) return tend(it);
  if (s.taken && !s.asked) {
    s.taken.reset();
    return ask(it);
  }
  if (!s.request && s.epoch != session_.epoch()) {  // it waited, or was not told yet, under the session before
    s.seq = {};
    s.fence = 0;
    return ask(it);
  }
  const auto tired = std::max(s.since, ctx_.had_quorum) + s.patience;
  const bool late = s.until && now >= *s.until;
  if (late || (!quorum && now >= tired + (s.request ? share_period : 0ms))) {
    give_back(s);
    return quorum ? refuse(it, errc::held,
                           fmt::format("{} is held by others: retry with a longer timeout, or see coterie lock show {}",
                                       s.what.name, s.what.name))
                  : refuse(it, errc::no_quorum,
                           "this node had no contact with a majority of the voters while waiting: the lock was not "
                           "acquired; see coterie status");
  }
  arm(id, s, std::min(s.until.value_or(never), std::max(tired, now + share_period)));
}

void lock_shares::tick(bool quorum) {
  auto budget = max_shares_a_turn;
  for (; budget > 0 && next_; --budget) {
    const auto it = shares_.lower_bound(*next_);
    next_ = it == shares_.end() ? std::nullopt : std::optional(call_id(it->first.value + 1));
    if (next_) look_at(it, quorum);
  }
  for (; budget > 0 && !due_.empty() && due_.begin()->first <= ctx_.now.steady; --budget) {
    const auto it = shares_.find(due_.begin()->second);
    due_.erase(due_.begin());
    it->second.due = never;
    look_at(it, quorum);
  }
}

instant lock_shares::next_wake() const {
  if (next_) return instant::min();
  return due_.empty() ? never : due_.begin()->first;
}

}  // namespace coterie::engine
