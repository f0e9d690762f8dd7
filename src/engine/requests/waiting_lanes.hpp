// Decides which waiting command the outbox sends next. Each queue, each journal and the key-value store has a data
// lane, and all other commands share the control lane. Lanes take turns, and each keeps its own order.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "base/ids.hpp"
#include "machine/types.hpp"

namespace coterie::engine {

/// Names a submitted command until its answer; never reused.
using ticket = strong<struct ticket_tag>;

class waiting_lanes {
 public:
  static bool is_data(const machine::command_body& b) { return lane_for(b).first != kind::control; }

  bool empty() const { return lanes_.empty(); }
  void add(const machine::command_body& b, ticket id) { lanes_[lane(lane_for(b))].insert(id); }
  void remove(const machine::command_body& b, ticket id) {
    const auto it = lanes_.find(lane(lane_for(b)));
    if (it == lanes_.end()) return;
    it->second.erase(id);
    if (it->second.empty()) lanes_.erase(it);
  }
  /// Removes and returns the oldest command of the next lane. Without `data_too` only the control lane is served.
  std::optional<ticket> take(bool data_too) {
    if (lanes_.empty()) return std::nullopt;
    auto it = data_too ? lanes_.upper_bound(served_) : lanes_.begin();
    if (it == lanes_.end()) it = lanes_.begin();
    if (!data_too && it->first.first != kind::control) return std::nullopt;
    if (data_too) served_ = it->first;
    const auto id = it->second.extract(it->second.begin()).value();
    if (it->second.empty()) lanes_.erase(it);
    return id;
  }

 private:
  enum class kind : std::uint8_t { control, journal, queue, kv, queue_change };
  using lane = std::pair<kind, std::string>;

  static std::pair<kind, std::string_view> lane_for(const machine::command_body& b) {
    if (const auto* append = std::get_if<machine::journal_append>(&b)) return {kind::journal, append->journal};
    if (const auto* adding = std::get_if<machine::queue_add>(&b)) return {kind::queue, adding->queue};
    if (const auto* change = std::get_if<machine::queue_change>(&b)) return {kind::queue_change, change->queue};
    const bool is_kv = std::holds_alternative<machine::change_kv>(b) || std::holds_alternative<machine::step_kv>(b);
    return {is_kv ? kind::kv : kind::control, {}};
  }

  std::map<lane, std::set<ticket>> lanes_;  // no lane is empty
  lane served_;
};

}  // namespace coterie::engine
