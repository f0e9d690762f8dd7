// Queues and hand-over. Knows sessions only by whether they take work.
#include "services/locks/locks.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace coterie::machine {

namespace {

bool has_room(const lock_record& l, bool shared, const limits& max) {
  if (l.holder) return shared && max.bug == planted_bug::open_door;
  if (!shared) return l.sharers.empty();
  const auto most = l.permits != 0 ? l.permits + (max.bug == planted_bug::spare_permit) : max.sharers_per_lock;
  return l.sharers.size() < most;
}

/// A lock for one owner is held by any fence of its grant: the holder's node knows who used the grant in turn.
bool holds_by(const lock_record& l, const lock_holder& h, std::uint64_t fence) {
  return l.holder ? h.grant == grant_of(fence) : fence_of(h) == fence;
}

template <class Record>
auto find_holder(Record& l, std::uint64_t fence) -> decltype(&*l.holder) {
  if (l.holder) return holds_by(l, *l.holder, fence) ? &*l.holder : nullptr;
  const auto h = std::ranges::lower_bound(l.sharers, fence, {}, [](const lock_holder& x) { return fence_of(x); });
  return h != l.sharers.end() && fence_of(*h) == fence ? &*h : nullptr;
}

answer other_kind(const lock_record& l) {
  if (l.permits == 0)
    return refuse(errc::bad_argument,
                  fmt::format("'{}' is in use as a lock, not as a semaphore: choose another name", l.name));
  return refuse(errc::bad_argument,
                fmt::format("'{}' is in use as a semaphore with {} permits: specify the same number of permits", l.name,
                            l.permits));
}

}  // namespace

void lock_table::grant(turn& t, lock_record& l, const lock_waiter& to, grant_id before) {
  const bool reused = t.max.bug == planted_bug::reused_token && before;
  lock_holder h{to.session, to.request, reused ? before : t.grant(), to.label, t.stamp, 0, to.delay};
  if (to.shared) {
    if (!l.sharers.empty() && l.sharers.back().grant == h.grant) h.place = l.sharers.back().place + 1;
    l.sharers.push_back(h);
  } else {
    l.holder = h;
  }
  t.happened.emplace_back(lock_granted{l.name, std::move(h), to.shared});
}

answer lock_table::acquire(turn& t, const lock_acquire& c, const registry& who) {
  if (!who.takes_work(t.session))
    return refuse(errc::passive, "the node is stopping and cannot acquire locks: use another node");
  auto it = locks_.find(c.name);
  if (t.level >= level_with::gradual_freeing && it != locks_.end()) {
    // Sessions that have ended, and whose turn in end_session has not come yet.
    const auto has_ended = [&](const lock_holder& h) { return !h.until && who.session(h.session) == nullptr; };
    const auto& l = it->second;
    if (l.holder ? has_ended(*l.holder) : std::ranges::any_of(l.sharers, has_ended)) {
      free(t, it, who, true, has_ended);
      it = locks_.find(c.name);
    }
  }
  const lock_waiter mine{t.session, t.seq, c.label, c.shared, c.delay};
  const bool fresh = it == locks_.end();
  if (fresh) {
    if (locks_.size() >= t.max.locks)
      return refuse(errc::limit,
                    fmt::format("{} locks are held in the cluster, which is the limit: release some", locks_.size()));
    it = locks_.emplace(c.name, lock_record{}).first;
    it->second.name = c.name;
    it->second.permits = c.permits;
  }
  auto& l = it->second;
  if (l.permits != c.permits) return other_kind(l);
  // Who shares it waits behind those who came before, so that nobody who wants it alone waits for ever.
  const bool free_now = l.waiters.empty() && has_room(l, c.shared, t.max);
  if (!free_now && c.try_only)
    return refuse(
        errc::held,
        fmt::format("the lock '{}' is held by another owner: try again later, or wait for it to be released", c.name));
  if (!free_now && l.waiters.size() >= t.max.waiters_per_lock)
    return refuse(errc::limit, fmt::format("{} requests are waiting for the lock '{}', which is the limit: retry later",
                                           l.waiters.size(), c.name));
  owners_.emplace(t.session, std::string_view(it->first), t.seq);
  changed_.mark(c.name);
  if (free_now) {
    grant(t, l, mine);
    return done(fence_of(c.shared ? l.sharers.back() : *l.holder));
  }
  l.waiters.push_back(mine);
  t.happened.emplace_back(lock_waited{l.name, l.holder ? *l.holder : l.sharers.front(), t.session, c.shared});
  return done();
}

answer lock_table::release(turn& t, const lock_release& c, const registry& who) {
  const auto it = locks_.find(c.name);
  const auto is_it = [&](const lock_holder& h) { return h.session == t.session && h.grant == c.grant; };
  if (it == locks_.end() || !it->second.holder || !is_it(*it->second.holder))
    return refuse(errc::not_owner,
                  fmt::format("the lock '{}' is not held by the caller any more: it was lost or released", c.name));
  free(t, it, who, false, is_it);
  return done();
}

std::optional<answer> lock_table::cancel(turn& t, const lock_cancel& c, const registry& who) {
  const auto it = locks_.find(c.name);
  if (it == locks_.end()) return std::nullopt;
  auto& l = it->second;
  const auto owner = owners_.find({t.session, it->first, c.request});
  if (owner == owners_.end()) return std::nullopt;
  const auto is_it = [&](const auto& x) { return x.session == t.session && x.request == c.request; };
  if (const auto w = std::ranges::find_if(l.waiters, is_it); w != l.waiters.end()) {
    owners_.erase(owner);
    l.waiters.erase(w);
    changed_.mark(c.name);
    pass_on(t, it, who);
    return done();
  }
  const auto fence = fence_of(l.holder ? *l.holder : *std::ranges::find_if(l.sharers, is_it));
  free(t, it, who, false, is_it);
  return done(fence);
}

answer lock_table::end(turn& t, const lock_end& c, const registry& who) {
  const auto it = locks_.find(c.name);
  const auto* h = it != locks_.end() ? find_holder(it->second, c.fence) : nullptr;
  // A person means one owner, and a later one of that grant has guarded something. A delay is the whole grant's.
  if (h != nullptr && c.by_hand && t.level >= level_with::exact_breaks && c.fence < h->guarded) h = nullptr;
  if (h == nullptr)
    return refuse(errc::not_found, fmt::format("the lock '{}' is not held by fence {}: it was released, or another "
                                               "owner has it; see coterie lock show",
                                               c.name, c.fence));
  if (!c.by_hand && (!h->until || *h->until > t.lived))
    return refuse(
        errc::held,
        "the leader tried to free a lock before its lock delay was over, so the lock stays held: no action is needed");
  if (c.by_hand && !h->until) t.happened.emplace_back(lock_broken{it->second.name, *h});
  const auto fence = fence_of(*h);
  free(t, it, who, false, [&](const lock_holder& x) { return fence_of(x) == fence; });
  return done();
}

std::optional<answer> lock_table::why_not(const lock_guard& g, const registry& who) const {
  const auto it = locks_.find(g.lock);
  const auto* h = it != locks_.end() ? find_holder(it->second, g.fence) : nullptr;
  // A client does not pass its grant on, so the grant has a single fencing token.
  if (h != nullptr && g.fence != fence_of(*h) && who.client_sessions().contains(h->session)) h = nullptr;
  if (h != nullptr && g.fence >= h->guarded) return std::nullopt;
  return refuse(errc::lock_lost,
                fmt::format("the lock '{}' is not held by fence {} any more: nothing was done", g.lock, g.fence));
}

void lock_table::note(const lock_guard& g) {
  auto* h = find_holder(locks_.find(g.lock)->second, g.fence);
  if (std::exchange(h->guarded, g.fence) != g.fence) changed_.mark(g.lock);
}

/// Ends those holds for which `over` is true. With `delays` their places stay taken for as long as their delay.
template <class Over>
void lock_table::free(turn& t, map::iterator it, const registry& who, bool delays, const Over& over) {
  auto& l = it->second;
  const std::string_view name = it->first;
  changed_.mark(name);
  const auto leaves = [&](lock_holder& h) {
    if (!over(h)) return false;
    owners_.erase({h.session, name, h.request});
    if (h.until) delayed_.erase({*h.until, name, fence_of(h)});
    if (!h.until && who.session(h.session) == nullptr) t.happened.emplace_back(lock_orphaned{l.name, h});
    if (delays && h.delay > milliseconds(0)) {
      h.until = t.lived + h.delay;
      delayed_.emplace(*h.until, name, fence_of(h));
      return false;
    }
    t.happened.emplace_back(lock_freed{l.name, fence_of(h)});
    return true;
  };
  grant_id before;
  if (l.holder) {
    before = l.holder->grant;
    if (leaves(*l.holder)) l.holder.reset();
  } else {
    std::vector<lock_holder> others;
    others.reserve(l.sharers.size());
    for (auto& h : l.sharers)
      if (!leaves(h)) others.push_back(std::move(h));
    l.sharers = std::move(others);
  }
  pass_on(t, it, who, before);
}

// The next living waiter gets what is free in the same entry, and those behind who can share it with him; without an
// owner the record vanishes.
void lock_table::pass_on(turn& t, map::iterator it, const registry& who, grant_id before) {
  auto& l = it->second;
  bool granted = false;
  auto next = l.waiters.begin();
  for (; next != l.waiters.end() && !l.holder; ++next) {
    // Waiters of ended and passive sessions were dropped at that time already; this is the second net (etcd#11456).
    if (!who.takes_work(next->session)) {
      owners_.erase({next->session, std::string_view(it->first), next->request});
      continue;
    }
    if (!has_room(l, next->shared, t.max)) break;
    grant(t, l, *next, before);
    granted = true;
  }
  if (next != l.waiters.begin()) changed_.mark(l.name);
  l.waiters.erase(l.waiters.begin(), next);
  if (!l.holder && l.sharers.empty()) {
    locks_.erase(it);
  } else if (granted && !l.waiters.empty()) {
    const auto& w = l.waiters.front();
    t.happened.emplace_back(lock_waited{l.name, l.holder ? *l.holder : l.sharers.front(), w.session, w.shared});
  }
}

std::vector<std::string> lock_table::names_of(session_epoch epoch, std::size_t most) const {
  std::vector<std::string> names;
  for (auto it = owners_.lower_bound({epoch, {}, {}}); it != owners_.end() && std::get<0>(*it) == epoch; ++it) {
    if (!names.empty() && names.back() == std::get<1>(*it)) continue;
    if (names.size() == most) break;
    names.emplace_back(std::get<1>(*it));
  }
  return names;
}

void lock_table::drop_waiters(lock_record& l, session_epoch epoch) {
  for (const auto& w : l.waiters)
    if (w.session == epoch) owners_.erase({epoch, l.name, w.request});
  if (std::erase_if(l.waiters, [&](const lock_waiter& w) { return w.session == epoch; }) > 0) changed_.mark(l.name);
}

void lock_table::drop_waiters(turn& t, session_epoch epoch, const registry& who) {
  for (const auto& name : names_of(epoch, locks_.size())) {
    const auto it = locks_.find(name);
    drop_waiters(it->second, epoch);
    pass_on(t, it, who);
  }
}

void lock_table::end_session(turn& t, session_epoch epoch, const registry& who, std::size_t most, bool expired) {
  // A node also closes a session whose lease it has lost, so closing does not mean that the holders have finished.
  const bool delays = expired || (t.level >= level_with::strict_lock_delays && t.max.bug != planted_bug::skipped_delay);
  for (const auto& name : names_of(epoch, most)) {
    const auto it = locks_.find(name);
    drop_waiters(it->second, epoch);
    free(t, it, who, delays, [&](const lock_holder& h) { return h.session == epoch && !h.until; });
  }
}

bool lock_table::owns(session_epoch epoch) const {
  const auto first = owners_.lower_bound({epoch, {}, {}});
  return first != owners_.end() && std::get<0>(*first) == epoch;
}

std::vector<session_epoch> lock_table::owners() const {
  std::vector<session_epoch> r;
  for (auto it = owners_.begin(); it != owners_.end(); it = owners_.lower_bound({r.back().next(), {}, {}}))
    r.push_back(std::get<0>(*it));
  return r;
}

std::vector<lock_request> lock_table::requests_of(session_epoch epoch) const {
  std::vector<lock_request> out;
  for (auto it = owners_.lower_bound({epoch, {}, {}}); it != owners_.end() && std::get<0>(*it) == epoch; ++it) {
    const auto& [session, name, seq] = *it;
    out.push_back({name, seq, fence_held(name, session, seq)});
  }
  return out;
}

std::size_t lock_table::count_of(session_epoch epoch) const {
  return static_cast<std::size_t>(
      std::distance(owners_.lower_bound({epoch, {}, {}}), owners_.lower_bound({epoch.next(), {}, {}})));
}

std::uint64_t lock_table::fence_held(std::string_view name, session_epoch epoch, request_seq seq) const {
  const auto it = locks_.find(name);
  if (it == locks_.end()) return 0;
  const auto& l = it->second;
  const auto is_it = [&](const lock_holder& h) { return h.session == epoch && h.request == seq && !h.until; };
  if (l.holder) return is_it(*l.holder) ? fence_of(*l.holder) : 0;
  const auto sharer = std::ranges::find_if(l.sharers, is_it);
  return sharer != l.sharers.end() ? fence_of(*sharer) : 0;
}

std::vector<lock_end> lock_table::ends_due(wall_time lived, std::size_t max) const {
  std::vector<lock_end> out;
  for (const auto& [until, name, fence] : delayed_) {
    if (until > lived || out.size() >= max) break;
    out.push_back({std::string(name), fence});
  }
  return out;
}

std::optional<wall_time> lock_table::next_end(wall_time lived) const {
  const auto it = delayed_.lower_bound({lived + milliseconds(1), {}, 0});
  return it == delayed_.end() ? std::nullopt : std::optional(std::get<0>(*it));
}

void lock_table::restore(const lock_record& r) {
  if (!r.holder && r.sharers.empty()) return;  // not written by this machine
  const auto it = locks_.insert_or_assign(r.name, r).first;
  const std::string_view name = it->first;
  const auto add = [&](const lock_holder& h) {
    if (h.until)
      delayed_.emplace(*h.until, name, fence_of(h));
    else
      owners_.emplace(h.session, name, h.request);
  };
  if (r.holder) add(*r.holder);
  for (const auto& h : r.sharers) add(h);
  for (const auto& w : r.waiters) owners_.emplace(w.session, name, w.request);
}

void lock_table::collect(std::vector<write>& out) {
  changed_.drain([&](const std::string& name) {
    const auto it = locks_.find(name);
    if (it != locks_.end()) return void(out.emplace_back(put{it->second}));
    lock_record gone;
    gone.name = name;
    out.emplace_back(erase{key_of(gone)});
  });
}

void lock_table::add_to(digest_builder& d) const {
  for (const auto& [name, l] : locks_) d.add(l);
}

}  // namespace coterie::machine
