#include "services/queues/queue_keys.hpp"

#include <algorithm>

namespace coterie::machine {
namespace {

constexpr std::size_t forgotten_at_once = 1'000, dropped_at_once = 10'000;
constexpr milliseconds gathered_for{1'000};  // so that one log entry removes many keys

}  // namespace

std::size_t queue_key_table::size(const std::string& queue) const {
  const auto q = queues_.find(queue);
  return q == queues_.end() ? 0 : q->second.by_key.size();
}

std::uint64_t queue_key_table::find(const std::string& queue, const std::string& key, wall_time lived) const {
  const auto q = queues_.find(queue);
  if (q == queues_.end()) return 0;
  const auto it = q->second.by_key.find(key);
  return it != q->second.by_key.end() && lived <= it->second.when.first + q->second.shift ? it->second.when.second : 0;
}

log_index queue_key_table::stored_at(const std::string& queue, const std::string& key) const {
  const auto q = queues_.find(queue);
  if (q == queues_.end()) return {};
  const auto it = q->second.by_key.find(key);
  return it == q->second.by_key.end() ? log_index() : it->second.stored;
}

queue_key_table::head queue_key_table::head_of(const key_sets::value_type& q) {
  const auto& [until, id] = q.second.by_expiry.begin()->first;
  return {until + q.second.shift, id, q.first};
}

void queue_key_table::insert(key_sets::iterator q, const std::string& key, expiry when, log_index stored) {
  auto& order = q->second.by_expiry;
  const auto [it, is_new] = q->second.by_key.try_emplace(key);
  const bool moves_head = !is_new || order.empty() || when < order.begin()->first;
  if (moves_head && !order.empty()) heads_.erase(head_of(*q));
  if (is_new)
    ++size_;
  else
    order.erase(it->second.when);
  it->second = {when, stored};
  order.emplace_hint(order.end(), when, it);
  if (moves_head) heads_.insert(head_of(*q));
}

void queue_key_table::remove(key_sets::iterator q, expiry when) {
  heads_.erase(head_of(*q));
  const auto it = q->second.by_expiry.extract(when).mapped();
  changed_.mark(name(q->first, it->first));
  q->second.by_key.erase(it);
  --size_;
  if (q->second.by_expiry.empty())
    queues_.erase(q);
  else
    heads_.insert(head_of(*q));
}

void queue_key_table::restore(const queue_key& k) {
  const auto q = queues_.try_emplace(k.queue).first;
  // An entry has one key, so a second one was not written by this machine.
  if (!q->second.by_expiry.contains({k.until, k.id})) insert(q, k.key, {k.until, k.id}, k.stored);
}

void queue_key_table::remember(const turn& t, const queue_record& r, const std::string& key, std::uint64_t id) {
  release_dropped(1);
  const auto [q, is_new] = queues_.try_emplace(r.name);
  if (is_new) q->second.shift = r.key_shift;
  insert(q, key, {t.lived + r.options.key_window - r.key_shift, id}, t.key_index());
  changed_.mark(name(r.name, key));
}

void queue_key_table::set_shift(const queue_record& r) {
  const auto q = queues_.find(r.name);
  if (q == queues_.end()) return;
  heads_.erase(head_of(*q));
  q->second.shift = r.key_shift;
  heads_.insert(head_of(*q));
}

std::map<std::string, log_index> queue_key_table::forget(wall_time lived) {
  std::map<std::string, log_index> newest;
  release_dropped(dropped_at_once);
  for (std::size_t i = 0; i < forgotten_at_once && !heads_.empty(); ++i) {
    if (std::get<wall_time>(*heads_.begin()) >= lived) break;
    const auto q = queues_.find(std::get<std::string>(*heads_.begin()));
    const auto key = q->second.by_expiry.begin()->second->second;
    auto& highest = newest[q->first];
    highest = std::max(highest, key.stored);
    remove(q, key.when);
  }
  return newest;
}

bool queue_key_table::release(const std::string& queue, const std::string& key) {
  const auto q = queues_.find(queue);
  if (q == queues_.end()) return false;
  const auto it = q->second.by_key.find(key);
  if (it == q->second.by_key.end()) return false;
  remove(q, it->second.when);
  return true;
}

void queue_key_table::forget_request_key(const std::string& queue, const std::string& key) {
  if (release(queue, key)) return;
  for (std::size_t i = 0; release(queue, key + '/' + std::to_string(i));) ++i;
}

std::optional<wall_time> queue_key_table::next_forget() const {
  if (!dropped_.empty()) return wall_time();
  return heads_.empty() ? std::nullopt : std::optional(std::get<wall_time>(*heads_.begin()) + gathered_for);
}

bool queue_key_table::drop_some(const std::string& queue) {
  for (std::size_t i = 0; i < dropped_at_once; ++i) {
    const auto q = queues_.find(queue);
    if (q == queues_.end()) break;
    remove(q, q->second.by_key.begin()->second.when);
  }
  return !queues_.contains(queue);
}

void queue_key_table::drop_all(turn& t, const std::string& queue) {
  if (size(queue) <= forgotten_at_once) return void(drop_some(queue));
  const auto q = queues_.find(queue);
  heads_.erase(head_of(*q));
  size_ -= q->second.by_key.size();
  dropped_.push_back(std::move(q->second));
  queues_.erase(q);
  auto [from, to] = queue_keys('d', queue);
  t.data.emplace_back(erase_range{std::move(from), std::move(to)});
}

void queue_key_table::release_dropped(std::size_t count) {
  for (; count > 0 && !dropped_.empty(); --count) {
    auto& keys = dropped_.back();
    keys.by_expiry.erase(keys.by_expiry.begin());
    keys.by_key.erase(keys.by_key.begin());
    if (keys.by_expiry.empty()) dropped_.pop_back();
  }
}

void queue_key_table::collect(std::vector<write>& out) {
  changed_.drain([&](const name& n) {
    if (const auto q = queues_.find(n.first); q != queues_.end())
      if (const auto it = q->second.by_key.find(n.second); it != q->second.by_key.end())
        return void(out.emplace_back(
            put{queue_key{n.first, n.second, it->second.when.second, it->second.when.first, it->second.stored}}));
    out.emplace_back(erase{key_of(queue_key{n.first, n.second})});
  });
}

void queue_key_table::add_to(digest_builder& d) const {
  for (const auto& [queue_name, keys] : queues_)
    for (const auto& [key, k] : keys.by_key) d.add(queue_key{queue_name, key, k.when.second, k.when.first, k.stored});
}

}  // namespace coterie::machine
