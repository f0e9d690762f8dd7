#include "kernel/requests/early_calls.hpp"

#include <algorithm>
#include <utility>

namespace coterie::engine {

void early_calls::keep(pending p) {
  if (waiting_.size() >= max_)
    return ctx_.refuse(p.call, errc::limit,
                       "too many calls are waiting for the cluster's feature level to be raised: try again later");
  waiting_.push_back(std::move(p));
}

void early_calls::retry() {
  std::erase_if(waiting_,
                [&](const pending& p) { return settle(p.call, p.deadline - ctx_.now.steady, p.ready, p.go); });
}

bool early_calls::cancel(call_id id) {
  return std::erase_if(waiting_, [&](const pending& p) { return p.call == id; }) != 0;
}

}  // namespace coterie::engine
