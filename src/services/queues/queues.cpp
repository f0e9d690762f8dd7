#include "services/queues/queues.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace coterie::machine {

answer stale_delivery(std::uint64_t id, std::uint64_t fence) {
  return refuse(errc::lock_lost,
                fmt::format("the fencing token {} of queue entry {} is not current, so nothing was changed: the entry "
                            "has finished, timed out, was cancelled or was requeued",
                            fence, id));
}

const queue* queue_table::find(std::string_view name) const {
  const auto it = queues_.find(name);
  return it == queues_.end() ? nullptr : &it->second;
}

std::optional<answer> queue_table::no_room_for(const turn& t, const std::string& name,
                                               std::size_t other_new_queues) const {
  if (queues_.size() + other_new_queues < t.max.queues || queues_.contains(name)) return std::nullopt;
  return refuse_limit(t, limit_kind::stored_data,
                      fmt::format("the cluster has {} queues, which is the limit: use one of them, or remove one",
                                  queues_.size() + other_new_queues));
}

queue& queue_table::find_or_make(const turn& t, const std::string& name) {
  return queues_.try_emplace(name, t, name).first->second;
}

/// After each change of a queue.
void queue_table::settle(turn& t, queue& q, const registry& who) {
  serve(t, q, who);
  pass_notices(t, who);
}

void queue_table::serve(turn& t, queue& q, const registry& who) {
  q.serve(t, who);
  changed_.insert(q.record().name);
  note_wants(q, t.max);
}

void queue_table::note_wants(const queue& q, const limits& max) {
  const auto& r = q.record();
  constexpr auto none = wall_time::max();
  const auto next = std::min({r.later.count > 0 ? time_of_order(r.later.from) : none, q.next_tick(max).value_or(none),
                              q.next_eviction(max).value_or(none)});
  const bool wants = q.lanes().wants_load(max), is_timed = next != none;
  if (wants)
    wanting_.insert(r.name);
  else
    news_ += wanting_.erase(r.name);
  if (is_timed)
    timed_[r.name] = next;
  else
    news_ += timed_.erase(r.name);
  if (r.scheduled.count > 0)
    scheduled_[r.name] = time_of_order(r.scheduled.from);
  else
    news_ += scheduled_.erase(r.name);
  if (wants || is_timed || r.scheduled.count > 0) ++news_;
  if (q.notices().size() != 0)
    notifying_.insert(r.name);
  else
    notifying_.erase(r.name);
}

bool queue_table::waits_for_time(wall_time lived, const limits& max) const {
  return std::ranges::any_of(queues_, [&](const auto& q) {
    const auto& r = q.second.record();
    return r.later.count > 0 || (r.entries > 0 && r.last_expiry > lived) || q.second.next_tick(max);
  });
}

// A dynamic threshold (Choudhury and Hahne 1998): a queue may hold four times as many keys as the table has free. The
// table has room for 5/4 of `queue_keys`, so a queue by itself reaches exactly `queue_keys`.
std::size_t queue_table::key_room(const std::string& name, const limits& max, feature_level level) const {
  constexpr std::size_t factor = 4;
  const auto own = keys_.size(name), others = keys_.size() - own;
  const auto used = own + (level >= level_with::queue_quotas ? others - others / (factor + 1) : others);
  return max.queue_keys - std::min(max.queue_keys, used);
}

answer queue_table::refuse_keys(const turn& t, const std::string& name) const {
  if (t.level < level_with::queue_quotas)
    return refuse(errc::limit, fmt::format("the cluster holds {} idempotency keys, at most {} are allowed: wait, or "
                                           "shorten the queues' deduplication windows",
                                           keys_.size(), t.max.queue_keys));
  return refuse_limit(
      t, limit_kind::temporary,
      fmt::format(
          "too many idempotency keys: the queue '{}' holds {} of the cluster's {} idempotency keys and has room for {} "
          "more; wait for keys to expire, or shorten the deduplication window of the queues that hold the most",
          name, keys_.size(name), keys_.size(), key_room(name, t.max, t.level)));
}

std::optional<log_index> queue_table::forgotten_key(const turn& t, const queue_add& c) const {
  const auto* q = find(c.queue);
  const auto removed = q != nullptr ? q->record().forgotten_key : t.removed.forgotten_key;
  std::optional<log_index> newest;
  for (const auto& item : c.items)
    if (keys_.find(c.queue, item.key, t.lived) == 0)
      newest = std::max(newest.value_or(removed), keys_.stored_at(c.queue, item.key));
  return newest;
}

void queue_table::note_forgotten_key(const std::string& name, log_index stored) {
  const auto it = queues_.find(name);
  if (it == queues_.end() || stored <= it->second.record().forgotten_key) return;
  it->second.set_forgotten_key(stored);
  changed_.insert(name);
}

void queue_table::release_key(const std::string& name, const std::string& key) {
  note_forgotten_key(name, keys_.stored_at(name, key));
  keys_.release(name, key);
}

// ---- commands ------------------------------------------------------------------------------------------------------

answer queue_table::apply(turn& t, const queue_set& c, const registry& who) {
  if (auto no = no_room_for(t, c.queue)) return *no;
  auto& q = find_or_make(t, c.queue);
  q.set(t, c.options);
  keys_.set_shift(q.record());
  settle(t, q, who);
  return done();
}

answer queue_table::apply(turn& t, const queue_drop& c, const registry&) {
  const auto it = queues_.find(c.queue);
  if (it == queues_.end()) return done(0);
  if (!it->second.record().workers.empty() || it->second.deliveries().active() != 0)
    return refuse(errc::held,
                  fmt::format("the queue '{}' cannot be removed while it has workers: stop them first", c.queue));
  if (auto no = refuse_drop_of_target(c.queue)) return *no;
  t.removed.forgotten_key =
      std::max(t.removed.forgotten_key, keys_.size(c.queue) != 0 ? t.key_index() : it->second.record().forgotten_key);
  // Else the same key would add nothing to the next queue of this name.
  if (t.level >= level_with::atomic_queue_drops)
    keys_.drop_all(t, c.queue);
  else if (!keys_.drop_some(c.queue))
    return {errc::unavailable, 1, 0, "some idempotency keys of the queue remain: retry the call"};
  it->second.erase_rows(t);
  changed_.erase(c.queue);
  notifying_.erase(c.queue);
  news_ += wanting_.erase(c.queue) + timed_.erase(c.queue) + scheduled_.erase(c.queue);
  queues_.erase(it);
  return done(1);
}

/// Items whose keys are known take none.
std::optional<answer> queue_table::no_room_for(const turn& t, const queue_add& c) const {
  std::uint64_t entries = 0, size = 0;
  std::set<std::string_view> keys;
  for (const auto& item : c.items) {
    if (!item.key.empty() && (keys_.find(c.queue, item.key, t.lived) != 0 || !keys.insert(item.key).second)) continue;
    if (item.expires > milliseconds(0) && t.stamp + item.expires <= item.not_before)
      return refuse(errc::bad_argument,
                    "the queue entry would expire before its not_before time: set a longer TTL (it is measured from "
                    "when the entry is added)");
    ++entries;
    size += bytes_of(item);
  }
  if (entries == 0) return std::nullopt;
  if (!keys.empty() && keys.size() > key_room(c.queue, t.max, t.level)) return refuse_keys(t, c.queue);
  static const queue_record empty;
  const auto* q = find(c.queue);
  const auto& r = q != nullptr ? q->record() : empty;
  if (!has_room(r, entries, size))
    return refuse_limit(
        t, limit_kind::temporary,
        fmt::format("the queue '{}' is full: it would have {} entries totalling {} bytes, but its limits are {} "
                    "entries and {} bytes; add workers, remove dead letters, or raise the limits",
                    c.queue, r.entries + entries, r.bytes + size, r.options.most_entries, r.options.most_bytes));
  return std::nullopt;
}

std::optional<answer> queue_table::no_room_for(const turn& t, std::span<const queue_add> adds) const {
  std::size_t new_queues = 0;
  for (const auto& c : adds) {
    if (auto no = no_room_for(t, c.queue, new_queues)) return no;
    if (auto no = no_room_for(t, c)) return no;
    if (!queues_.contains(c.queue)) ++new_queues;
  }
  return std::nullopt;
}

answer queue_table::add(turn& t, queue_add&& c, const registry& who, std::uint64_t& last_id) {
  if (auto no = no_room_for(t, std::span<const queue_add>(&c, 1))) return *no;
  auto added = insert(t, std::move(c), who, last_id);
  pass_notices(t, who);
  return added;
}

answer queue_table::insert(turn& t, queue_add&& c, const registry& who, std::uint64_t& last_id) {
  auto& q = find_or_make(t, c.queue);
  const bool has_keys = std::ranges::any_of(c.items, [](const auto& item) { return !item.key.empty(); });
  auto out = done(last_id + 1);
  for (auto& item : c.items) {
    const auto known = item.key.empty() ? 0 : keys_.find(c.queue, item.key, t.lived);
    if (has_keys) out.ids.push_back(known != 0 ? known : last_id + 1);
    if (known != 0) continue;
    ++last_id;
    if (!item.key.empty()) keys_.remember(t, q.record(), item.key, last_id);
    q.add(t, last_id, std::move(item));
  }
  out.value2 = last_id;
  if (last_id + 1 - out.value == c.items.size()) out.ids = {};
  serve(t, q, who);
  return out;
}

answer queue_table::set_worker(turn& t, const queue_work& c, std::string worker_name, const registry& who) {
  if (!t.session)
    return refuse(
        errc::bad_argument,
        "internal error: a command that needs a session was submitted without one; report this as a bug in coterie");
  if (c.places == 0 && !queues_.contains(c.queue)) return done();
  if (auto no = no_room_for(t, c.queue)) return *no;
  auto& q = find_or_make(t, c.queue);
  q.give_places(t.session, c.places, std::move(worker_name));
  settle(t, q, who);
  return done();
}

answer queue_table::apply(turn& t, queue_end&& c, const registry& who) {
  const auto it = queues_.find(c.queue);
  std::uint64_t ended = 0;
  if (it != queues_.end())
    for (auto& e : c.ends)
      if (it->second.end(t, std::move(e))) ++ended;
  if (ended == 0)
    return refuse(
        errc::lock_lost,
        "this node no longer holds the queue entries that the request refers to, so they may be delivered again");
  settle(t, it->second, who);
  return done(ended);
}

answer queue_table::apply(turn& t, queue_load&& c, const registry& who) {
  const auto it = queues_.find(c.queue);
  if (it == queues_.end() || !it->second.load(t, std::move(c))) return done(0);
  settle(t, it->second, who);
  return done(1);
}

answer queue_table::apply(turn& t, const queue_order& c, const registry& who) {
  const auto it = queues_.find(c.queue);
  if (it == queues_.end()) return done(static_cast<std::uint64_t>(order_outcome::nothing));
  auto out = it->second.order(t, c);
  if (out.ok()) settle(t, it->second, who);
  return out;
}

answer queue_table::apply(const turn& t, const queue_forget_keys&, const registry&) {
  for (const auto& [name, stored] : keys_.forget(t.lived)) note_forgotten_key(name, stored);
  return done();
}

void queue_table::complete(turn& t, delivery_guard&& d, const registry& who) {
  auto& q = queues_.at(d.queue);
  q.complete(t, d.id, std::move(d.result));
  serve(t, q, who);
}

answer queue_table::apply(turn& t, const queue_control& c, const registry& who) {
  if (auto no = no_room_for(t, c.queue)) return *no;
  if (c.on_failure && !c.on_failure->empty()) {
    if (auto no = refuse_target(t, c.queue, *c.on_failure)) return *no;
    serve(t, find_or_make(t, *c.on_failure), who);
  }
  auto& q = find_or_make(t, c.queue);
  q.control(t, c);
  settle(t, q, who);
  return done();
}

answer queue_table::apply(turn& t, const queue_tick& c, const registry& who) {
  if (const auto it = queues_.find(c.queue); it != queues_.end()) {
    it->second.enforce_timeouts(t);
    settle(t, it->second, who);
  }
  return done();
}

answer queue_table::apply(turn& t, const queue_confirm_stop& c, const registry& who) {
  if (const auto it = queues_.find(c.queue); it != queues_.end()) {
    for (const auto id : c.ids) it->second.confirm_stop(t, id, c.seen);
    settle(t, it->second, who);
  }
  return done();
}

answer queue_table::apply(turn& t, const queue_set_delivery& c, const registry& who) {
  const auto it = queues_.find(c.queue);
  if (it == queues_.end() || !it->second.set_delivery(t, c)) return stale_delivery(c.id, c.fence);
  settle(t, it->second, who);
  return done();
}

answer queue_table::apply(turn& t, const queue_progress& c, const registry&) {
  bool any = false;
  if (const auto it = queues_.find(c.queue); it != queues_.end())
    for (const auto& report : c.reports) any |= it->second.set_progress(t, report);
  if (!any) return stale_delivery(c.reports.front().id, c.reports.front().fence);
  changed_.insert(c.queue);
  return done();
}

answer queue_table::apply(turn& t, queue_change&& c, const registry& who) {
  const auto it = queues_.find(c.queue);
  if (it == queues_.end()) return done();
  auto out = it->second.change(t, c);
  for (const auto& target : c.targets)
    if (!target.key.empty() && keys_.find(c.queue, target.key, t.lived) == target.id) release_key(c.queue, target.key);
  settle(t, it->second, who);
  return out;
}

answer queue_table::apply(const turn& t, const queue_release_key& c, const registry&) {
  if (keys_.find(c.queue, c.key, t.lived) == 0) return done(0);
  release_key(c.queue, c.key);
  return done(1);
}

// ---- sessions ------------------------------------------------------------------------------------------------------

void queue_table::name_workers(const std::function<std::string(session_epoch)>& name_of) {
  for (auto& [name, q] : queues_) {
    for (const auto& [session, worker] : q.record().workers)
      if (worker.places != 0) q.give_places(session, worker.places, name_of(session));
    changed_.insert(name);
  }
}

void queue_table::on_active(turn& t, session_epoch session, const registry& who) {
  for (auto& [name, q] : queues_)
    if (q.record().workers.contains(session)) settle(t, q, who);
}

void queue_table::end_client(turn& t, const std::vector<std::uint64_t>* started, const registry& who) {
  for (auto& [name, q] : queues_) {
    if (!q.record().workers.contains(t.session) && q.deliveries().find(t.session) == nullptr) continue;
    q.end_session(t, t.session, started, "its worker was lost");
    settle(t, q, who);
  }
}

void queue_table::end_session(turn& t, session_epoch session, bool expired, const registry& who) {
  for (auto& [name, q] : queues_) {
    // An older session of its node may work again.
    const bool may_serve = !q.record().workers.empty() && q.lanes().any_in_line();
    if (!may_serve && !q.record().workers.contains(session) && q.deliveries().find(session) == nullptr) continue;
    const std::vector<std::uint64_t> none;
    q.end_session(t, session, expired ? nullptr : &none, "its node was lost");
    settle(t, q, who);
  }
}

// ---- storage -------------------------------------------------------------------------------------------------------

void queue_table::restore(const filed_card& r) {
  if (r.how == filing::in_memory) queues_[r.queue].restore(r.card);
}

void queue_table::restored(const limits& max) {
  // Parts without their queue were not written by this machine.
  std::erase_if(queues_, [](const auto& q) { return q.second.record().name != q.first; });
  for (auto& [name, q] : queues_) {
    q.restored(max);
    keys_.set_shift(q.record());
    note_wants(q, max);
  }
}

void queue_table::collect(std::vector<write>& out) {
  keys_.collect(out);
  for (const auto& name : std::exchange(changed_, {})) queues_.find(name)->second.collect(out);
}

std::size_t queue_table::unsaved() const {
  auto n = keys_.unsaved();
  for (const auto& name : changed_) n += find(name)->unsaved();
  return n;
}

void queue_table::add_to(digest_builder& d) const {
  for (const auto& [name, q] : queues_) {
    q.lanes().add_to(d);
    q.notices().add_to(d);
  }
  keys_.add_to(d);
}

}  // namespace coterie::machine
