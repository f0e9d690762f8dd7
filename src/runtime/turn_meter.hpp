// How long the turns of the loop take: how much of the hosts' requests the next one may have, and which were slow.
// Knows the loop thread's clocks, and the names of events; not what a turn does.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>

#include "base/time.hpp"
#include "kernel/seam.hpp"

namespace coterie::runtime {

/// Who keeps its place in the cluster answers its peers within milliseconds, whatever its host asks of it.
class turn_meter {
 public:
  struct options {
    duration aim = std::chrono::milliseconds(2);    ///< how long a turn full of requests should take
    duration slow = std::chrono::milliseconds(20);  ///< counted from here on
    std::size_t least = 4, most = 512;              ///< work of the requests of one turn
  };
  /// `processor`: the time that this thread has had. It is read where the clock on the wall leaves doubt, for it costs
  /// a call to the kernel.
  turn_meter(options o, std::function<duration()> processor) : opt_(o), processor_(std::move(processor)) {}
  turn_meter() : turn_meter(options(), read_processor) {}

  /// What the next turn may take out of the inbox (inbox::take).
  std::size_t work() const { return work_; }
  /// A turn that handled these events is over. `more`: it left requests in the inbox. Gives a line for the log when it
  /// was slow, and much slower than any before.
  std::optional<std::string> ended(duration wall, std::span<const engine::event> handled, bool more);

  struct slow_turns {
    std::uint64_t turns = 0;
    duration longest{};
  };
  const slow_turns& slow() const { return slow_; }

 private:
  static duration read_processor();
  duration processor_time_of(duration wall);

  const options opt_;
  const std::function<duration()> processor_;
  std::size_t work_ = 512;
  duration read_{}, since_{};  // the last reading, and how long the turns since then took
  slow_turns slow_;
  duration told_{};  // the longest one in the log
};

}  // namespace coterie::runtime
