#include "services/queues/queue_workers.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

namespace coterie::engine {

bool queue_workers::retire(call_id id) {
  const auto it = all_.find(id);
  it->second.places = 0;
  return end_if_done(it);
}

bool queue_workers::end_if_done(map::iterator it) {
  if (it->second.places != 0 || !it->second.has.empty()) return false;
  ctx_.reply(it->first, wire::done{});
  all_.erase(it);
  return true;
}

std::set<std::uint64_t> queue_workers::remove(call_id id) {
  auto gone = all_.extract(id);
  if (!gone) return {};
  for (const auto fence : gone.mapped().has) by_fence_.erase(fence);
  return std::move(gone.mapped().has);
}

std::vector<call_id> queue_workers::calls() const {
  std::vector<call_id> out;
  out.reserve(all_.size());
  for (const auto& [id, w] : all_) out.push_back(id);
  return out;
}

std::uint32_t queue_workers::places() const {
  std::uint32_t n = 0;
  for (const auto& [id, w] : all_) n += w.places;
  return n;
}

std::size_t queue_workers::room(const map::value_type& w) {
  return w.second.places - std::min<std::size_t>(w.second.places, w.second.has.size());
}

std::size_t queue_workers::deliverable(const map::value_type& w) {
  return w.second.window != 0 && w.second.unacknowledged >= w.second.window ? 0 : room(w);
}

bool queue_workers::waits_for_credit() const {
  return std::ranges::none_of(all_, deliverable) && std::ranges::any_of(all_, room);
}

void queue_workers::add_credit(call_id id, std::uint64_t message_bytes) {
  if (const auto it = all_.find(id); it != all_.end())
    it->second.unacknowledged -= std::min(it->second.unacknowledged, message_bytes);
}

std::size_t queue_workers::places_for_log(std::size_t running) const {
  if (places() == 0) return 0;
  for (const auto& w : all_) running += room(w);
  return running;
}

bool queue_workers::give(wire::entry_given entry) {
  const auto best = std::ranges::max_element(all_, {}, [&](const map::value_type& w) {
    return std::tuple(deliverable(w) > 0, entry.entry.attempt > 1 ? -w.second.failures : 0, deliverable(w));
  });
  if (best == all_.end() || deliverable(*best) == 0) return false;
  best->second.unacknowledged += entry.entry.item.message.size();
  best->second.has.insert(entry.entry.fence);
  by_fence_.emplace(entry.entry.fence, best->first);
  ctx_.reply(best->first, std::move(entry), false);
  return true;
}

void queue_workers::ask_to_stop(std::uint64_t fence) {
  if (const auto it = by_fence_.find(fence); it != by_fence_.end())
    ctx_.reply(it->second, wire::stop_entry{fence}, false);
}

void queue_workers::tell_renewal(const wire::lock_renewed& renewal) {
  for (const auto& [id, w] : all_)
    if (w.has.size() > w.lost.size()) ctx_.reply(id, renewal, false);
}

void queue_workers::on_lost(std::uint64_t fence) {
  if (const auto it = by_fence_.find(fence); it != by_fence_.end()) all_.at(it->second).lost.insert(fence);
}

bool queue_workers::is_retired(std::uint64_t fence) const {
  const auto it = by_fence_.find(fence);
  return it != by_fence_.end() && all_.at(it->second).places == 0;
}

call_id queue_workers::on_ended(std::uint64_t fence, machine::work_outcome what) {
  const auto by = by_fence_.extract(fence);
  if (!by) return {};
  const auto it = all_.find(by.mapped());
  it->second.has.erase(fence);
  it->second.lost.erase(fence);
  if (what == machine::work_outcome::failed) ++it->second.failures;
  if (what == machine::work_outcome::done) it->second.failures = 0;
  return end_if_done(it) ? by.mapped() : call_id();
}

}  // namespace coterie::engine
