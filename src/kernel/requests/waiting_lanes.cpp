#include "kernel/requests/waiting_lanes.hpp"

namespace coterie::engine {

void waiting_lanes::add(const machine::command_body& b, ticket id) { lanes_[lane_for(b)].insert(id); }

void waiting_lanes::remove(const machine::command_body& b, ticket id) {
  const auto it = lanes_.find(lane_for(b));
  if (it == lanes_.end()) return;
  it->second.erase(id);
  if (it->second.empty()) lanes_.erase(it);
}

std::optional<ticket> waiting_lanes::take(bool data_too) {
  if (lanes_.empty()) return std::nullopt;
  auto it = data_too ? lanes_.upper_bound(served_) : lanes_.begin();
  if (it == lanes_.end()) it = lanes_.begin();
  if (!data_too && !it->first.first.empty()) return std::nullopt;
  if (data_too) served_ = it->first;
  const auto id = it->second.extract(it->second.begin()).value();
  if (it->second.empty()) lanes_.erase(it);
  return id;
}

waiting_lanes::lane waiting_lanes::lane_for(const machine::command_body& b) {
  const auto [group, name] = traits_of(b).cost.lane;
  return {std::string(group), std::string(name)};
}

}  // namespace coterie::engine
