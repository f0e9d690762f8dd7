// Timers in the order of their expiry. The owner of a timer stores its time in a slot, which is `never` at first.
#pragma once

#include <optional>
#include <set>
#include <utility>

#include "base/time.hpp"

namespace coterie::engine {

template <class Key>
class timer_queue {
 public:
  void set(Key key, instant& slot, instant when) {
    cancel(key, slot);
    slot = when;
    timers_.emplace(when, key);
  }
  void cancel(Key key, instant& slot) {
    if (slot != never) timers_.erase({std::exchange(slot, never), key});
  }
  /// Removes the earliest timer if it has expired, and returns its key. Its slot keeps the time.
  std::optional<Key> pop(instant now) {
    if (next() > now) return std::nullopt;
    return timers_.extract(timers_.begin()).value().second;
  }
  instant next() const { return timers_.empty() ? never : timers_.begin()->first; }
  bool contains(Key key, instant slot) const { return timers_.contains({slot, key}); }

 private:
  std::set<std::pair<instant, Key>> timers_;
};

}  // namespace coterie::engine
