// How late this process has been woken in the last seconds. Knows nothing of what follows from that.
#pragma once

#include <algorithm>

#include "base/time.hpp"

namespace coterie::swim {

class lateness {
 public:
  void add(instant now, duration late) {
    if (now >= ends_) {
      before_ = now < ends_ + span ? present_ : duration{};
      present_ = {};
      ends_ = now + span;
    }
    present_ = std::max(present_, late);
  }
  /// The most of the last one or two spans, as of the last add().
  duration most() const { return std::max(present_, before_); }

 private:
  static constexpr duration span = std::chrono::seconds(2);
  duration present_{}, before_{};
  instant ends_ = instant::min();
};

}  // namespace coterie::swim
