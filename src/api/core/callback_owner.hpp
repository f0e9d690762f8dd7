// Ties an application's callback and executor to their subscription. The event loop and the executors keep copies of a
// function for some time after its subscription has ended, when the function's code may be unloaded. Services therefore
// get proxies, and the end of the subscription destroys the originals. This file must not depend on any service.
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <type_traits>
#include <utility>
#include <vector>

#include "coterie/common.hpp"
#include "threads/callback_gate.hpp"
#include "threads/callbacks.hpp"

namespace coterie::detail {

/// One function of the application. It lives until release(), or until its last proxy is destroyed. Thread-safe.
class owned_callback {
 public:
  explicit owned_callback(std::shared_ptr<const void> function) : function_(std::move(function)) {}
  /// Blocks until the calls on other threads have returned, and destroys the function unless it is the caller.
  void release() noexcept;

  /// A proxy must hold a pass while it calls the function.
  runtime::callback_gate gate;

 private:
  std::recursive_mutex destroying_;  // The function's destructor may end the subscription again.
  std::shared_ptr<const void> function_;
};

/// A local variable of a function that registers a callback. If that function does not reach subscribe(), the
/// destructor releases the callback and the executor.
class callback_owner {
 public:
  /// Replaces `f` and `on` with proxies, unless they are empty.
  template <class Result, class... Arguments>
  callback_owner(std::function<Result(Arguments...)>& f, executor& on) {
    adopt(f, [](Arguments...) -> Result {
      if constexpr (!std::is_void_v<Result>) throw std::bad_function_call();
    });
    // The task of a subscription that has ended only cleans up, so it may run on any thread.
    adopt(on, [](const std::function<void()>& task) { task(); });
  }
  ~callback_owner();
  callback_owner(const callback_owner&) = delete;
  callback_owner& operator=(const callback_owner&) = delete;

  const std::vector<std::shared_ptr<owned_callback>>& callbacks() const noexcept { return callbacks_; }
  /// Returns a subscription that closes `state`, and then releases the callback and the executor.
  subscription subscribe(std::shared_ptr<subscription_state> state);

 private:
  template <class Result, class... Arguments, class Fallback>
  void adopt(std::function<Result(Arguments...)>& f, Fallback after_release) {
    if (!f) return;
    auto original = std::make_shared<const std::function<Result(Arguments...)>>(std::exchange(f, nullptr));
    const auto* function = original.get();
    const auto owned = callbacks_.emplace_back(std::make_shared<owned_callback>(std::move(original)));
    f = [owned, function, after_release](Arguments... arguments) -> Result {
      const runtime::callback_gate::pass admitted(owned->gate);
      if (!admitted) return after_release(std::forward<Arguments>(arguments)...);
      return (*function)(std::forward<Arguments>(arguments)...);
    };
  }

  std::vector<std::shared_ptr<owned_callback>> callbacks_;
};

}  // namespace coterie::detail
