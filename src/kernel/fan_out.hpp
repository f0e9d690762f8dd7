// One answer for many callers, some of them in each turn: the node goes on, however many there are. Knows no channels.
#pragma once

#include <algorithm>
#include <cstddef>
#include <deque>
#include <utility>
#include <vector>

#include "kernel/context.hpp"

namespace coterie::engine {

class fan_out {
 public:
  explicit fan_out(context& c) : ctx_(c) {}

  /// `size`: bytes of what each of them gets. False: too much waits already, and nobody gets it.
  bool add(wire::response what, std::size_t size, std::vector<call_id> to) {
    const auto kept = size + to.size() * sizeof(call_id);
    if (!waiting_.empty() && bytes_ + kept > most_bytes) return false;
    bytes_ += kept;
    waiting_.push_back({std::move(what), size, kept, std::move(to)});
    return true;
  }
  /// To be called at the end of each turn.
  void tell() {
    for (auto work = work_a_turn; work > 0 && !waiting_.empty();) {
      auto& next = waiting_.front();
      for (; next.told < next.to.size() && work > 0; ++next.told) {
        ctx_.reply(next.to[next.told], next.what, false);
        work -= std::min(work, 1 + next.size / 4'096);
      }
      if (next.told < next.to.size()) return;
      bytes_ -= next.kept;
      waiting_.pop_front();
    }
  }
  instant next_wake() const { return waiting_.empty() ? never : ctx_.now.steady + soon; }

 private:
  static constexpr std::size_t work_a_turn = 512, most_bytes = 64u << 20;
  static constexpr duration soon = std::chrono::microseconds(100);
  struct news {
    wire::response what;
    std::size_t size, kept;
    std::vector<call_id> to;
    std::size_t told = 0;
  };

  context& ctx_;
  std::deque<news> waiting_;
  std::size_t bytes_ = 0;  // bytes in waiting_
};

}  // namespace coterie::engine
