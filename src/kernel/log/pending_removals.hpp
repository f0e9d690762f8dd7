// The names that entries in a leader's log will remove once they are applied. Until then, the leader holds back its
// duties for those names, because something new may have the same name by the time a duty is applied.
#pragma once

#include <algorithm>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "machine/machine.hpp"

namespace coterie::engine {

class pending_removals {
 public:
  /// Notes commands that are in the log at `last` or before.
  void note(std::span<const machine::command> all, log_index last, const machine::machine& m) {
    for (const auto& c : all)
      if (const auto* owner = m.owner_of(c.body))
        if (const auto name = owner->removed_by(c.body)) until_[std::string(*name)] = last;
  }

  /// Removes the duties that concern such names. Returns true if there were any, which may be due again later.
  bool hold_back(std::vector<machine::command_body>& duties, log_index applied, const machine::machine& m) {
    std::erase_if(until_, [&](const auto& r) { return r.second <= applied; });
    if (until_.empty()) return false;
    const auto must_wait = [&](const machine::command_body& duty) {
      const auto* owner = m.owner_of(duty);
      return owner != nullptr &&
             std::ranges::any_of(owner->subjects_of(duty), [&](auto name) { return until_.contains(name); });
    };
    return std::erase_if(duties, must_wait) != 0;
  }

 private:
  std::map<std::string, log_index, std::less<>> until_;  // If two services use one name, a duty is merely delayed.
};

}  // namespace coterie::engine
