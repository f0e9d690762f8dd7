#include "services/locks/lock_places.hpp"

#include <algorithm>
#include <limits>

#include "machine/machine.hpp"
#include "services/locks/locks.hpp"

namespace coterie::engine {

namespace {

// One name has at most so many places. Where nodes take turns so often, later callers share the last place.
constexpr std::size_t max_places = 64;
constexpr duration short_wait = 10ms;  // callers that come so close behind one another may change places
constexpr std::uint64_t whoever_comes = std::numeric_limits<std::uint64_t>::max();

}  // namespace

// ---- what the log says ---------------------------------------------------------------------------------------------

const machine::lock_record* lock_places::record(const std::string& name) const {
  if (!replica_) return nullptr;
  const auto it = locks_in(replica_->machine()).all().find(name);
  return it == locks_in(replica_->machine()).all().end() ? nullptr : &it->second;
}

node_id lock_places::holder_of(const machine::lock_record& l) const {
  return caching_node(replica_->machine(), l.name);
}

bool lock_places::is_held_by_client(const machine::lock_record& l) const {
  const auto* s = replica_->machine().session(l.holder->session);
  return s != nullptr && s->is_client;
}

// Who would share it has a place of his own, on whatever node he is.
bool lock_places::is_other(const machine::lock_waiter& w) const { return w.session != session_.epoch() || w.shared; }

bool lock_places::others_wait(const machine::lock_record& r) const {
  return std::ranges::any_of(r.waiters, [&](const auto& w) { return is_other(w); });
}

void lock_places::look_behind(lock_lines::iterator it, const machine::lock_record& r) {
  auto& places = it->second.queue;
  if (!places.empty() && places.back().seq && !places.back().last && is_other(r.waiters.back()))
    places.back().last = callers_.last_order();
}

// ---- asking for one ------------------------------------------------------------------------------------------------

/// Where holds are short he is served with those before him, and a place of his own would be two more entries of the
/// log, which the hand-overs would have to wait for.
std::optional<std::uint64_t> lock_places::first_without(lock_lines::iterator it) {
  auto& l = it->second;
  if (l.waiting.size() == l.trying || (l.held && !l.wanted)) return {};
  std::optional<std::uint64_t> last = l.held ? l.wanted->before : 0;
  if (!l.queue.empty()) last = l.queue.back().last;
  if (!last) return {};
  const auto& waiting = callers_.waiting();
  auto w = l.waiting.upper_bound(*last);
  while (w != l.waiting.end() && waiting.at(w->second).try_only) ++w;
  if (w == l.waiting.end()) return {};
  const auto late = waiting.at(w->second).since + short_wait;
  if ((l.held || !l.queue.empty()) && ctx_.now.steady < late)
    lines_.arm(it, late);
  else if (l.queue.size() >= max_places)
    l.queue.back().last.reset();
  else
    return w->first;
  return {};
}

result<void> lock_places::request(lock_lines::iterator it, std::uint64_t first) {
  auto& l = it->second;
  const auto& w = callers_.waiting().at(l.waiting.at(first));
  const bool try_only = l.waiting.size() == l.trying;
  auto t = outbox_.submit(&owner_, machine::lock_acquire{it->first, try_only, w.label, false, 0, l.delay},
                          ctx_.now.steady + l.patience);
  if (!t) return tl::unexpected(std::move(t.error()));
  l.queue.push_back({t->id, {}, {}, l.delay});
  requests_[t->id] = it->first;
  return {};
}

bool lock_places::is_asking(const lock_lines::line& l, std::uint64_t order) const {
  if (l.queue.empty() || !l.queue.back().request) return false;
  return l.queue.size() == 1 || order > l.queue[l.queue.size() - 2].last.value_or(whoever_comes);
}

std::optional<std::pair<lock_lines::iterator, lock_places::queue::iterator>> lock_places::take_asked(ticket t) {
  const auto r = requests_.extract(t);
  if (!r) return {};
  const auto it = lines_.find(r.mapped());
  return std::pair(it, std::ranges::find(it->second.queue, t, &place::request));
}

// ---- the end of one ------------------------------------------------------------------------------------------------

lock_places::place lock_places::take(lock_lines::iterator it, queue::iterator p) {
  const auto gone = *p;
  it->second.queue.erase(p);
  return gone;
}

std::optional<lock_places::place> lock_places::take(lock_lines::iterator it, request_seq seq) {
  const auto p = std::ranges::find(it->second.queue, seq, &place::seq);
  return p == it->second.queue.end() ? std::nullopt : std::optional(take(it, p));
}

std::uint64_t lock_places::before(const lock_lines::line& l, queue::const_iterator p) const {
  const auto held = l.wanted ? l.wanted->before : 0;
  return p == l.queue.begin() ? held : std::prev(p)->last.value_or(held);
}

void lock_places::leave(lock_lines::iterator it, std::uint64_t order) {
  auto& l = it->second;
  const auto p = std::ranges::find_if(l.queue, [&](const place& x) { return order <= x.last.value_or(whoever_comes); });
  if (p == l.queue.end()) return;
  const auto next = l.waiting.upper_bound(before(l, p));
  if (next != l.waiting.end() && next->first <= p->last.value_or(whoever_comes)) return;
  auto seq = p->seq;
  if (p->request) {
    seq = outbox_.seq_of(p->request);
    outbox_.abandon(p->request);
    requests_.erase(p->request);
  }
  if (seq) outbox_.submit_quietly(machine::lock_cancel{it->first, seq});  // else never numbered, hence never sent
  l.queue.erase(p);
}

}  // namespace coterie::engine
