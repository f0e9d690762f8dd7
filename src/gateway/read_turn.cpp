#include "gateway/read_turn.hpp"

#include <utility>

#include "wire/operation.hpp"

namespace coterie::gateway {

bool read_turn::take(const std::shared_ptr<account>& caller_account, const route& r) {
  if (reads_ != nullptr) return true;
  account_ = caller_account;
  reads_ = &account_->reads[&r];
  if (reads_->waiting.empty() && try_begin()) return true;
  place_ = reads_->waiting.insert(reads_->waiting.end(), this);
  return false;
}

bool read_turn::try_begin() {
  if (reads_->unreserved != nullptr)
    return memory_.emplace(account_).try_reserve(wire::largest_item * wire::payload_copies);
  reads_->unreserved = this;
  return true;
}

// A waiter always has an unreserved read ahead of it, whose end wakes it.
void read_turn::retry() {
  if (!place_ || !try_begin()) return;
  reads_->waiting.erase(*place_);
  place_.reset();
  wake_next();
  std::exchange(on_granted_, nullptr)();
}

void read_turn::wake_next() {
  if (!reads_->waiting.empty()) reads_->waiting.front()->retry_.set_in(0s);
}

void read_turn::end() {
  if (reads_ == nullptr) return;
  if (place_) reads_->waiting.erase(*place_);
  if (reads_->unreserved == this) reads_->unreserved = nullptr;
  place_.reset();
  memory_.reset();
  on_granted_ = nullptr;
  retry_.set(never);
  wake_next();
  reads_ = nullptr;
}

}  // namespace coterie::gateway
