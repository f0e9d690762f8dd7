#include "base/memory_budget.hpp"

#include <algorithm>

namespace coterie {

std::size_t memory_budget::available() const { return limit - std::min(limit, used.load()); }

// A request counts as half of the budget at most, so even the largest one is admitted when the node is quiet.
bool budget_account::has_room(std::size_t amount) const {
  const auto& budget = queue_.budget();
  return used_ + std::min(amount, budget.limit / 2) <= budget.available();
}

void budget_queue::admit() {
  const auto fits = [](const budget_account* a) { return a->has_room(a->waiters_.front()->wanted_); };
  for (auto it = std::ranges::find_if(turns_, fits); it != turns_.end(); it = std::ranges::find_if(turns_, fits)) {
    auto& first = *(*it)->waiters_.front();
    turns_.splice(turns_.end(), turns_, it);
    const auto on_granted = first.stop_waiting();
    first.resize(first.wanted_);
    on_granted();
  }
}

void reservation::resize(std::size_t amount) {
  const auto before = std::exchange(bytes_, amount);
  if (amount == before) return;
  const auto& queue = account_->queue_;
  account_->used_ += amount - before;  // modulo 2^64, so it also subtracts
  queue.budget().used += amount - before;
  if (amount < before && queue.has_waiters() && queue.wake_) queue.wake_();
}

bool reservation::try_reserve(std::size_t amount) {
  release();
  if (account_->waiting() > 0 || !account_->has_room(amount)) return false;
  resize(amount);
  return true;
}

void reservation::wait_for(std::size_t amount, std::function<void()> on_granted) {
  release();
  auto& queue = account_->queue_;
  auto& waiters = account_->waiters_;
  if (waiters.empty()) queue.turns_.push_back(account_.get());
  place_ = waiters.insert(waiters.end(), this);
  wanted_ = amount;
  on_granted_ = std::move(on_granted);
  ++queue.budget().waiting;
  ++queue.budget().delayed;
  if (queue.wake_) queue.wake_();
}

std::function<void()> reservation::stop_waiting() {
  auto& queue = account_->queue_;
  account_->waiters_.erase(place_);
  if (account_->waiters_.empty()) queue.turns_.remove(account_.get());
  --queue.budget().waiting;
  return std::exchange(on_granted_, nullptr);
}

void reservation::release() {
  if (is_waiting()) stop_waiting();
  resize(0);
}

void reservation::move_to(std::shared_ptr<budget_account> other) {
  const auto amount = bytes_;
  release();
  account_ = std::move(other);
  resize(amount);
}

}  // namespace coterie
