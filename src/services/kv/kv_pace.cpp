#include "services/kv/kv_pace.hpp"

#include <algorithm>
#include <utility>

#include "services/kv/types.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t most_paced_bytes = 256u << 20;
constexpr const char* disk_is_behind =
    "values arrive faster than this node can write them to disk: nothing was done; try again";
}  // namespace

duration kv_pace::time_for(std::size_t bytes) const {
  return bytes_a_second_ == 0 ? duration::zero() : duration(duration(1s) * bytes / bytes_a_second_);
}

bool kv_pace::holds_back(std::size_t bytes) const {
  return bytes > machine::short_value_bytes && (bytes_a_second_ != 0 || !waiting_.empty());
}

void kv_pace::hold_back(call_id id, std::size_t bytes, duration timeout, std::function<void(duration)> go) {
  if (time_for(waiting_bytes_) >= timeout || waiting_bytes_ >= most_paced_bytes ||
      waiting_.size() >= ctx_.opt->max_calls)
    return ctx_.refuse(id, errc::timeout, disk_is_behind);
  waiting_.push_back({id, bytes, ctx_.now.steady + timeout, std::move(go)});
  waiting_bytes_ += bytes;
  ctx_.stats.add("kv.paced");
  tick();
}

// What was not used of the last milliseconds is made up for: timers are not that exact.
void kv_pace::tick() {
  const auto now = ctx_.now.steady;
  next_ = bytes_a_second_ == 0 ? now : std::max(next_, now - 10ms);
  while (!waiting_.empty() && next_ <= now) {
    const auto first = std::move(waiting_.front());
    waiting_.pop_front();
    waiting_bytes_ -= first.bytes;
    if (first.deadline <= now) {
      ctx_.refuse(first.call, errc::timeout, disk_is_behind);
    } else {
      next_ += time_for(first.bytes);
      first.go(first.deadline - now);
    }
  }
}

bool kv_pace::cancel(call_id id) {
  const auto it = std::ranges::find(waiting_, id, &waiter::call);
  if (it == waiting_.end()) return false;
  waiting_bytes_ -= it->bytes;
  waiting_.erase(it);
  return true;
}

}  // namespace coterie::engine
