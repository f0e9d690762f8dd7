#include "services/locks/exclusive_locks.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace coterie::engine {

namespace {

// An eviction can cause one more miss. It takes this many misses, so that a set of locks that is larger than the cache
// does not keep evicting the grants that it needs next.
constexpr unsigned misses_per_eviction = 16;

}  // namespace

// ---- calls ---------------------------------------------------------------------------------------------------------

void exclusive_locks::acquire(call_id id, const wire::acquire_lock& a, duration timeout) {
  const auto it = locks_.try_emplace(a.name).first;
  const wait_limits limits(a, timeout, k_.ctx.now.steady);
  it->second.queue.add(++last_arrival_, {id, a.label, limits, a.delay, is_try_lock(a), a.keeps});
  auto& p = waiters_.emplace(id, position{it, last_arrival_}).first->second;
  timers_.set(id, p.timer, std::min(limits.until, limits.since + timeout));
  advance(it);
}

bool exclusive_locks::release(call_id id, const wire::release_lock& r) {
  const auto* q = find(r.name);
  const auto* h = q != nullptr ? holds_.find(q->holder()) : nullptr;
  if (h == nullptr) return false;
  const bool is_later_token = h->is_cacheable && machine::grant_of(r.fence) == q->granted()->id && r.fence > h->fence;
  if (r.fence != h->fence && !is_later_token) return false;
  holds_.release(q->holder(), id, r);
  return true;
}

bool exclusive_locks::cancel(call_id id) {
  const auto w = waiters_.find(id);
  if (w == waiters_.end()) return holds_.disconnect(id);
  const auto it = w->second.lock;
  remove_waiter(id);
  advance(it);
  return true;
}

// This cancels the idle check, whose key in timers_ the hold needs next.
void exclusive_locks::on_disconnected(const leased_hold& h) { end_caching(locks_.find(h.name)); }

void exclusive_locks::on_released(const leased_hold& h, std::optional<std::uint64_t> last_fence) {
  const auto it = locks_.find(h.name);
  end_caching(it);
  it->second.queue.on_released(last_fence, k_.ctx.now);
  advance(it);
}

const lock_queue* exclusive_locks::find(std::string_view name) const {
  const auto it = locks_.find(name);
  return it == locks_.end() ? nullptr : &it->second.queue;
}

// ---- advancing a queue ---------------------------------------------------------------------------------------------

// Does whatever the lock's state calls for. Every change ends with this, which may invalidate the iterator.
void exclusive_locks::advance(iterator it) {
  auto& q = it->second.queue;
  const auto now = k_.ctx.now.steady;
  if (const auto* g = q.granted(); g != nullptr && !g->holder) {
    const bool is_needed = !q.waiters().empty() || (now - g->unused_since < k_.ctx.opt->keep_locks && may_cache(q));
    if (common_.closed || !is_needed || q.must_pass_on(now))
      return_grant(it);
    else if (q.waiters().empty())
      cache(it);
    else
      hand_out(it);
  }
  if (!common_.closed) {
    check_tries(it);
    const auto plan = q.plan_request(now);
    advance_at(it, plan.retry);
    if (plan.first) submit(it, *plan.first);
  }
  if (q.has_blocking_waiters()) recall(it);
  erase_if_empty(it);
}

void exclusive_locks::advance_at(iterator it, instant when) {
  if (when < it->second.timer) lock_timers_.set(it->first, it->second.timer, when);
}

void exclusive_locks::erase_if_empty(iterator it) {
  const auto& q = it->second.queue;
  if (!q.waiters().empty() || q.granted() != nullptr) return;
  if (q.uncached_until() > k_.ctx.now.steady) return advance_at(it, q.uncached_until());
  lock_timers_.cancel(it->first, it->second.timer);
  locks_.erase(it);
}

void exclusive_locks::hand_out(iterator it) {
  if (!holds_.may_begin()) {
    awaiting_renewal_.insert(it->first);
    return;
  }
  auto& q = it->second.queue;
  const auto& first = q.waiters().begin()->second;
  const auto id = first.call;
  const bool is_cacheable = q.waiters().size() == 1 && first.can_cache && may_cache(q);
  if (!uncache(it) && is_cacheable && exceeds_cache()) return_oldest();
  const auto fence = q.hand_out(id, is_cacheable, k_.ctx.now.wall);
  auto w = remove_waiter(id);
  holds_.begin(id, {it->first, std::move(w.label), fence, w.delay, {}, is_cacheable}, w.limits.since);
  if (!is_cacheable) return;
  client_cached_.emplace(id, it);
  schedule_idle_check(it);
}

void exclusive_locks::check_tries(iterator it) {
  auto& q = it->second.queue;
  if (!q.has_unchecked_tries()) return;
  const auto refuse_all = [&] {
    while (const auto at = q.take_unchecked_try()) refuse(q.waiters().at(*at).call, held_error(it->first));
  };
  const auto inquire = [&](node_id node, grant_id grant) {
    while (const auto at = q.take_unchecked_try()) {
      const auto id = q.waiters().at(*at).call;
      const auto inquiry = common_.inquiries.begin({{node, {{it->first, grant}}}});
      waiters_.at(id).inquiry = inquiry;
      inquiries_.emplace(inquiry, id);
    }
  };
  if (const auto* g = q.granted()) {
    if (!g->holder) return;  // The grant awaits a renewal.
    return g->client == lock_queue::caching::none ? refuse_all() : inquire(k_.ctx.self, g->id);
  }
  if (!q.requests().empty() && q.requests().back().in_flight) return;  // Its answer will decide.
  if (const auto* r = common_.record(it->first)) {
    if (!r->holder || r->holder->until) return refuse_all();  // The lock is shared, or in its lock delay.
    if (const auto* s = k_.replica->machine().session(r->holder->session))
      return s->is_client ? refuse_all() : inquire(s->node, r->holder->grant);  // A client session caches no grants.
  }
  if (q.requests().empty()) submit(it, q.waiters().begin()->first);
}

bool exclusive_locks::on_inquired(const lock_inquiries::finished& f) {
  const auto found = inquiries_.extract(f.id);
  if (!found) return false;
  const auto id = found.mapped();
  auto& p = waiters_.at(id);
  const auto it = p.lock;
  const auto use = f.uses.find(it->first);
  if (!f.complete || (use != f.uses.end() && use->second.used)) {
    refuse(id, held_error(it->first));
  } else {
    // Moving the grant takes one command from this node, and one from the node that has it.
    const auto until = k_.ctx.now.steady + wait_limits::unused_grant + 2 * k_.ctx.way_to_log + f.way;
    it->second.queue.extend_try(p.at, until);
    timers_.set(id, p.timer, std::min(p.timer, until));
  }
  advance(it);
  return true;
}

void exclusive_locks::submit(iterator it, arrival first) {
  auto& q = it->second.queue;
  const auto sent = k_.outbox.submit(this, q.command_for(it->first, first), k_.ctx.now.steady + q.quorum_timeout());
  if (!sent) return refuse_from(it, first, sent.error());
  q.on_submitted(sent->id);
  in_flight_.emplace(sent->id, it);
}

// ---- waiters that leave --------------------------------------------------------------------------------------------

lock_queue::waiter exclusive_locks::remove_waiter(call_id id) {
  auto p = waiters_.extract(id).mapped();
  timers_.cancel(id, p.timer);
  inquiries_.erase(p.inquiry);
  auto& q = p.lock->second.queue;
  auto w = q.remove(p.at);
  if (const auto r = q.take_unneeded_request(p.at)) {
    in_flight_.erase(r->in_flight);
    common_.withdraw(p.lock->first, r->in_flight, r->seq);
  }
  return w;
}

void exclusive_locks::refuse(call_id id, const failure& why) {
  k_.ctx.reply(id, why);
  remove_waiter(id);
}

void exclusive_locks::refuse_from(iterator it, arrival first, const failure& why) {
  const auto& waiters = it->second.queue.waiters();
  for (auto w = waiters.lower_bound(first); w != waiters.end(); w = waiters.lower_bound(first))
    refuse(w->second.call, why);
}

failure exclusive_locks::held_error(const std::string& name) const {
  if (awaiting_renewal_.contains(name) && find(name)->granted() != nullptr && !find(name)->holder())
    return no_renewal_for_lock(name);
  std::string owner = "another owner";
  if (const auto* r = common_.record(name); r != nullptr && r->holder)
    owner = fmt::format("the owner with fencing token {}", machine::fence_of(r->holder->grant));
  return {errc::held,
          fmt::format("{} is held by {}: retry with a longer timeout, or see coterie lock show {}", name, owner, name)};
}

void exclusive_locks::check_timeout(call_id id, bool has_quorum) {
  auto& p = waiters_.at(id);
  const auto it = p.lock;
  const auto& q = it->second.queue;
  if (const auto next = q.waiters().at(p.at).limits.next_check(k_.ctx, has_quorum, q.is_in_flight(p.at)))
    return timers_.set(id, p.timer, *next);
  refuse(id, has_quorum ? held_error(it->first) : no_quorum_for_lock());
  advance(it);
}

// ---- the log -------------------------------------------------------------------------------------------------------

void exclusive_locks::on_answer(const outbox::answered& a) {
  const auto found = in_flight_.extract(a.id);
  if (!found) return;
  const auto it = found.mapped();
  auto& q = it->second.queue;
  if (a.what.ok() && a.what.value != 0) {
    accept_grant(it, machine::grant_of(a.what.value), q.take_request(a.id));
  } else if (a.what.ok()) {
    q.on_queued(a.id, a.seq);
  } else {
    // If the request was executed after all, on_granted() returns its grant.
    const auto first = q.first_served_by(a.id);
    q.take_request(a.id);
    // advance() submits again for the waiters that are not refused here, unless the grant serves them.
    const bool retries = a.what.code == errc::held || (a.failed_in_pause && q.has_blocking_waiters());
    const bool has_grant_for_all = q.granted() != nullptr && !q.granted()->is_contended();
    if (!retries && !has_grant_for_all) refuse_from(it, first, {a.what.code, a.what.text});
  }
  advance(it);
}

void exclusive_locks::on_granted(const machine::lock_granted& g) {
  if (!k_.session.epoch() || g.holder.session != k_.session.epoch()) return;
  const auto it = locks_.find(g.name);
  if (it != locks_.end() && it->second.queue.has_grant(g.holder.grant)) return;
  const auto r = it == locks_.end() ? std::nullopt : it->second.queue.take_request(g.holder.request);
  if (!r) return k_.outbox.submit_quietly(machine::lock_release{g.name, g.holder.grant});
  accept_grant(it, g.holder.grant, *r);
  advance(it);
}

void exclusive_locks::on_waited(const machine::lock_waited& w) {
  if (!k_.session.epoch() || (w.waiter == k_.session.epoch() && !w.shared)) return;
  if (const auto it = locks_.find(w.name); it != locks_.end()) check_contention(it);
}

bool exclusive_locks::is_foreign(const machine::lock_waiter& w) const {
  return w.session != k_.session.epoch() || w.shared;
}

bool exclusive_locks::has_foreign_waiters(const machine::lock_record& r) const {
  return std::ranges::any_of(r.waiters, [this](const auto& w) { return is_foreign(w); });
}

// Makes future waiters queue behind the foreign requests in the replicated queue.
void exclusive_locks::check_contention(iterator it) {
  auto& q = it->second.queue;
  const auto* r = common_.record(it->first);
  if (r == nullptr || r->waiters.empty()) return;
  if (is_foreign(r->waiters.back())) q.close_last_request(last_arrival_);
  if (!r->holder || !q.has_grant(r->holder->grant) || q.granted()->is_contended() || !has_foreign_waiters(*r)) return;
  q.on_contended(last_arrival_, k_.ctx.now.steady);
  if (q.holder())
    recall(it);
  else
    advance(it);
}

bool exclusive_locks::on_broken(const machine::lock_broken& b) {
  const auto it = locks_.find(b.name);
  if (it == locks_.end() || !it->second.queue.has_grant(b.holder.grant)) return false;
  drop_grant(it);
  advance(it);
  return true;
}

void exclusive_locks::on_installed() {
  for (const auto& [name, r] : locks_in(k_.replica->machine()).all())
    if (r.holder) on_granted({name, *r.holder});
  for (auto next = locks_.begin(); next != locks_.end();) {
    const auto it = next++;
    const auto& q = it->second.queue;
    const auto* r = common_.record(it->first);
    if (q.granted() == nullptr || (r != nullptr && r->holder && q.has_grant(r->holder->grant))) {
      check_contention(it);
    } else {
      drop_grant(it);
      advance(it);
    }
  }
}

// ---- grants --------------------------------------------------------------------------------------------------------

void exclusive_locks::accept_grant(iterator it, grant_id id, const lock_queue::request& request) {
  auto& q = it->second.queue;
  drop_grant(it);  // A snapshot may have skipped the entry that broke the previous grant.
  q.accept_grant(id, request.delay, k_.ctx.now);
  const auto* r = common_.record(it->first);
  const bool is_current = r != nullptr && r->holder && r->holder->grant == id;
  if (is_current ? has_foreign_waiters(*r) : request.last != lock_queue::open_ended)
    q.on_contended(std::min(request.last, last_arrival_), k_.ctx.now.steady);
  if (is_cache_full() && is_worth_caching(q)) on_cache_miss(it);
}

void exclusive_locks::return_grant(iterator it) {
  auto& q = it->second.queue;
  const auto& g = *q.granted();
  uncache(it);
  k_.outbox.submit_quietly(machine::lock_release{it->first, g.id});
  if (g.is_contended() && g.next_sequence <= 1 && !exceeds_cache())
    q.suspend_caching(k_.ctx.now.steady + k_.ctx.opt->keep_locks);
  if (k_.ctx.opt->bug != planted_bug::kept_grant) q.drop_grant();
}

// Forgets a grant that the node has lost, if there is one.
void exclusive_locks::drop_grant(iterator it) {
  auto& q = it->second.queue;
  uncache(it);
  end_caching(it);
  if (holds_.find(q.holder()) != nullptr) holds_.revoke(q.holder());
  q.drop_grant();
}

void exclusive_locks::retire(std::string_view name) {
  const auto it = locks_.find(name);
  it->second.queue.retire();
  recall(it);
}

// ---- the cache of grants -------------------------------------------------------------------------------------------

// No grant is cached while the cluster uses more than half of its maximum number of locks.
bool exclusive_locks::is_worth_caching(const lock_queue& q) const {
  return !q.granted()->is_contended() && q.uncached_until() <= k_.ctx.now.steady && k_.replica &&
         locks_in(k_.replica->machine()).all().size() <= k_.ctx.opt->limits.locks / 2;
}

bool exclusive_locks::may_cache(const lock_queue& q) const {
  return is_worth_caching(q) && (q.granted()->has_slot || !is_cache_full());
}

void exclusive_locks::cache(iterator it) {
  auto& e = it->second;
  advance_at(it, e.queue.granted()->unused_since + k_.ctx.opt->keep_locks);
  if (e.cache_rank != 0) return;
  if (exceeds_cache()) return_oldest();
  e.cache_rank = ++last_cache_rank_;
  cached_.emplace(e.cache_rank, it);
}

// Returns false if the node caches no grant.
bool exclusive_locks::return_oldest() {
  if (cached_.empty()) return false;
  const auto it = cached_.begin()->second;
  return_grant(it);
  erase_if_empty(it);
  return true;
}

// The node does not see the uses of a grant that a client caches, so such a grant makes room only for a frequent lock.
void exclusive_locks::on_cache_miss(iterator it) {
  if (client_cached_.empty()) return;
  if (misses_.size() >= k_.ctx.opt->max_kept_locks && !misses_.contains(it->first)) misses_.clear();
  if (++misses_[it->first] < misses_per_eviction) return;
  misses_.erase(it->first);
  const auto oldest = client_cached_.begin()->second;
  oldest->second.queue.set_slot(false);
  recall(oldest);
  it->second.queue.set_slot(true);
}

// Asks for the grant back, if a client caches it and has not been asked yet.
void exclusive_locks::recall(iterator it) {
  auto& q = it->second.queue;
  if (!q.recall()) return;
  client_cached_.erase(q.holder());
  k_.ctx.reply(q.holder(), wire::lock_wanted{}, false);
}

void exclusive_locks::end_caching(iterator it) {
  auto& q = it->second.queue;
  if (!q.holder()) return;
  client_cached_.erase(q.holder());
  timers_.cancel(q.holder(), it->second.idle_check);
  q.end_caching();
}

std::uint32_t exclusive_locks::ask_client(iterator it, bool is_idle_check) {
  k_.ctx.reply(it->second.queue.holder(), wire::lock_asked{}, false);
  return it->second.queue.count_question(is_idle_check);
}

void exclusive_locks::schedule_idle_check(iterator it) {
  timers_.set(it->second.queue.holder(), it->second.idle_check, k_.ctx.now.steady + k_.ctx.opt->keep_locks / 2);
}

std::uint32_t exclusive_locks::on_report(const wire::lock_use& use) {
  const auto it = locks_.find(use.name);
  const auto report = it->second.queue.on_report(use);
  if (report.is_idle) recall(it);
  return report.question;
}

// ---- the session, the node and time --------------------------------------------------------------------------------

void exclusive_locks::on_renewed() {
  holds_.on_renewed();
  for (const auto& name : std::exchange(awaiting_renewal_, {}))
    if (const auto it = locks_.find(name); it != locks_.end()) advance(it);
}

void exclusive_locks::on_lapsed() {
  holds_.on_lapsed();
  awaiting_renewal_.clear();
  for (auto it = locks_.begin(); it != locks_.end();) {
    drop_grant(it);
    it->second.queue.forget_queued_requests();
    advance(it++);
  }
}

void exclusive_locks::on_closed() {
  is_closing_ = true;
  holds_.on_closed();
}

// Returns true when nothing is left to do.
bool exclusive_locks::continue_closing(std::size_t& budget) {
  if (!common_.closed) is_closing_ = false;
  if (!is_closing_) return true;
  for (; budget > 0 && !waiters_.empty(); --budget) {
    const auto it = waiters_.begin()->second.lock;
    refuse(waiters_.begin()->first, common_.refusal());
    advance(it);
  }
  for (; budget > 0 && !client_cached_.empty(); --budget) recall(client_cached_.begin()->second);
  while (budget > 0 && return_oldest()) --budget;
  is_closing_ = !waiters_.empty() || !client_cached_.empty() || !cached_.empty();
  return !is_closing_;
}

void exclusive_locks::tick(bool has_quorum) {
  auto budget = lock_steps_per_turn;
  if (!holds_.notify(budget) || !continue_closing(budget)) return;
  for (; budget > 0; --budget) {
    const auto name = lock_timers_.pop(k_.ctx.now.steady);
    if (!name) break;
    const auto it = locks_.find(*name);
    it->second.timer = never;
    advance(it);
  }
  for (; budget > 0; --budget) {
    const auto id = timers_.pop(k_.ctx.now.steady);
    if (!id) break;
    if (holds_.on_timer(*id)) continue;
    if (waiters_.contains(*id)) {
      check_timeout(*id, has_quorum);
    } else if (const auto cached = client_cached_.find(*id); cached != client_cached_.end()) {
      ask_client(cached->second, true);
      schedule_idle_check(cached->second);
    }
  }
}

instant exclusive_locks::next_wake() const {
  if (is_closing_ || holds_.has_notifications()) return instant::min();
  return std::min(lock_timers_.next(), timers_.next());
}

std::string_view exclusive_locks::violation() const {
  std::size_t waiters = 0, holders = 0, in_flight = 0, cached = 0, client_cached = 0;
  for (const auto& [name, e] : locks_) {
    const auto& q = e.queue;
    if (const auto v = q.violation(); !v.empty()) return v;
    if (q.waiters().empty() && !q.holder() && e.timer == never && k_.ctx.opt->bug != planted_bug::kept_grant)
      return "an unused lock will never be forgotten";
    waiters += q.waiters().size();
    for (const auto& r : q.requests()) in_flight += in_flight_.contains(r.in_flight);
    cached += cached_.contains(e.cache_rank);
    if (!q.holder()) continue;
    ++holders;
    client_cached += q.granted()->client == lock_queue::caching::allowed;
    const auto* h = holds_.find(q.holder());
    if (h == nullptr || h->name != name || !q.has_grant(machine::grant_of(h->fence)))
      return "the holder of a grant has no hold under it";
    if (h->delay > q.granted()->delay) return "a hold has a longer lock delay than its grant";
    if (e.cache_rank != 0) return "a grant that is in use could be evicted from the cache";
    if (h->state != hold_state::held && q.granted()->client != lock_queue::caching::none)
      return "a disconnected client still counts as caching its grant";
  }
  if (holders != holds_.size()) return "an exclusive hold has no grant";
  if (waiters != waiters_.size() || in_flight != in_flight_.size() || cached != cached_.size() ||
      client_cached != client_cached_.size())
    return "an index of the exclusive locks does not match their queues";
  for (const auto& [id, p] : waiters_)
    if (!timers_.contains(id, p.timer)) return "a waiter for an exclusive lock has no timer";
  return holds_.violation();
}

}  // namespace coterie::engine
