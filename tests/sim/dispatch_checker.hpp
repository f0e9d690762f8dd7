// Checks each delivery in the committed log against the controls of its queue and the slots of its worker. Workers
// cannot check these, because they learn of deliveries late. It also checks that each final failure has one notice.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <string>

#include "services/queues/queue.hpp"
#include "sim/committed_log.hpp"

namespace coterie::sim {

class dispatch_checker {
 public:
  dispatch_checker(world&, committed_log&, counters& marks);

 private:
  void after_command(const machine::applied&);
  void check_notices(const machine::applied&);
  void check_timeouts(const machine::queue&);
  void check_delivery(const machine::queue&, const machine::entry_card&);

  world& world_;
  const committed_log& log_;
  counters& marks_;
  std::map<std::string, std::deque<wall_time>> recent_;  // The times of each queue's deliveries under a rate limit.
  std::map<std::string, std::uint64_t> expired_;         // By queue, as of the previous command.
  std::optional<std::uint64_t> notices_;                 // Those that were added to a target or wait for it.
};

}  // namespace coterie::sim
