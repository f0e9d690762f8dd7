#include "services/locks/lock_calls.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "machine/check.hpp"
#include "machine/machine.hpp"
#include "services/locks/locks.hpp"

namespace coterie::engine {

namespace {

constexpr duration try_patience = 500ms;  // for a lock that nobody uses, until its node gives it back
constexpr duration answer_period = 100ms;
constexpr std::size_t max_a_turn = 500;  // callers told, refused or looked at in one turn

}  // namespace

// ---- callers -------------------------------------------------------------------------------------------------------

void lock_calls::acquire(call_id id, const wire::acquire_lock& a, duration patience) {
  if (auto ok = machine::check_name("lock", a.name); !ok) return ctx_.reply(id, ok.error());
  // Before it stands in a line with others, who would be refused with it.
  if (a.shared || a.delay.count() != 0 || a.permits != 0)
    if (auto ok = machine::check(machine::lock_acquire{a.name, false, a.label, a.shared, a.permits, a.delay},
                                 ctx_.opt->limits);
        !ok)
      return ctx_.reply(id, ok.error());
  if (closed_) return ctx_.refuse(id, closed_->code, closed_->message + ": use another node");
  if (callers_.waiting().size() + callers_.holding().size() + shares_.size() >= ctx_.opt->max_calls)
    return ctx_.refuse(id, errc::limit,
                       "too many locks are held or requested on this node: release some, or use another node");
  if (a.delay > 0ms) uses_delays_ = true;
  if (a.shared) return shares_.acquire(id, a, patience);
  const auto it = lines_.open(a.name);
  callers_.join(it, id, a, patience);
  serve(it);
}

void lock_calls::release(call_id id, const wire::release_lock& r) {
  const auto& holding = callers_.holding();
  const auto it = lines_.find(r.name);
  const auto h = it != lines_.end() && it->second.held ? holding.find(it->second.held->user) : holding.end();
  const bool fits = h != holding.end() &&
                    (h->second.keep ? machine::grant_of(r.fence) == it->second.held->id && r.fence >= h->second.fence
                                    : r.fence == h->second.fence);
  if (!fits && shares_.release(id, r)) return;
  if (!fits)
    return ctx_.refuse(
        id, errc::lock_lost,
        fmt::format("{} is not held on this node with fencing token {}: its lease expired or it was released", r.name,
                    r.fence));
  // A caller that caches its grant may not have been using it.
  const bool was_evicted = h->second.gone && !h->second.keep && closed_ && ends_holders_;
  if ((was_evicted || r.by_operator || r.after_disconnect) && !callers_.is_delayed(h->first))
    abandoned_.push_back({r.name, h->second.label, was_evicted, r.by_operator});
  grants_.on_done(it, r.fence);
  callers_.end(h, wire::done{});
  ctx_.reply(id, wire::done{});
  serve(it);
}

bool lock_calls::cancel(call_id id) {
  const auto w = callers_.waiting().find(id);
  if (w == callers_.waiting().end()) return callers_.cancel(id) || shares_.cancel(id);
  serve(remove(id).in);
  return true;
}

bool lock_calls::release_unseen(call_id id) {
  const auto h = callers_.holding().find(id);
  if (h == callers_.holding().end()) return shares_.release_unseen(id);
  end_hold(h, h->second.fence);
  return true;
}

void lock_calls::end_hold(lock_callers::holds::const_iterator h, std::optional<std::uint64_t> last_fence) {
  const auto it = lines_.find(h->second.name);
  grants_.on_done(it, last_fence);
  callers_.end(h, wire::done{});
  serve(it);
}

lock_callers::waiter lock_calls::remove(call_id id) {
  auto gone = callers_.leave(id);
  places_.leave(gone.in, gone.order);
  return gone;
}

void lock_calls::refuse(call_id id, errc code, const std::string& why) {
  ctx_.refuse(id, code, why);
  remove(id);
}

void lock_calls::refuse_held(call_id id) {
  const auto& name = callers_.waiting().at(id).in->first;
  std::string owner = "another owner";
  if (const auto* l = places_.record(name); l && l->holder)
    owner = fmt::format("the owner with fencing token {}", machine::fence_of(l->holder->grant));
  refuse(id, errc::held,
         fmt::format("{} is held by {}: retry with a longer timeout, or see coterie lock show {}", name, owner, name));
}

void lock_calls::refuse_from(lock_lines::iterator it, std::uint64_t first, const failure& why) {
  auto& waiting = it->second.waiting;
  for (auto w = waiting.lower_bound(first); w != waiting.end(); w = waiting.lower_bound(first))
    refuse(w->second, why.code, why.message);
}

// ---- a line moves on -----------------------------------------------------------------------------------------------

void lock_calls::serve(lock_lines::iterator it) {
  auto& l = it->second;
  if (l.held && !l.held->user) {
    if (closed_ || grants_.must_give_back(l))
      grants_.give_back(it);
    else if (l.waiting.empty())
      grants_.keep(it);
    else
      hand_out(it);
  }
  if (!closed_) {
    try_again(it);
    if (const auto first = places_.first_without(it)) request(it, *first);
  }
  if (l.held && l.held->user && l.waiting.size() > l.trying) callers_.want(l.held->user);
  lines_.forget(it);
}

// To the first that waits, with at least half of the validity left (the flaw of etcd-io/etcd#11456).
void lock_calls::hand_out(lock_lines::iterator it) {
  if (session_.left() < session_.ttl() / 2) {
    postponed_.insert(it->first);
    return session_.hurry();
  }
  const auto& l = it->second;
  const auto id = l.waiting.begin()->second;
  const bool keep = l.waiting.size() == 1 && callers_.waiting().at(id).keeps && grants_.may_keep(l);
  const auto fence = grants_.use(it, id, keep);
  callers_.hand_over(id, remove(id), fence, keep);
}

void lock_calls::request(lock_lines::iterator it, std::uint64_t first) {
  if (const auto ok = places_.request(it, first); !ok) refuse_from(it, first, ok.error());
}

// Serves the callers that only try. They get false only when somebody uses the lock, which is known where its grant is
// kept.
void lock_calls::try_again(lock_lines::iterator it) {
  auto& l = it->second;
  if (l.unasked.empty()) return;
  const auto each = [&](auto f) {
    while (!l.unasked.empty()) f(l.waiting.at(*l.unasked.begin()));
  };
  const auto refuse_all = [&] { each([&](call_id id) { refuse_held(id); }); };
  const auto ask = [&](node_id where, grant_id g) {
    each([&](call_id id) { callers_.on_asked(id, inquiries_.begin({{where, {{it->first, g}}}})); });
  };
  if (l.held) {
    if (!l.held->user) return;  // the lease is renewed first
    const auto& user = callers_.holding().at(l.held->user);
    return user.keep && !user.gone ? ask(ctx_.self, l.held->id) : refuse_all();
  }
  if (!l.queue.empty() && l.queue.back().request) return;  // its answer will tell
  const auto* r = places_.record(it->first);
  if (r && (!r->holder || r->holder->until)) return refuse_all();  // others share it, or its delay is not over
  if (r && places_.is_held_by_client(*r)) return refuse_all();     // a client caches no grants
  if (const auto holder = r ? places_.holder_of(*r) : node_id())
    ask(holder, r->holder->grant);
  else if (l.queue.empty())
    request(it, l.waiting.begin()->first);
}

bool lock_calls::on_inquired(const lock_inquiries::finished& f) {
  const auto id = callers_.take_asked(f.id);
  if (!id) return shares_.on_inquired(f);
  const auto it = callers_.waiting().at(*id).in;
  const auto use = f.uses.find(it->first);
  if (!f.complete || (use != f.uses.end() && use->second.used))
    refuse_held(*id);
  else  // nobody uses it, so it will be given to whoever waits: by a command from here, and one from there
    callers_.stay(*id, ctx_.now.steady + try_patience + 2 * ctx_.way_to_log + f.way);
  serve(it);
  return true;
}

void lock_calls::on_question(node_id from, wire::lock_question q) {
  uses_.on_question(from, q);
  if (!q.last) return;
  for (const auto& asked : q.grants) {
    const auto it = lines_.find(asked.name);
    // Nobody comes after the last one: it is given back.
    if (it != lines_.end() && it->second.held && it->second.held->last && !it->second.held->user) serve(it);
  }
}

void lock_calls::on_told(call_id id, const wire::tell_lock& t) {
  ctx_.reply(id, wire::done{});
  uses_.on_told(t.use);
}

// ---- what the log says ---------------------------------------------------------------------------------------------

void lock_calls::on_answer(const outbox::answered& a) {
  const auto asked = places_.take_asked(a.id);
  if (!asked) return;
  const auto [it, p] = *asked;
  auto& l = it->second;
  if (a.what.ok() && a.what.value != 0) {
    grants_.take(it, machine::grant_of(a.what.value), places_.take(it, p));
  } else if (a.what.ok()) {
    p->request = {};
    p->seq = a.seq;
  } else if (a.failed_in_pause && l.waiting.size() > l.trying) {
    places_.take(it, p);  // serve() asks again, and a grant for the old request is given back.
  } else {
    const auto before = places_.before(l, p);
    places_.take(it, p);
    // Unsure: whatever it is granted later is given back, because nobody waits for it any more.
    if (a.what.code != errc::held && (!l.held || l.wanted)) refuse_from(it, before + 1, {a.what.code, a.what.text});
  }
  serve(it);
}

void lock_calls::on_granted(const machine::lock_granted& g) {
  if (g.shared) return shares_.on_granted(g);
  if (g.holder.session != session_.epoch() || !session_.epoch()) return;
  const auto it = lines_.find(g.name);
  if (it != lines_.end() && it->second.held && it->second.held->id == g.holder.grant) return;
  const auto p = it == lines_.end() ? std::nullopt : places_.take(it, g.holder.request);
  if (!p) return grants_.give_back(g.name, g.holder.grant);
  grants_.take(it, g.holder.grant, *p);
  serve(it);
}

void lock_calls::on_waited(const machine::lock_waited& x) {
  if ((x.waiter == session_.epoch() && !x.shared) || !session_.epoch()) return;
  if (const auto it = lines_.find(x.name); it != lines_.end()) look_behind(it);
}

/// Is somebody of another node behind what this one has? Then who comes from now on has to queue behind him.
void lock_calls::look_behind(lock_lines::iterator it) {
  const auto* r = places_.record(it->first);
  if (!r || r->waiters.empty()) return;
  places_.look_behind(it, *r);
  if (!grants_.look_behind(it, *r)) return;
  if (const auto user = it->second.held->user)
    callers_.want(user);
  else
    serve(it);
}

void lock_calls::on_broken(const machine::lock_broken& b) {
  const auto it = lines_.find(b.name);
  if (it == lines_.end() || !it->second.held || it->second.held->id != b.holder.grant) return shares_.on_broken(b);
  take_away(it);
}

/// Its owner is told at once; whoever is next may have it already.
void lock_calls::take_away(lock_lines::iterator it) {
  grants_.drop(it);
  serve(it);
}

void lock_calls::on_installed() {
  shares_.on_installed();
  for (const auto& [name, l] : locks_in(replica_->machine()).all())
    if (l.holder) on_granted({name, *l.holder});
  for (auto it = lines_.begin(); it != lines_.end();) {
    const auto now = it++;
    const auto* r = places_.record(now->first);
    const auto& held = now->second.held;
    if (held && (!r || !r->holder || r->holder->grant != held->id))
      take_away(now);
    else
      look_behind(now);
  }
}

// ---- the session, and the node -------------------------------------------------------------------------------------

void lock_calls::on_renewed() {
  callers_.on_renewed();
  for (const auto& name : std::exchange(postponed_, {}))
    if (const auto it = lines_.find(name); it != lines_.end()) serve(it);
  shares_.on_renewed();
}

void lock_calls::on_lapsed() {
  shares_.on_lapsed();
  callers_.on_lapsed();
  postponed_.clear();
  for (auto it = lines_.begin(); it != lines_.end();) {
    grants_.drop(it);
    places_.on_lapsed(it);
    serve(it++);
  }
}

void lock_calls::open() {
  closed_.reset();
  shares_.open();
}

void lock_calls::close(failure why, bool holders) {
  shares_.close(why, holders);
  closed_ = std::move(why);
  ends_holders_ = holders;
  telling_ = call_id();
}

bool lock_calls::tell_stopping(std::size_t& budget) {
  if (!closed_) telling_.reset();
  if (!telling_) return true;
  const auto& waiting = callers_.waiting();
  for (; budget > 0 && !waiting.empty(); --budget) {
    const auto& [id, w] = *waiting.begin();
    const auto it = w.in;
    refuse(id, closed_->code, closed_->message + ": use another node");
    serve(it);
  }
  telling_ = callers_.tell_stopping(*telling_, *closed_, ends_holders_, budget);
  while (budget > 0 && grants_.give_back_longest()) --budget;
  if (!waiting.empty() || !grants_.all_used()) telling_ = telling_.value_or(call_id(~0ull));
  return !telling_;
}

// ---- time ----------------------------------------------------------------------------------------------------------

void lock_calls::tick() {
  const bool quorum = outbox::quorum_contact(replica_ ? &*replica_ : nullptr, ctx_.now.steady);
  uses_.tick();
  shares_.tick(quorum);
  auto budget = max_a_turn;
  if (!callers_.tell(budget) || !tell_stopping(budget)) return;
  for (; budget > 0; --budget) {
    const auto it = lines_.take_due();
    if (it == lines_.end()) break;
    serve(it);
  }
  for (; budget > 0; --budget) {
    const auto id = callers_.take_due();
    if (!id) break;
    look_at(*id, quorum);
  }
}

instant lock_calls::next_wake() const {
  if (telling_) return instant::min();
  return std::min({shares_.next_wake(), uses_.next_wake(), lines_.next_wake(), callers_.next_wake()});
}

void lock_calls::look_at(call_id id, bool quorum) {
  if (const auto h = callers_.holding().find(id); h != callers_.holding().end()) {
    if (!h->second.gone) return callers_.sweep(id);
    if (!callers_.is_delayed(id)) abandoned_.push_back({h->second.name, h->second.label, closed_ && ends_holders_});
    if (callers_.begin_delay(id)) return;
    return end_hold(h, {});  // nobody knows what its last fence was, if it was kept
  }
  const auto found = callers_.waiting().find(id);
  if (found == callers_.waiting().end()) return;
  const auto& w = found->second;
  const auto it = w.in;
  const auto now = ctx_.now.steady;
  const bool late = w.until && now >= *w.until;
  const auto tired = std::max(w.since, ctx_.had_quorum) + w.patience;
  // Where its place is asked for the answer will tell; but a lease that ended meanwhile gives it no further time.
  const bool asking = places_.is_asking(it->second, w.order) && now < tired + answer_period;
  if (!late && (quorum || now < tired || asking))
    return callers_.arm(id, std::min(w.until.value_or(never), std::max(tired, now + answer_period)));
  if (quorum)
    refuse_held(id);
  else  // nobody knows who holds it
    refuse(id, errc::no_quorum,
           "this node had no contact with a majority of the voters while waiting: the lock was not acquired; see "
           "coterie status");
  serve(it);
}

}  // namespace coterie::engine
