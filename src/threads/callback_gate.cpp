#include "threads/callback_gate.hpp"

#include <algorithm>

namespace coterie::runtime {

callback_gate::pass::pass(callback_gate& gate) : gate_(gate) {
  if (!gate_.born_.here()) {
    is_admitted_ = !gate_.is_closed();
    return;
  }
  const std::scoped_lock lock(gate_.mutex_);
  if (gate_.is_closed()) return;
  gate_.users_.push_back({gate_.last_number_ + 1, std::this_thread::get_id()});
  number_ = ++gate_.last_number_;
  is_admitted_ = true;
}

callback_gate::pass::~pass() {
  if (number_ == 0 || !gate_.born_.here()) return;
  const std::scoped_lock lock(gate_.mutex_);
  std::erase_if(gate_.users_, [this](const user& u) { return u.number == number_; });
  gate_.left_.notify_all();
}

void callback_gate::close() noexcept {
  is_closed_ = true;
  if (!born_.here()) return;
  std::unique_lock lock(mutex_);
  left_.wait(lock, [this] { return !has_other_users(last_number_); });
}

bool callback_gate::is_inside() const noexcept {
  if (!born_.here()) return false;
  const std::scoped_lock lock(mutex_);
  return std::any_of(users_.begin(), users_.end(),
                     [](const user& u) { return u.thread == std::this_thread::get_id(); });
}

bool callback_gate::wait_for_others(std::chrono::steady_clock::time_point deadline) {
  if (!born_.here()) return true;
  std::unique_lock lock(mutex_);
  return left_.wait_until(lock, deadline, [this, up_to = last_number_] { return !has_other_users(up_to); });
}

bool callback_gate::has_other_users(std::uint64_t up_to) const noexcept {
  return std::any_of(users_.begin(), users_.end(),
                     [up_to](const user& u) { return u.number <= up_to && u.thread != std::this_thread::get_id(); });
}

}  // namespace coterie::runtime
