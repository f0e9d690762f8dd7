#include "api/core/callback_owner.hpp"

#include <array>
#include <cstddef>

#include "api/edge.hpp"

namespace coterie::detail {

namespace {

/// It refers to the callbacks weakly, so that a node that stops destroys them although the subscription still exists.
class owning_subscription final : public subscription_state {
 public:
  owning_subscription(std::shared_ptr<subscription_state> state,
                      const std::vector<std::shared_ptr<owned_callback>>& callbacks)
      : state_(std::move(state)) {
    for (std::size_t i = 0; i < callbacks.size(); ++i) callbacks_.at(i) = callbacks[i];
  }

  void close() noexcept override {
    // Closing the state lets the event loop drop its proxies, which must not be the last references.
    const std::array callbacks{callbacks_[0].lock(), callbacks_[1].lock()};
    state_->close();
    for (const auto& callback : callbacks) {
      if (!callback) continue;
      callback->release();
      if (callback->gate.is_inside()) return;  // The executor must outlive the callback that it is running.
    }
  }

 private:
  const std::shared_ptr<subscription_state> state_;
  std::array<std::weak_ptr<owned_callback>, 2> callbacks_;  // the callback and its executor
};

}  // namespace

void owned_callback::release() noexcept {
  gate.close();
  if (gate.is_inside()) return;
  const std::scoped_lock lock(destroying_);
  function_.reset();
}

callback_owner::~callback_owner() {
  for (const auto& callback : callbacks_) callback->release();
}

subscription callback_owner::subscribe(std::shared_ptr<subscription_state> state) {
  auto owning = std::make_shared<owning_subscription>(std::move(state), callbacks_);
  callbacks_.clear();
  return made<subscription>(std::move(owning));
}

}  // namespace coterie::detail
