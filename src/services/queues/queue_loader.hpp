// What a leader does for queues: it reads the next cards of a lane from its disk, which apply can't, and proposes them
// (docs/internals/decisions/0022). One load of a lane is under way at a time. Apply decides whether they still count.
// It also proposes the ticks that timeouts and rate limits need.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kernel/context.hpp"
#include "kernel/log/replica.hpp"
#include "services/queues/queue.hpp"

namespace coterie::engine {

class queue_loader final : public disk_reader {
 public:
  queue_loader(context& c, std::optional<replica>& r) : ctx_(c), replica_(r) {}

  void on_read(const read_done&) override;
  void settle();
  instant next_wake() const { return term_ ? next_ : never; }

 private:
  using lane = std::pair<std::string, machine::lane_name>;
  void propose();
  void look();
  void begin_timed(const machine::queue&, wall_time lived);
  void begin_delayed(const machine::queue&, machine::entry_place, const machine::lane_record&, wall_time now);
  std::uint64_t last_order_for(const machine::queue_load&) const;
  void begin(const machine::queue&, const machine::wanted_load&);

  context& ctx_;
  std::optional<replica>& replica_;
  term_number term_;                              // in which it leads; zero = it does not
  std::map<read_id, machine::queue_load> reads_;  // without their cards
  std::vector<std::pair<lane, machine::command_body>> to_propose_;
  std::map<lane, log_index> under_way_;  // until that entry is applied; zero = it is not proposed yet
  std::uint64_t news_ = 0;               // as of queue_table
  instant next_ = never;
  std::string last_served_;  // where there is no room for all, queues take turns
};

}  // namespace coterie::engine
