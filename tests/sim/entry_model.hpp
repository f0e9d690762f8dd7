// Follows every queue entry through the committed log, and checks what retries, cancellations, purges and outages do
// to it. It reads an entry's state from the rows that the state machine writes, never from a command.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "sim/committed_log.hpp"
#include "sim/queue_checker.hpp"

namespace coterie::sim {

class entry_model {
 public:
  /// The checker is told which entries were changed, and expects the usual guarantees of all others.
  entry_model(world&, committed_log&, queue_checker&, counters& marks);

 private:
  using cards = std::map<std::uint64_t, machine::entry_card>;

  void after_command(const committed_log::item&);
  void follow_writes(const std::vector<machine::write>&);
  void check_change(const std::string& queue, std::uint64_t id, machine::entry_action, machine::entry_states,
                    const cards& before, const machine::entry_card* sent);
  void check_times(machine::milliseconds leapt_before);
  const machine::entry_card* find(std::uint64_t id) const;

  world& world_;
  const committed_log& log_;
  queue_checker& checker_;
  counters& marks_;
  cards in_memory_, on_disk_;
  std::set<std::uint64_t> deleted_;
  std::set<std::uint64_t> scheduled_;  // They were added with not_before, and have not been retried since.
  std::uint64_t known_after_ = 0;      // The commands for entries up to this id were not all seen.
  machine::milliseconds leapt_{0};
};

}  // namespace coterie::sim
