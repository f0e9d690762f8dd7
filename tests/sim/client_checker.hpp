// Checks the guarantees that only client sessions have. The checkers of locks, queues and jobs judge what they hold.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "sim/world.hpp"

namespace coterie::sim {

class client_checker {
 public:
  explicit client_checker(world& w) : world_(w) {}

  /// Each increment has its own counter, so that an increment with an unknown outcome cannot hide a repeated one.
  std::string new_counter();
  void incremented(const std::string& counter, std::int64_t sum);
  /// An operator was told that the lock with this fencing token is broken.
  void broken(std::uint64_t fence);
  /// A client has extended its hold of the breakable lock by a renewal that it sent at that time.
  void extended(std::uint64_t fence, virtual_time sent);
  void renewed(log_index state, log_index committed_when_sent);
  /// Returns what is wrong with the state after all clients have fallen silent, or an empty text.
  std::string unsettled(const machine::machine&) const;

  counters marks;

 private:
  world& world_;
  std::uint64_t last_counter_ = 0;
  std::set<std::string> incremented_;
  std::map<std::uint64_t, virtual_time> broken_;
};

}  // namespace coterie::sim
