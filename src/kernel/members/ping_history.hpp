// The last minute's pings to one member, one per second, and what they show about the link.
#pragma once

#include <deque>
#include <optional>

#include "base/time.hpp"

namespace coterie::engine {

class ping_history {
 public:
  void on_sent(instant);
  void on_answer(instant sent, instant now);

  /// Returns the 25th percentile, so that a busy node does not seem far. It is empty before three answers, and after
  /// 10 s without one.
  std::optional<duration> round_trip(instant now) const;
  /// Returns true if several recent answers took far longer than the fastest, as they do when they wait in a queue.
  bool is_unsteady() const;

  // There are two measures of loss. The first keeps a voter from leading, so only heavy loss meets it, and any pattern
  // counts. The second is for a warning, so it notices light loss, but must not mistake one outage for it.
  /// Returns true if a third of the pings got no answer.
  bool is_lossy(instant now) const;
  /// Counts the separate runs of unanswered pings among those that were sent since that time.
  unsigned gaps(instant since, instant now) const;

 private:
  struct ping {
    instant sent;
    std::optional<duration> took;
    bool is_missed(instant now) const { return !took && now - sent > 2s; }
  };
  std::deque<ping> pings_;
  instant answered_ = instant::min();
};

}  // namespace coterie::engine
