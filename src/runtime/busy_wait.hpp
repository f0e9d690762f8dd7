// When a thread keeps looking for work instead of sleeping (docs/internals/decisions/0026). It is told the times, and
// reads no clock.
#pragma once

#include <algorithm>
#include <chrono>

#include "base/time.hpp"

namespace coterie::runtime {

class busy_wait {
 public:
  /// Then the loop sleeps.
  static constexpr duration longest = std::chrono::microseconds(300);

  /// The loop had nothing to do for `waited`, and then something for `worked`.
  void on_turn(duration waited, duration worked) {
    if (waited < short_wait) {
      short_waits_ = std::min(short_waits_ + 1, 4 * dense);
      credit_ = std::min(credit_ + times_the_work * worked, 4 * longest);
    } else {
      short_waits_ = waited < idle ? short_waits_ / 2 : 0;
    }
  }

  /// Only with credit for a whole wait: one that is broken off has gained nothing.
  bool may_begin(instant now) const { return short_waits_ >= dense && credit_ >= longest && now >= pause_until_; }

  /// A look found nothing, and the loop gave way to other threads; both together took `took`.
  void on_look(instant now, duration took) {
    credit_ -= std::min(took, longest_look);
    if (took < crowded) return;
    // A thread that sleeps gets its processor back sooner than one that has given way.
    pause_ = now - pause_until_ < 4 * pause_ ? std::min(2 * pause_, longest_pause) : first_pause;
    pause_until_ = now + pause_;
  }

 private:
  static constexpr int dense = 32;  // short waits; a longer one halves their count
  static constexpr int times_the_work = 2;
  static constexpr duration short_wait = 1ms, idle = 10ms;
  static constexpr duration longest_look = std::chrono::microseconds(5);  // the rest was another thread's time
  static constexpr duration crowded = 1ms;
  static constexpr duration first_pause = 10ms, longest_pause = 10s;

  int short_waits_ = 0;
  duration credit_{}, pause_ = first_pause;
  instant pause_until_{};
};

}  // namespace coterie::runtime
