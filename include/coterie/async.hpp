// Calls that no thread waits for: what the functions named async_... give. docs/how-to/async.md.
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
  std::exception_ptr thrown{};  ///< by the form that waits
};

struct call_state {
  virtual ~call_state() = default;
  virtual void cancel() noexcept = 0;
};

/// coterie/asio.hpp defines it. If the compiler calls it incomplete, include that header.
template <class Token>
struct token_of_asio;

/// The last argument is a completion token, not one of these.
template <class Token, class... Arguments>
concept token_but = (!std::is_convertible_v<Token, Arguments> && ...);

}  // namespace detail

/// What came of a call: its value, or why there is none.
template <class T>
class [[nodiscard("it may be an error")]] call_result {
 public:
  using value_type = std::conditional_t<std::is_void_v<T>, std::monostate, T>;

  explicit operator bool() const noexcept { return !failure_.code; }
  /// An errc, or std::errc::operation_canceled.
  std::error_code code() const noexcept { return failure_.code; }
  /// What happened and what to do; empty after success.
  const std::string& what() const noexcept { return failure_.what; }
  /// Throws coterie::error, as the form that waits does.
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

/// A call that has begun. It goes on without this object. Copies are the same call. Thread-safe.
class pending_call {
 public:
  pending_call() noexcept = default;
  /// Ends the call with std::errc::operation_canceled, unless it has a result already. Never waits. A change may be
  /// done all the same; a lock that was just being granted is released at once.
  void cancel() const noexcept {
    if (const auto s = state_.lock()) s->cancel();
  }

 private:
  friend struct detail::maker;
  explicit pending_call(std::weak_ptr<detail::call_state> s) noexcept : state_(std::move(s)) {}
  std::weak_ptr<detail::call_state> state_;
};

/// A call that has not begun, with copies of its arguments. It does what the function without `async_` does, and fails
/// in the same ways, but never with in_callback. It ends exactly once: with closed when the node ends first. Move-only,
/// and begun once.
template <class T>
class [[nodiscard("nothing is done before start(), or a completion token")]] async_call {
 public:
  async_call(async_call &&) noexcept = default;
  async_call& operator=(async_call&&) noexcept = default;
  ~async_call() = default;

  /// What call_within is for calls that wait; that does not count here.
  async_call within(ms limit)&& {
    limit_ = limit < ms(1) ? ms(1) : limit;
    return std::move(*this);
  }

  /// Begins it, and never waits. `f`, which may be move-only, gets the call_result<T>: on the executor, or where the
  /// node's callbacks run. Once the node has stopped, and with it its thread for these, it is called inside start().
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

  /// Begins it as Asio's own operations do, with the signature void(error_code, T). Needs coterie/asio.hpp.
  template <class Token>
  auto operator()(Token token)&& {
    return detail::token_of_asio<Token>::begin(std::move(*this), std::move(token));
  }

 private:
  friend struct detail::maker;
  template <class>
  friend struct detail::token_of_asio;
  /// Called once, on any thread, the node's loop and the one that begins or cancels included. It must not wait.
  using finish = std::function<void(call_result<T>)>;
  using beginning = std::function<pending_call(std::optional<ms> limit, finish)>;
  async_call(beginning b, executor callbacks, bool is_harmless)
      : begin_(std::move(b)), callbacks_(std::move(callbacks)), is_harmless_(is_harmless) {}
  pending_call begin(finish f)&& { return std::exchange(begin_, nullptr)(limit_, std::move(f)); }

  beginning begin_;
  executor callbacks_;
  std::optional<ms> limit_{};
  bool is_harmless_;  // when it is cancelled nothing stays of it
};

}  // namespace coterie
