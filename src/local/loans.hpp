// Values that readers use without counting a reference (hazard pointers: Michael 2004). A reader notes in its lane what
// it has borrowed. Who takes a value out of the cache leaves a reference with each who still has it, and waits for
// none. Knows neither keys nor entries.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "local/read_lanes.hpp"

namespace coterie::local {

class loan {
 public:
  using value = std::shared_ptr<const void>;

  /// By who holds its lane. `v` stays where it is until loans::secure() has been called for it.
  void begin(const value& v) noexcept { of_.store(&v, std::memory_order_relaxed); }
  /// By any thread, with no lane and no lock: it may destroy the value. Waits for nobody, so a forked child may, too.
  void end() noexcept {
    of_.store(nullptr, std::memory_order_release);
    std::atomic_signal_fence(std::memory_order_seq_cst);  // the barrier makes it one for the processor
    if (const auto turn = secured_.load(std::memory_order_acquire); turn != not_secured) let_go(turn);
  }

 private:
  friend class loans;
  static constexpr std::uint64_t not_secured = 0, letting_go = 1;
  [[gnu::noinline]] void let_go(std::uint64_t turn) noexcept;

  std::atomic<const value*> of_ = nullptr;
  /// Else the turn in which it got `kept_`. No turn comes twice, so who is late cannot let go of the next one's value.
  std::atomic<std::uint64_t> secured_ = not_secured;
  value kept_;
};

class loans {
 public:
  static constexpr std::size_t in_a_lane = 8;

  /// Without a barrier there are none.
  loans(std::size_t lanes, read_lanes::barrier b) : barrier_(b), lanes_(b != nullptr ? lanes : 0) {}

  /// For who holds that lane. Null when all are under way.
  loan* unused(std::size_t lane) noexcept {
    if (barrier_ == nullptr) return nullptr;
    for (auto& l : lanes_[lane].all)
      if (l.of_.load(std::memory_order_acquire) == nullptr &&
          l.secured_.load(std::memory_order_acquire) == loan::not_secured) [[likely]]
        return &l;
    return nullptr;
  }

  /// Before that value is moved or destroyed, while all lanes are closed. Null: before any is.
  void secure(const loan::value*) noexcept;

 private:
  struct alignas(128) of_lane {
    std::array<loan, in_a_lane> all;
  };

  const read_lanes::barrier barrier_;
  std::vector<of_lane> lanes_;
  std::uint64_t turn_ = loan::letting_go;
};

}  // namespace coterie::local
