#include "local/cache_contents.hpp"

#include <algorithm>
#include <utility>

namespace coterie::local {

namespace {
// Expired entries dropped along with each new one: memory follows, work stays bounded.
constexpr int swept_a_write = 16;
constexpr int swept_at_once = 256;  // where nothing is written
constexpr std::size_t destroyed_at_once = 20'000;
constexpr int tries_before_sleep = 100;
constexpr std::size_t most_apart = 32'768;  // entries, that need 64 bytes more for each lane
constexpr std::uint32_t apart_in_a_run = 256;
constexpr std::size_t max_orders = 1'024;       // more keys to forget: everything
constexpr std::size_t most_removed_marks = 64;  // during one load; of more it is not kept
constexpr std::uint64_t heaviest = 0xffff'ffff;
}  // namespace

cache_contents::cache_contents(options o, on_change f)
    : opt_(std::move(o)),
      changed_(std::move(f)),
      ages_(opt_.expire_after_access || opt_.expire_after_write || opt_.refresh_after_write || opt_.terms_of),
      lanes_(opt_.processor, opt_.barrier, opt_.processor_at),
      loans_(lanes_.count(), opt_.barrier),
      lane_counts_(std::make_shared<lane_counts>(lanes_.count())) {
  if (opt_.max_entries) eviction_.emplace(*opt_.max_entries);
  if (opt_.max_weight) eviction_.emplace(*opt_.max_weight, true);
}

cache_contents::guard::guard(cache_contents& c) : of_(c), lock_(c.mutex_, std::defer_lock) {
  // Whoever has it is done sooner than this thread would have fallen asleep.
  for (int i = 0; i < tries_before_sleep && !lock_.owns_lock(); ++i) std::ignore = lock_.try_lock();
  if (!lock_.owns_lock()) lock_.lock();
  c.lanes_.close();
  try {
    if (c.ordered_) c.follow_orders();
  } catch (...) {  // no memory
    c.lanes_.reopen();
    throw;
  }
}

bool cache_contents::expired(const entry& e, time now) const {
  return (opt_.expire_after_access && now - e.used.load(std::memory_order_relaxed) >= *opt_.expire_after_access) ||
         (opt_.expire_after_write && now - e.written >= *opt_.expire_after_write) ||
         (opt_.terms_of && e.own && now >= e.own->ends);
}

/// By any number of threads at once.
void cache_contents::use(entry& e, time now) const {
  if (eviction_) e.use();
  if (opt_.expire_after_access && e.used.load(std::memory_order_relaxed) < now)
    e.used.store(now, std::memory_order_relaxed);
}

bool cache_contents::may_look_later(read_lanes::reader& lane) {
  if (ordered_) return false;
  // Somebody changes something, and is done when this thread has the mutex. Others may read meanwhile: if each who came
  // here kept them out, they would come here too, and go on doing so.
  const std::scoped_lock lock(mutex_);
  lane.try_again();
  return lane && !ordered_;
}

/// Entries that are asked for one after the other get counts side by side, a run of them at a time. Beyond a number of
/// entries only those get one that are asked for again and again.
bool cache_contents::counts_apart(const entry& e, read_lanes::reader& lane) noexcept {
  const bool has_room = apart_.load(std::memory_order_relaxed) < most_apart;
  if (lane.run() == 0 && !lane.others_read()) return false;
  if (lane.run() == 0) lane.run() = apart_in_a_run;
  lane.run() = has_room ? lane.run() - 1 : 0;
  const bool again = lane.again(&e);
  if (e.is_counted_apart()) return true;
  if (!again && !has_room) return false;
  apart_.fetch_add(1, std::memory_order_relaxed);
  return true;
}

// The clock is read behind the search, where the processor waits for memory anyway.
template <class Clock>
cache_contents::entry* cache_contents::hit(read_lanes::reader& lane, std::uint64_t hash, std::string_view key,
                                           Clock clock, time until) {
  auto* e = has_.entries.find(hash, key);
  if (e == nullptr) return nullptr;
  const auto now = clock();
  if (now >= until || (ages_ && (expired(*e, now) || due(*e, now)))) return nullptr;
  use(*e, now);
  lane.count_hit();
  return e;
}

// What is found is made where the caller has it: to move a reference takes as long as to look for it.
template <class Clock>
cache_contents::value cache_contents::find_by(std::string_view key, Clock clock, time until) {
  const auto hash = key_hash(key);
  read_lanes::reader lane(lanes_);
  auto* e = may_look(lane) ? hit(lane, hash, key, clock, until) : nullptr;
  if (e == nullptr) return nullptr;
  return e->share(lane.number(), *lane_counts_,
                  [&] { return (lane.run() > 0 || lane.now_and_then()) && counts_apart(*e, lane); });
}

// Each call costs a twentieth of a hit, so only what is seldom needed stays one (noinline).
[[gnu::flatten]] cache_contents::value cache_contents::find(std::string_view key, time (*clock)(), time until) {
  return find_by(key, clock, until);
}

[[gnu::flatten]] cache_contents::borrowed cache_contents::borrow(std::string_view key, time now) noexcept {
  const auto hash = key_hash(key);
  read_lanes::reader lane(lanes_);
  auto* by = lane && !ordered_ ? loans_.unused(lane.number()) : nullptr;
  if (by == nullptr) return {};
  const auto clock = [now] { return now; };
  const auto* e = hit(lane, hash, key, clock, time::max());
  if (e == nullptr) return {};
  by->begin(e->what);
  return {e->what.get(), by};
}

cache_contents::value cache_contents::find(std::string_view key, time now) {
  return find_by(
      key, [now] { return now; }, time::max());
}

cache_contents::entry* cache_contents::current(std::string_view key, time now) {
  auto* e = has_.entries.find(key_hash(key), key);
  if (e == nullptr || !expired(*e, now)) return e;
  drop(*e, change::expired);
  return nullptr;
}

void cache_contents::drop(entry& e, change why, bool remote) {
  loans_.secure(&e.what);
  if (eviction_) eviction_->remove(e);
  if (opt_.expire_after_access) has_.by_use.remove(e);
  if (opt_.expire_after_write) has_.by_write.remove(e);
  has_.marks.remove(e);
  const auto gone = has_.entries.take(e);
  if (gone->is_counted_apart() && apart_ > 0) --apart_;
  dead_.push_back(std::move(gone->what));
  tell(why, gone->key, remote);
}

void cache_contents::drop_marked(const std::string& mark, bool remote) {
  std::erase_if(has_.loads, [&](const auto& l) {
    auto& removed = l.second->removed_marks;
    if (std::ranges::find(removed, mark) == removed.end()) removed.push_back(mark);
    if (removed.size() > most_removed_marks) refresh_again(l.first);
    return removed.size() > most_removed_marks;
  });
  while (auto* e = has_.marks.marked(mark)) drop(*e, change::removed, remote);
}

/// Some of those that are expired. Who was used since it was queued is queued again.
void cache_contents::sweep(time now, int most) {
  for (int i = 0; i < most && has_.marks.first_to_end() != nullptr && expired(*has_.marks.first_to_end(), now); ++i)
    drop(*has_.marks.first_to_end(), change::expired);
  for (int i = 0; i < most && !has_.by_write.empty() && expired(*has_.by_write.front(), now); ++i)
    drop(*has_.by_write.front(), change::expired);
  for (int i = 0; i < most && !has_.by_use.empty(); ++i) {
    auto& e = *has_.by_use.front();
    if (now - e.queued < *opt_.expire_after_access) break;
    if (expired(e, now)) {
      drop(e, change::expired);
    } else {
      e.queued = now;
      has_.by_use.push_again(e);
    }
  }
}

cache_contents::weighed cache_contents::weigh(const std::string& key, value v) const {
  const auto weight = opt_.max_weight ? std::max<std::uint64_t>(1, opt_.weigh(key, v.get())) : 1;
  auto own = opt_.terms_of ? opt_.terms_of(key, v.get()) : terms();
  return {std::move(v), weight, std::move(own)};
}

void cache_contents::track_for_eviction(entry& e, const weighed& v) {
  if (opt_.exempts_expiring && v.own.lasts) return eviction_->remove(e);
  const auto weight = static_cast<std::uint32_t>(v.weight);
  if (e.is_tracked) {
    eviction_->weigh(e, weight);
    e.use();
  } else {
    e.weight = weight;
    eviction_->add(e, hits());
  }
}

void cache_contents::set(const std::string& key, weighed v, time now, entry* e, bool remote) {
  const bool known = e != nullptr;
  const auto most = opt_.max_weight ? std::min<std::uint64_t>(*opt_.max_weight, heaviest) : heaviest;
  if (!keeps_ || v.weight > most) {
    dead_.push_back(std::move(v.what));
    if (known) drop(*e, keeps_ ? change::evicted : change::removed);
    return;
  }
  if (!known) {
    e = &has_.entries.add(key_hash(key), key);
    if (opt_.expire_after_access) has_.by_use.push(*e);
    if (opt_.expire_after_write) has_.by_write.push(*e);
  }
  if (eviction_) track_for_eviction(*e, v);
  if (e->is_counted_apart() && apart_ > 0) --apart_;
  if (known) loans_.secure(&e->what);
  dead_.push_back(e->replace(std::move(v.what), lanes_.here()));
  e->written = e->queued = now;
  e->used = now;
  e->refresh_after = 1;
  if (known) {
    if (opt_.expire_after_access) has_.by_use.push_again(*e);
    if (opt_.expire_after_write) has_.by_write.push_again(*e);
  }
  has_.marks.remove(*e);
  try {
    has_.marks.add(*e, v.own.lasts ? now + *v.own.lasts : time::max(), v.own.marks);
  } catch (...) {  // no memory: without its marks it would stay when they go
    drop(*e, change::evicted);
    throw;
  }
  tell(known ? change::updated : change::added, key, remote);
  sweep(now, swept_a_write);
  for (auto* i = eviction_ ? eviction_->next_to_go() : nullptr; i != nullptr; i = eviction_->next_to_go()) {
    ++counts_.evictions;
    drop(static_cast<entry&>(*i), change::evicted);
  }
}

cache_contents::value cache_contents::peek(std::string_view key, time now) {
  const auto hash = key_hash(key);
  const auto look = [&]() -> value {
    const auto* e = has_.entries.find(hash, key);
    return e != nullptr && !expired(*e, now) ? e->what : nullptr;
  };
  {
    read_lanes::reader lane(lanes_);
    if (may_look(lane)) return look();
  }
  const guard lock(*this);
  return look();
}

std::vector<std::string> cache_contents::keys(time now) {
  const guard lock(*this);
  std::vector<std::string> r;
  r.reserve(has_.entries.size());
  has_.entries.each([&](const entry& e) {
    if (!expired(e, now)) r.push_back(e.key);
  });
  return r;
}

void cache_contents::put(const std::string& key, value v, time now, const permit& may, bool remote) {
  auto fresh = weigh(key, std::move(v));
  const guard lock(*this);
  if (!granted(may)) return;
  has_.loads.erase(key);
  set(key, std::move(fresh), now, current(key, now), remote);
}

bool cache_contents::put_if_absent(const std::string& key, value v, time now, const permit& may) {
  auto fresh = weigh(key, std::move(v));
  const guard lock(*this);
  if (current(key, now) != nullptr || !granted(may)) return false;
  has_.loads.erase(key);
  set(key, std::move(fresh), now, nullptr);
  return true;
}

bool cache_contents::replace_if(const std::string& key, const value& expected, value v, time now, const permit& may) {
  auto fresh = weigh(key, std::move(v));
  const guard lock(*this);
  auto* e = current(key, now);
  if (e == nullptr || e->what != expected || !granted(may)) return false;
  has_.loads.erase(key);
  set(key, std::move(fresh), now, e);
  return true;
}

bool cache_contents::remove_if(const std::string& key, const value& expected, time now, const permit& may) {
  const guard lock(*this);
  auto* e = current(key, now);
  if (e == nullptr || e->what != expected || !granted(may)) return false;
  has_.loads.erase(key);
  drop(*e, change::removed);
  return true;
}

bool cache_contents::remove(const std::string& key, time now, const permit& may) {
  const guard lock(*this);
  if (!granted(may)) return false;
  has_.loads.erase(key);
  auto* e = current(key, now);
  if (e == nullptr) return false;
  drop(*e, change::removed);
  return true;
}

void cache_contents::remove_marked(const std::string& mark) {
  if (!opt_.terms_of) return clear();
  const guard lock(*this);
  drop_marked(mark, false);
}

void cache_contents::clear() {
  const guard lock(*this);
  auto gone = take_all(false);
  if (!cleared_) cleared_ = std::move(gone);  // else the guard has just cleared it
}

std::unique_ptr<cache_contents::all> cache_contents::take_all(bool remote) {
  auto r = std::make_unique<all>();
  loans_.secure(nullptr);
  std::swap(*r, has_);
  if (eviction_) eviction_->clear();
  apart_ = 0;
  tell(change::cleared, std::nullopt, remote);
  return r;
}

bool cache_contents::forget(std::optional<std::string> key, bool remote, permit may) {
  return add_order({std::move(key), remote, std::move(may)});
}

bool cache_contents::forget_marked(std::string mark, bool remote) {
  return opt_.terms_of ? add_order({std::move(mark), remote, {}, true}) : forget(std::nullopt, remote);
}

bool cache_contents::add_order(order o) {
  const std::scoped_lock lock(orders_mutex_);
  const bool all_go = !orders_.empty() && !orders_.front().key;
  if (!o.key || orders_.size() >= max_orders) {
    orders_.clear();
    orders_.push_back({std::nullopt, o.remote});
  } else if (!all_go) {
    orders_.push_back(std::move(o));
  }
  ordered_ = true;
  return !std::exchange(tidy_due_, true);
}

/// First the word, then the order: what somebody keeps in between goes by it.
bool cache_contents::keep(bool on, bool remote) {
  keeps_ = on;
  return forget(std::nullopt, remote);
}

/// Whoever meets a cache that is to be cleared leaves what was in it to tidy(), unless that has some already.
void cache_contents::follow_orders() {
  std::vector<order> orders;
  {
    const std::scoped_lock lock(orders_mutex_);
    orders.swap(orders_);
    ordered_ = false;
  }
  try {
    for (const auto& o : orders) {
      if (!o.key) {
        (left_ ? cleared_ : left_) = take_all(o.remote);
        continue;
      }
      if (o.is_mark) {
        drop_marked(*o.key, o.remote);
        continue;
      }
      if (!granted(o.may)) continue;
      has_.loads.erase(*o.key);
      if (auto* e = has_.entries.find(key_hash(*o.key), *o.key)) drop(*e, change::removed, o.remote);
    }
  } catch (...) {  // no memory: whoever comes next forgets everything
    const std::scoped_lock lock(orders_mutex_);
    orders.erase(orders.begin() + 1, orders.end());
    orders.front().key.reset();
    orders_.swap(orders);
    ordered_ = true;
    throw;
  }
}

void cache_contents::tidy() {
  {
    const std::scoped_lock lock(orders_mutex_);
    tidy_due_ = false;
  }
  std::unique_ptr<all> mine;
  {
    const guard lock(*this);
    mine = std::move(left_);
  }
  if (mine) destroy(*mine);
}

cache_contents::time cache_contents::drop_expired(time now) {
  const guard lock(*this);
  sweep(now, swept_at_once);
  // Never `now`, which says that more is to be dropped.
  const auto end_of_next = [now](auto life) { return std::max<time>(now + life, now + std::chrono::milliseconds(1)); };
  auto next = time::max();
  if (const auto& life = opt_.expire_after_write)
    next = has_.by_write.empty() ? end_of_next(*life) : has_.by_write.front()->written + *life;
  if (const auto& life = opt_.expire_after_access)
    next = std::min(next, has_.by_use.empty() ? end_of_next(*life) : has_.by_use.front()->queued + *life);
  if (opt_.terms_of) {  // the next one that is put may end at once
    const auto* first = has_.marks.first_to_end();
    next = std::min({next, now + std::chrono::seconds(1), first != nullptr ? first->own->ends : time::max()});
  }
  return next;
}

void cache_contents::destroy(all& a) const {
  a.loads.clear();
  a.entries.clear(destroyed_at_once, opt_.freed_many);
}

cache_contents::counts cache_contents::stats() const {
  const std::scoped_lock lock(mutex_);
  auto r = counts_;
  r.hits = hits();
  return r;
}

}  // namespace coterie::local
