// What a leader does for queues: it reads the next cards of a lane from its disk, which apply can't, and proposes them
// (docs/internals/decisions/0022). One load of a lane is under way at a time. Apply decides whether they still count.
// It also proposes the ticks that timeouts and rate limits need.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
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
  /// Reads the delayed entries of all queues from their start once, in case a wrong leader has skipped some. Only a
  /// replica that is known to be right may do this, because a wrong one may still have the rows of delivered entries.
  void recheck_delayed();
  instant next_wake() const { return term_ ? next_ : never; }

 private:
  using lane = std::pair<std::string, machine::lane_name>;
  struct lane_read {
    machine::queue_load load;     // without its cards
    machine::lane_record before;  // as it was at the time of the read
    bool is_from_start = false;
  };
  void propose();
  void look();
  void begin_rechecks();
  bool is_unchanged(const lane_read&) const;
  void retry(const lane&, duration pause);
  void begin_timed(const machine::queue&, wall_time lived);
  void begin_delayed(const machine::queue&, machine::entry_place, const machine::lane_record&, wall_time now);
  std::uint64_t last_order_for(const machine::queue_load&) const;
  void begin(const machine::queue&, const machine::wanted_load&);

  context& ctx_;
  std::optional<replica>& replica_;
  term_number term_;  // in which it leads; zero = it does not
  std::map<read_id, lane_read> reads_;
  std::set<lane> from_start_;  // Their next read ignores `lane_record::from`.
  std::map<lane, instant> paused_;
  std::vector<std::pair<lane, machine::command_body>> to_propose_;
  std::map<lane, log_index> under_way_;  // until that entry is applied; zero = it is not proposed yet
  std::uint64_t news_ = 0;               // as of queue_table
  instant next_ = never;
  std::string last_served_;  // where there is no room for all, queues take turns
};

}  // namespace coterie::engine
