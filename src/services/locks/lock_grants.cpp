#include "services/locks/lock_grants.hpp"

#include <utility>

#include "machine/machine.hpp"
#include "services/locks/locks.hpp"

namespace coterie::engine {

namespace {

constexpr duration turn = 2ms;  // callers here may overtake those of other nodes for so long
constexpr std::uint64_t owners_a_grant = 1ull << fence_sequence_bits;
// An eviction can cause one more miss. It takes this many misses, so that a set of locks that is larger than the cache
// does not keep evicting the grants that it needs next.
constexpr unsigned misses_per_eviction = 16;

}  // namespace

void lock_grants::take(lock_lines::iterator it, grant_id g, const lock_places::place& p) {
  auto& l = it->second;
  drop(it);  // A snapshot may have skipped the entry that broke the previous grant.
  l.held = lock_lines::kept_grant{g, 0, {}, ctx_.now.steady, 0, ctx_.now.wall, p.delay};
  const auto* r = places_.record(it->first);
  const bool known = r && r->holder && r->holder->grant == g;
  if (known ? places_.others_wait(*r) : p.last.has_value())
    l.wanted = {p.last.value_or(callers_.last_order()), ctx_.now.steady};
  if (is_full() && is_worth_keeping(l)) on_miss(it);
}

bool lock_grants::look_behind(lock_lines::iterator it, const machine::lock_record& r) {
  auto& l = it->second;
  if (!l.held || !r.holder || r.holder->grant != l.held->id || l.wanted || !places_.others_wait(r)) return false;
  l.wanted = {callers_.last_order(), ctx_.now.steady};
  return true;
}

void lock_grants::end_with_owner(lock_lines::iterator it) {
  auto& g = *it->second.held;
  g.last = true;
  if (g.user) callers_.want(g.user);
}

// ---- its users -----------------------------------------------------------------------------------------------------

bool lock_grants::must_give_back(const lock_lines::line& l) const {
  if (must_pass_on(l)) return true;
  return l.waiting.empty() && (ctx_.now.steady - l.held->since >= ctx_.opt->keep_locks || !may_keep(l));
}

bool lock_grants::must_pass_on(const lock_lines::line& l) const {
  if (l.held->next >= owners_a_grant || l.held->last) return true;
  // A longer delay needs a new grant.
  if (l.delay > l.held->delay && callers_.waiting().at(l.waiting.begin()->second).delay > l.held->delay) return true;
  if (!l.wanted) return false;
  if (l.waiting.empty()) return true;
  return l.waiting.begin()->first > l.wanted->before && ctx_.now.steady - l.wanted->since >= turn;
}

bool lock_grants::may_keep(const lock_lines::line& l) const {
  return is_worth_keeping(l) && (l.held->has_room || !is_full());
}

// No grant is cached while the cluster uses more than half of its maximum number of locks.
bool lock_grants::is_worth_keeping(const lock_lines::line& l) const {
  return !l.wanted && l.not_kept_until <= ctx_.now.steady && replica_ &&
         locks_in(replica_->machine()).all().size() <= ctx_.opt->limits.locks / 2;
}

bool lock_grants::is_full() const { return lines_.size() > ctx_.opt->max_kept_locks && idle_.empty(); }

std::uint64_t lock_grants::use(lock_lines::iterator it, call_id user, bool keep) {
  auto& g = *it->second.held;
  const bool had_room = idle_.erase(std::exchange(g.idle, 0)) > 0;
  if (keep && !had_room) make_room();
  g.user = user;
  return machine::fence_of(log_index(g.id.value), g.next++);
}

void lock_grants::on_done(lock_lines::iterator it, std::optional<std::uint64_t> fence) {
  auto& g = *it->second.held;
  g.next = fence ? *fence % owners_a_grant + 1 : owners_a_grant;
  g.user = {};
  g.since = ctx_.now.steady;
  g.used = ctx_.now.wall;
}

void lock_grants::keep(lock_lines::iterator it) {
  auto& g = *it->second.held;
  lines_.arm(it, g.since + ctx_.opt->keep_locks);
  if (g.idle) return;
  make_room();
  g.idle = ++last_idle_;
  idle_.emplace(g.idle, it->first);
}

void lock_grants::make_room() {
  if (lines_.size() > ctx_.opt->max_kept_locks) give_back_longest();
}

void lock_grants::on_miss(lock_lines::iterator it) {
  const auto* oldest = callers_.oldest_keeper();
  if (oldest == nullptr) return;
  if (misses_.size() >= ctx_.opt->max_kept_locks && !misses_.contains(it->first)) misses_.clear();
  if (++misses_[it->first] < misses_per_eviction) return;
  misses_.erase(it->first);
  lines_.find(oldest->second.name)->second.held->has_room = false;
  callers_.want(oldest->first);
  it->second.held->has_room = true;
}

// ---- its end -------------------------------------------------------------------------------------------------------

void lock_grants::give_back(lock_lines::iterator it) {
  auto& l = it->second;
  idle_.erase(std::exchange(l.held->idle, 0));
  give_back(it->first, l.held->id);
  if (l.wanted && l.held->next <= 1 && lines_.size() <= ctx_.opt->max_kept_locks)
    l.not_kept_until = ctx_.now.steady + ctx_.opt->keep_locks;
  if (ctx_.opt->bug != planted_bug::kept_grant) drop(it);
}

void lock_grants::give_back(const std::string& name, grant_id g) {
  outbox_.submit_quietly(machine::lock_release{name, g});
}

bool lock_grants::give_back_longest() {
  if (idle_.empty()) return false;
  const auto longest = lines_.find(idle_.begin()->second);
  give_back(longest);
  lines_.forget(longest);
  return true;
}

void lock_grants::drop(lock_lines::iterator it) {
  auto& l = it->second;
  if (l.held) {
    idle_.erase(l.held->idle);
    if (const auto h = callers_.holding().find(l.held->user); h != callers_.holding().end())
      callers_.end(h, failure{errc::lock_lost, it->first + " was taken away from its owner"});
  }
  l.held.reset();
  l.wanted.reset();
}

}  // namespace coterie::engine
