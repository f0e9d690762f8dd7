// Checks the guarantees that only client sessions have. The checkers of locks, queues and jobs judge what they hold.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "sim/committed_log.hpp"
#include "sim/world.hpp"

namespace coterie::sim {

class client_checker {
 public:
  client_checker(world&, committed_log&);

  /// Each increment has its own counter, so that an increment with an unknown outcome cannot hide a repeated one.
  std::string new_counter();
  void incremented(const std::string& counter, std::int64_t sum);
  /// Returns the idempotency key for a write that must take effect at most once, however often it is resent.
  std::string new_key();
  /// An operator was told that the lock with this fencing token is broken.
  void broken(std::uint64_t fence);
  /// A client has extended its hold of the breakable lock by a renewal that it sent at that time.
  void extended(std::uint64_t fence, virtual_time sent);
  void renewed(log_index state, log_index committed_when_sent);
  /// Returns what is wrong with the state after all clients have fallen silent, or an empty text.
  std::string unsettled(const machine::machine&) const;

  counters marks;

 private:
  void after_command(const committed_log::item&);

  world& world_;
  std::map<std::string, std::uint64_t> keyed_ids_;  // the id that each key got, or 0
  std::uint64_t last_counter_ = 0;
  std::set<std::string> incremented_;
  std::map<std::uint64_t, virtual_time> broken_;
};

}  // namespace coterie::sim
