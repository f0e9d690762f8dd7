#include "local/loans.hpp"

#include <utility>

namespace coterie::local {

void loan::let_go(std::uint64_t turn) noexcept {
  if (turn == letting_go || of_.load(std::memory_order_acquire) != nullptr) return;
  if (!secured_.compare_exchange_strong(turn, letting_go, std::memory_order_acquire)) return;
  const auto last = std::move(kept_);
  secured_.store(not_secured, std::memory_order_release);
}

void loans::secure(const loan::value* which) noexcept {
  const auto turn = turn_ + 1;
  for (auto& lane : lanes_)
    for (auto& l : lane.all) {
      if (l.secured_.load(std::memory_order_acquire) != loan::not_secured) continue;
      const auto* lent = l.of_.load(std::memory_order_acquire);
      if (lent == nullptr || (which != nullptr && lent != which)) continue;
      l.kept_ = *lent;
      l.secured_.store(turn_ = turn, std::memory_order_release);
    }
  if (turn_ != turn) return;
  // From here on a reader sees that it has a reference, or is seen to have ended without.
  barrier_();
  for (auto& lane : lanes_)
    for (auto& l : lane.all) l.let_go(turn);
}

}  // namespace coterie::local
