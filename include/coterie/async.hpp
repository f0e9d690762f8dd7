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
  std::exception_ptr thrown{};  ///< The exception that the blocking function would have thrown.
};

struct call_state {
  virtual ~call_state() = default;
  virtual void cancel() noexcept = 0;
};

/// Defined in coterie/asio.hpp. If the compiler reports that this type is incomplete, include that header.
template <class Token>
struct token_of_asio;

/// Distinguishes a completion token from an optional argument of one of the given types.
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
  /// Returns the value. If the call failed, throws the same coterie::error as the blocking function.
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
  /// Completes the call with std::errc::operation_canceled, unless it already has a result. Never blocks. A cancelled
  /// write may still be applied. A lock that is granted concurrently with the cancellation is released immediately.
  void cancel() const noexcept {
    if (const auto s = state_.lock()) s->cancel();
  }

 private:
  friend struct detail::maker;
  explicit pending_call(std::weak_ptr<detail::call_state> s) noexcept : state_(std::move(s)) {}
  std::weak_ptr<detail::call_state> state_;
};

/// An asynchronous call that has not started yet. It owns copies of its arguments, is move-only, and can be started
/// once. It has the same effect and errors as the blocking function, except that it never fails with errc::in_callback.
/// A started call completes exactly once; if the node stops first, it fails with errc::closed.
template <class T>
class [[nodiscard("the call does nothing until you call start() or pass a completion token")]] async_call {
 public:
  async_call(async_call &&) noexcept = default;
  async_call& operator=(async_call&&) noexcept = default;
  ~async_call() = default;

  /// Sets the timeout of this call and returns the call. call_within does not affect asynchronous calls.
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
  /// Receives the result once and must not block. It may run on any thread, including the node's event loop and the
  /// thread that starts or cancels the call.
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
