#include "kernel/requests/early_calls.hpp"

#include <algorithm>
#include <utility>

namespace coterie::engine {

namespace {
constexpr std::size_t max_early_bytes = 256u << 20;  // The outbox, where most of them wait next, takes as much.
}  // namespace

void early_calls::keep(pending p) {
  if (waiting_.size() >= max_ || bytes_ >= max_early_bytes)
    return ctx_.refuse(p.call, errc::limit,
                       "too many calls are waiting for the cluster's feature level to be raised: try again later");
  bytes_ += p.bytes;
  waiting_.push_back(std::move(p));
}

void early_calls::retry() {
  std::erase_if(waiting_, [&](const pending& p) {
    const bool is_over = settle(p.call, p.deadline - ctx_.now.steady, p.ready, p.go);
    if (is_over) bytes_ -= p.bytes;
    return is_over;
  });
}

bool early_calls::cancel(call_id id) {
  const auto it = std::ranges::find(waiting_, id, &pending::call);
  if (it == waiting_.end()) return false;
  bytes_ -= it->bytes;
  waiting_.erase(it);
  return true;
}

}  // namespace coterie::engine
