#include "local/read_lanes.hpp"

#include <algorithm>
#include <bit>
#include <chrono>
#include <thread>

namespace coterie::local {

namespace {

constexpr int tries_to_read = 32, short_wait = 50;

std::size_t lanes_here(std::size_t most_lanes) {
  static const std::size_t n = std::min<std::size_t>(most_lanes, std::bit_ceil(std::thread::hardware_concurrency()));
  return std::max<std::size_t>(1, n);
}

/// A reader is done in less than a microsecond, unless its processor was taken from it. To yield would give whole time
/// slices to whoever else there is.
void wait_a_little(int times) {
  constexpr int busy = 200;
  if (times >= busy) std::this_thread::sleep_for(std::chrono::microseconds(50));
}

}  // namespace

read_lanes::read_lanes(processor p, barrier b, processor_place at)
    : processor_(p),
      processor_at_(at),
      barrier_(b),
      mask_(lanes_here(most_lanes) - 1),
      lanes_(std::make_unique<lane[]>(mask_ + 1)) {}

/// Another thread had this processor before, and holds its lane still, or owns it; or somebody changes something.
void read_lanes::reader::look_further() noexcept {
  for (int i = 0; i < tries_to_read; ++i) {
    auto& tried = all_.lanes_[number_];
    for (int wait = 0; wait < short_wait && tried.state.load(std::memory_order_relaxed) == is_closed; ++wait) {
    }
    if (enter() || take_over()) return;
    number_ = (number_ + 1) & all_.mask_;
  }
}

void read_lanes::reader::own() noexcept {
  lane_->in_a_row = 0;
  if (all_.barrier_ == nullptr) return;
  for (auto& p : lane_->places) {
    if (p.thread == nullptr) p.thread = lane_->last;
    if (p.thread != lane_->last) continue;
    p.state.store(is_read, std::memory_order_relaxed);
    entry_ = &p.state;
    lane_->owner.store(&p, std::memory_order_release);
    return;
  }
}

/// From an owner that does not read just now. One that does may have lost its processor, and keeps the lane.
bool read_lanes::reader::take_over() noexcept {
  auto& l = all_.lanes_[number_];
  auto* owner = l.owner.load(std::memory_order_acquire);
  if (owner == nullptr || owner->state.load(std::memory_order_relaxed) != is_open) return false;
  if (!l.owner.compare_exchange_strong(owner, nullptr, std::memory_order_acq_rel)) return false;
  all_.barrier_();
  for (int wait = 0; wait < short_wait; ++wait)
    if (owner->state.load(std::memory_order_acquire) == is_open) return have(l, l.state);
  l.owner.store(owner, std::memory_order_release);
  return false;
}

void read_lanes::close() noexcept {
  std::array<place*, most_lanes> owners{};
  bool any = false;
  for (std::size_t i = 0; i <= mask_; ++i) {
    auto& l = lanes_[i];
    for (int times = 0;; ++times) {
      int found = is_open;
      if (l.state.compare_exchange_weak(found, is_closed, std::memory_order_acquire, std::memory_order_relaxed)) break;
      owners[i] = l.owner.exchange(nullptr, std::memory_order_acq_rel);
      if (owners[i] != nullptr) {
        l.state.store(is_closed, std::memory_order_relaxed);
        any = true;
        break;
      }
      wait_a_little(times);
    }
  }
  if (any) barrier_();
  for (const auto* o : owners)
    for (int times = 0; o != nullptr && o->state.load(std::memory_order_acquire) != is_open; ++times)
      wait_a_little(times);
}

void read_lanes::reopen() noexcept {
  for (std::size_t i = 0; i <= mask_; ++i) lanes_[i].state.store(is_open, std::memory_order_release);
}

std::uint64_t read_lanes::hits() const noexcept {
  std::uint64_t sum = 0;
  for (std::size_t i = 0; i <= mask_; ++i) sum += lanes_[i].hits.load(std::memory_order_relaxed);
  return sum;
}

}  // namespace coterie::local
