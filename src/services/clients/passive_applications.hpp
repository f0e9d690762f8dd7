// Finds the applications whose running instances are all passive. It only reads the replicated state.
#pragma once

#include <chrono>
#include <map>
#include <string>

#include "base/time.hpp"
#include "machine/machine.hpp"
#include "wire/conditions.hpp"

namespace coterie::engine {

class passive_applications {
 public:
  /// A restart of the only active instance, or a switch to another one, takes less time and raises no condition.
  static constexpr duration tolerated_time = std::chrono::seconds(20);

  /// May be called in every turn, because it scans the sessions only every few seconds.
  void watch(const machine::machine&, instant now);
  void add_condition(instant now, wire::conditions&) const;

 private:
  std::map<std::string, instant> passive_since_;  // by application
  instant next_scan_ = instant::min();
};

}  // namespace coterie::engine
