// The types behind the non-blocking `async_` functions. See docs/how-to/async.md.
#pragma once

#include <concepts>
#include <exception>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <type_traits>
#include <utility>
#include <variant>

#include "coterie/common.hpp"

namespace coterie {

namespace detail {

struct call_failure {
  std::error_code code{};
  std::string what{};
  /// The exception that call_result::value() throws for this failure.
  std::exception_ptr thrown{};
};

struct call_state {
  virtual ~call_state() = default;
  virtual void cancel() noexcept = 0;
};

/// Adapts an async_call to an Asio completion token. If the compiler reports that this type is incomplete, include
/// coterie/asio.hpp, which defines it. To pass a callback without Asio, use async_call::start() instead.
template <class Token>
struct token_of_asio;  // Include coterie/asio.hpp, or write async_get(key).start(callback).

/// Satisfied if `Token` is not convertible to any of `Arguments`. This keeps overload resolution from mistaking an
/// optional argument, such as kv_options, for an Asio completion token.
template <class Token, class... Arguments>
concept token_but = (!std::is_convertible_v<Token, Arguments> && ...);

}  // namespace detail

/// The result of an asynchronous call: either a value or an error.
template <class T>
class [[nodiscard("check the result for an error")]] call_result {
 public:
  using value_type = std::conditional_t<std::is_void_v<T>, std::monostate, T>;

  /// Returns true if the call succeeded.
  explicit operator bool() const noexcept { return !failure_.code; }
  /// Returns the error, which is an errc or std::errc::operation_canceled. The code is empty after success.
  std::error_code code() const noexcept { return failure_.code; }
  /// Returns a message that describes the failure and how to fix it, or an empty string after success.
  const std::string& what() const noexcept { return failure_.what; }
  /// Returns the call's value. If the call failed, throws the coterie::error that its blocking version would throw.
  value_type& value() {
    if (failure_.code) std::rethrow_exception(failure_.thrown);
    return value_;
  }

 private:
  friend struct detail::maker;
  explicit call_result(value_type v, detail::call_failure f) : value_(std::move(v)), failure_(std::move(f)) {}
  value_type value_;
  detail::call_failure failure_;
};

/// A handle for cancelling an asynchronous call that has started. Destroying the handle does not cancel the call.
/// Copies refer to the same call. Thread-safe.
class pending_call {
 public:
  pending_call() noexcept = default;
  /// Cancels the call without blocking. Unless the call has already finished, it fails with
  /// std::errc::operation_canceled. A cancelled write may still be applied. If a lock request is granted just as it is
  /// cancelled, the lock is released automatically.
  void cancel() const noexcept {
    if (const auto s = state_.lock()) s->cancel();
  }

 private:
  friend struct detail::maker;
  explicit pending_call(std::weak_ptr<detail::call_state> s) noexcept : state_(std::move(s)) {}
  std::weak_ptr<detail::call_state> state_;
};

/// A prepared call, as returned by the `async_` functions. It does nothing until you call start() or pass an Asio
/// completion token. It owns copies of its arguments, is move-only, and can be started once.
///
/// The call has the same effect and errors as its blocking version (get() for async_get(), for example), but never
/// fails with errc::in_callback. A started call completes exactly once. If the node stops first, the call fails with
/// errc::closed.
template <class T>
class [[nodiscard("the call does nothing until you call start() or pass a completion token")]] async_call {
 public:
  async_call(async_call &&) noexcept = default;
  async_call& operator=(async_call&&) noexcept = default;
  ~async_call() = default;

  /// Sets this call's timeout and returns the call for chaining, as in `kv.async_get(key).within(200ms).start(f)`. It
  /// has no effect on a call that has its own timeout argument. A per-thread timeout set with coterie::call_within does
  /// not apply to asynchronous calls.
  async_call within(ms limit)&& {
    limit_ = limit < ms(1) ? ms(1) : limit;
    return std::move(*this);
  }

  /// Starts the call without blocking. On completion, `f` receives the call_result<T> on the executor `on`, or on the
  /// node's callback executor if `on` is omitted. `f` may be move-only. If the node and its callback thread have
  /// already stopped, `f` runs inside start().
  template <std::invocable<call_result<T>> Function>
  pending_call start(Function f, executor on = {})&& {
    struct ending {
      Function f;
      std::optional<call_result<T>> result{};
    };
    auto end = std::make_shared<ending>(ending{std::move(f)});
    return std::move(*this).begin([end, on = on ? std::move(on) : callbacks_](call_result<T> r) mutable {
      end->result.emplace(std::move(r));
      on([end = std::move(end)] { std::move(end->f)(std::move(*end->result)); });
    });
  }

  /// Starts the call as an Asio operation with the completion signature void(error_code, T). Requires coterie/asio.hpp.
  template <class Token>
  auto operator()(Token token)&& {
    return detail::token_of_asio<Token>::begin(std::move(*this), std::move(token));
  }

 private:
  friend struct detail::maker;
  template <class>
  friend struct detail::token_of_asio;
  /// The internal completion callback. It is called once with the call's result and must not block. It may run on any
  /// thread, including the node's event loop and the thread that starts or cancels the call.
  using finish = std::function<void(call_result<T>)>;
  using beginning = std::function<pending_call(std::optional<ms> limit, finish)>;
  async_call(beginning b, executor callbacks, bool is_harmless)
      : begin_(std::move(b)), callbacks_(std::move(callbacks)), is_harmless_(is_harmless) {}
  pending_call begin(finish f)&& { return std::exchange(begin_, nullptr)(limit_, std::move(f)); }

  beginning begin_;
  executor callbacks_;
  std::optional<ms> limit_{};
  bool is_harmless_;  // True if cancelling the call leaves no side effects.
};

}  // namespace coterie
