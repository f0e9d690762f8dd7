// Decides which waiting command the outbox sends next. Each command's traits name its lane, and all commands without a
// data lane share the control lane. Lanes take turns, and each keeps its own order.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "base/ids.hpp"
#include "machine/command.hpp"

namespace coterie::engine {

/// Names a submitted command until its answer; never reused.
using ticket = strong<struct ticket_tag>;

class waiting_lanes {
 public:
  bool empty() const { return lanes_.empty(); }
  void add(const machine::command_body& b, ticket id);
  void remove(const machine::command_body& b, ticket id);
  /// Removes and returns the oldest command of the next lane. Without `data_too` only the control lane is served.
  std::optional<ticket> take(bool data_too);

 private:
  using lane = std::pair<std::string, std::string>;  // the group and the name; the control lane sorts first

  static lane lane_for(const machine::command_body& b);

  std::map<lane, std::set<ticket>> lanes_;  // no lane is empty
  lane served_;
};

}  // namespace coterie::engine
