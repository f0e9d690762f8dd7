#include "services/queues/queue_deliveries.hpp"

namespace coterie::machine {

const session_deliveries* queue_deliveries::find(session_epoch session) const {
  const auto it = sessions_.find(session);
  return it == sessions_.end() ? nullptr : &it->second;
}

void queue_deliveries::add(const entry_card& c, std::optional<wall_time> deadline) {
  auto& s = sessions_[c.session];
  ++active_;
  s.active.insert(s.active.end(), c.id);
  if (c.losses != 0) s.losses.insert(c.losses);
  if (c.details.fate != entry_fate::none) s.stopping.emplace(c.fence, c.id);
  if (deadline) deadlines_.emplace(*deadline, c.id);
}

void queue_deliveries::remove(const entry_card& c, std::optional<wall_time> deadline) {
  auto& s = sessions_.at(c.session);
  --active_;
  s.active.erase(c.id);
  if (c.losses != 0) s.losses.erase(s.losses.find(c.losses));
  if (!s.detached.contains(c.fence)) s.stopping.erase(c.fence);
  if (deadline) deadlines_.erase({*deadline, c.id});
  if (s.active.empty() && s.detached.empty()) sessions_.erase(c.session);
}

void queue_deliveries::add(std::uint64_t fence, const detached_delivery& d) {
  auto& s = sessions_[d.session];
  s.detached.insert(fence);
  if (d.timed_out) s.stopping.emplace(fence, d.id);
}

void queue_deliveries::remove(std::uint64_t fence, const detached_delivery& d) {
  auto& s = sessions_.at(d.session);
  s.detached.erase(fence);
  s.stopping.erase(fence);
  if (s.active.empty() && s.detached.empty()) sessions_.erase(d.session);
}

}  // namespace coterie::machine
