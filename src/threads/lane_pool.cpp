#include "threads/lane_pool.hpp"

#include <algorithm>
#include <limits>
#include <utility>
#include <vector>

namespace coterie::runtime {

lane_pool::lane_pool(const signal_mask& signals, std::size_t shared_slots, std::chrono::milliseconds idle_timeout)
    : free_slots_(shared_slots), threads_(signals, std::numeric_limits<std::size_t>::max()) {
  threads_.end_idle_threads(idle_timeout);
}

bool lane_pool::has_slot_for(const lane& l) const { return l.running == 0 || free_slots_ > 0; }

void lane_pool::free_slot(lanes::iterator it) {
  if (--it->second.running > 0)
    ++free_slots_;
  else if (it->second.waiting.empty())
    lanes_.erase(it);
}

void lane_pool::post(const void* lane_id, std::function<void()> task) {
  const std::scoped_lock lock(mutex_);
  if (is_stopped_) return;
  const auto it = lanes_.try_emplace(lane_id).first;
  if (!has_slot_for(it->second)) return it->second.waiting.push_back(std::move(task));
  start(it, std::move(task));
}

// Each task goes through the pool's queue, so that the lanes also take turns if the process cannot start more threads.
void lane_pool::start(lanes::iterator it, std::function<void()> task) {
  if (it->second.running++ > 0) --free_slots_;
  try {
    threads_.post([self = shared_from_this(), it, task = std::move(task)]() mutable {
      try {
        std::exchange(task, nullptr)();
      } catch (...) {  // pthread_exit() is unwinding the thread.
        self->finish(it);
        throw;
      }
      self->finish(it);
    });
  } catch (...) {
    free_slot(it);
    throw;
  }
}

// The search starts behind the lane that has just freed a slot, so that the lanes take turns.
lane_pool::lanes::iterator lane_pool::next_after(const void* lane_id) {
  const auto can_start = [this](const auto& l) { return !l.second.waiting.empty() && has_slot_for(l.second); };
  const auto it = std::find_if(lanes_.upper_bound(lane_id), lanes_.end(), can_start);
  return it != lanes_.end() ? it : std::find_if(lanes_.begin(), lanes_.end(), can_start);
}

// A task frees one slot, so at most one other can start.
void lane_pool::finish(lanes::iterator it) {
  const std::scoped_lock lock(mutex_);
  const auto* finished = it->first;
  free_slot(it);
  it = next_after(finished);
  if (it == lanes_.end()) return;
  auto task = std::move(it->second.waiting.front());
  it->second.waiting.pop_front();
  start(it, std::move(task));
}

bool lane_pool::stop(std::chrono::milliseconds timeout) noexcept {
  std::vector<std::deque<std::function<void()>>> dropped;
  {
    const std::scoped_lock lock(mutex_);
    is_stopped_ = true;
    for (auto& [id, l] : lanes_) dropped.push_back(std::exchange(l.waiting, {}));
  }
  return threads_.stop(timeout);
}

}  // namespace coterie::runtime
