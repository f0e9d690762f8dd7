// Asio support: completion tokens for all `async_` functions, and Asio executors for callbacks. See
// docs/how-to/async.md.
//
// This is the only header that includes Asio. It uses standalone Asio (1.19 or later) by default, and Boost.Asio (1.77
// or later) if COTERIE_BOOST_ASIO is defined or standalone Asio is not installed. The same library works with both.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <system_error>
#include <type_traits>
#include <utility>
#include <vector>

#include "coterie/coterie.hpp"

#if defined(COTERIE_BOOST_ASIO) || !__has_include(<asio/async_result.hpp>)
#include <boost/asio/associated_cancellation_slot.hpp>
#include <boost/asio/associated_executor.hpp>
#include <boost/asio/async_result.hpp>
#include <boost/asio/error.hpp>
#include <boost/asio/execution.hpp>
#include <boost/asio/execution_context.hpp>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/post.hpp>
#if __has_include(<boost/asio/cancel_after.hpp>)
#define COTERIE_DETAIL_ASIO_TIMEOUTS
#include <boost/asio/cancel_after.hpp>
#include <boost/asio/cancel_at.hpp>
#include <boost/asio/deferred.hpp>
#include <boost/asio/system_executor.hpp>
#endif
namespace coterie::detail {
namespace their_asio = ::boost::asio;
using their_error_code = ::boost::system::error_code;
}  // namespace coterie::detail
#else
#include <asio/associated_cancellation_slot.hpp>
#include <asio/associated_executor.hpp>
#include <asio/async_result.hpp>
#include <asio/error.hpp>
#include <asio/execution.hpp>
#include <asio/execution_context.hpp>
#include <asio/executor_work_guard.hpp>
#include <asio/post.hpp>
#if __has_include(<asio/cancel_after.hpp>)
#define COTERIE_DETAIL_ASIO_TIMEOUTS
#include <asio/cancel_after.hpp>
#include <asio/cancel_at.hpp>
#include <asio/deferred.hpp>
#include <asio/system_executor.hpp>
#endif
namespace coterie::detail {
namespace their_asio = ::asio;
using their_error_code = std::error_code;
}  // namespace coterie::detail
#endif

namespace coterie {
namespace detail {

/// An Asio service that tracks coterie's pending operations on one execution context. When the context is destroyed,
/// the service cancels those operations and destroys their handlers without invoking them, as Asio does for its own.
class asio_users final : public their_asio::execution_context::service {
 public:
  struct user {
    virtual ~user() = default;
    virtual void abandon() noexcept = 0;
  };
  using key_type = asio_users;
  static inline their_asio::execution_context::id id;

  explicit asio_users(their_asio::execution_context& c) : service(c) {}
  /// Registers the operation `u` so that it is cancelled when the execution context of `e` is destroyed. Does nothing
  /// if `e` has no execution context.
  template <class Executor>
  static void add(const Executor& e, std::shared_ptr<user> u) {
    using their_asio::execution::context_t;
    if constexpr (their_asio::can_query<Executor, context_t>::value) {
      their_asio::execution_context& context = their_asio::query(e, context_t());
      their_asio::use_service<asio_users>(context).keep(std::move(u));
    }
  }

 private:
  void keep(std::shared_ptr<user> u) {
    const std::scoped_lock lock(mutex_);
    if (all_.size() >= tidy_at_) {
      std::erase_if(all_, [](const auto& x) { return x.use_count() == 1; });
      tidy_at_ = 2 * all_.size() + 16;
    }
    all_.push_back(std::move(u));
  }
  // Loops because the destructor of a handler may start further calls.
  void shutdown() override {
    while (!all_.empty())
      for (const auto& u : std::exchange(all_, {})) u->abandon();
  }

  std::mutex mutex_;
  std::vector<std::shared_ptr<user>> all_;
  std::size_t tidy_at_ = 0;  // At this size, keep() removes the entries that are no longer referenced elsewhere.
};

template <class Executor>
class asio_poster final : public asio_users::user {
 public:
  explicit asio_poster(Executor e) : executor_(std::move(e)) {}
  void post(std::function<void()> f) {
    const std::scoped_lock lock(mutex_);
    if (executor_) their_asio::post(*executor_, std::move(f));
  }
  void abandon() noexcept override {
    const std::scoped_lock lock(mutex_);
    executor_.reset();
  }

 private:
  std::mutex mutex_;
  std::optional<Executor> executor_;
};

/// The state of one asynchronous call. It counts as outstanding work on the handler's executor until the handler runs.
template <class T, class Handler>
class asio_call final : public asio_users::user, public std::enable_shared_from_this<asio_call<T, Handler>> {
 public:
  explicit asio_call(Handler h) : work_(their_asio::get_associated_executor(h)), handler_(std::move(h)) {}

  /// Connects the handler's Asio cancellation slot before the call starts. `is_harmless` means that cancelling the call
  /// leaves no side effects. Such a call supports every cancellation type; others support only terminal cancellation.
  void prepare(bool is_harmless) {
    asio_users::add(work_->get_executor(), this->shared_from_this());
    if (auto slot = their_asio::get_associated_cancellation_slot(*handler_); slot.is_connected())
      slot.assign([weak = this->weak_from_this(), is_harmless](their_asio::cancellation_type type) {
        if (const auto self = weak.lock(); self && supports(type, is_harmless)) self->cancel();
      });
  }
#ifdef COTERIE_DETAIL_ASIO_TIMEOUTS
  /// Cancels the call when a timer expires. The timer lives in the handler's execution context, and ends with the call.
  template <class Timer, class Expiry>
  void cancel_on(Expiry expiry, their_asio::cancellation_type type, bool is_harmless) {
    if (!supports(type, is_harmless)) return;
    std::shared_ptr<Timer> timer;
    if constexpr (std::is_constructible_v<typename Timer::executor_type, executor_type>)
      timer = std::make_shared<Timer>(work_->get_executor(), expiry);
    else
      timer = std::make_shared<Timer>(their_asio::system_executor(), expiry);
    timer->async_wait([weak = this->weak_from_this()](const their_error_code& code) {
      if (const auto self = weak.lock(); self && !code) self->cancel();
    });
    timer_ = std::move(timer);
  }
#endif
  void has_begun(pending_call p) {
    std::unique_lock lock(mutex_);
    pending_ = std::move(p);
    const bool was_cancelled = is_cancelled_;
    lock.unlock();
    if (was_cancelled) cancel();
  }
  /// Stores the result and posts the handler to its executor. May be called from any thread.
  void finish(call_result<T> r) {
    const std::scoped_lock lock(mutex_);
    if (!work_) return;
    result_.emplace(std::move(r));
    their_asio::post(work_->get_executor(), [self = this->shared_from_this()] { self->call_handler(); });
  }
  void abandon() noexcept override {
    {
      const std::scoped_lock lock(mutex_);
      work_.reset();
    }
    cancel();
    timer_.reset();
    result_.reset();
    handler_.reset();
  }

 private:
  using executor_type = their_asio::associated_executor_t<Handler>;

  static bool supports(their_asio::cancellation_type type, bool is_harmless) {
    using kind = their_asio::cancellation_type;
    return (type & (is_harmless ? kind::all : kind::terminal)) != kind::none;
  }

  void cancel() {
    std::unique_lock lock(mutex_);
    is_cancelled_ = true;
    const auto pending = pending_;
    lock.unlock();
    pending.cancel();
  }

  void call_handler() {
    std::unique_lock lock(mutex_);  // Waits until finish() has stopped using the executor.
    const auto work = std::move(*work_);
    work_.reset();
    lock.unlock();
    timer_.reset();
    auto handler = std::move(*handler_);
    auto result = std::move(*result_);
    handler_.reset();
    result_.reset();
    if (auto slot = their_asio::get_associated_cancellation_slot(handler); slot.is_connected()) slot.clear();
    their_error_code code;
    if (result.code() == std::errc::operation_canceled)
      code = their_asio::error::operation_aborted;
    else if (!result)
      code = result.code();
    if constexpr (std::is_void_v<T>)
      std::move(handler)(code);
    else
      std::move(handler)(code, result ? std::move(result.value()) : T());
  }

  std::mutex mutex_;
  // Empty once the call has completed or been abandoned.
  std::optional<their_asio::executor_work_guard<executor_type>> work_;
  std::optional<Handler> handler_;
  std::optional<call_result<T>> result_{};
  pending_call pending_{};
  bool is_cancelled_ = false;  // A timer can expire before the call has begun.
  std::shared_ptr<void> timer_{};
};

template <class T>
struct signature_of {
  using type = void(their_error_code, T);
};
template <>
struct signature_of<void> {
  using type = void(their_error_code);
};

template <class Token>
struct token_of_asio {
  template <class T, class... Timeout>
  static auto begin(async_call<T> call, Token token, Timeout... timeout) {
    const auto initiate = [=](auto handler, async_call<T> what) {
      const auto c = std::make_shared<asio_call<T, decltype(handler)>>(std::move(handler));
      (timeout.apply_to(*c, is_harmless(what)), ...);
      c->prepare(is_harmless(what));
      c->has_begun(begin_now(std::move(what), [c](call_result<T> r) { c->finish(std::move(r)); }));
    };
    return their_asio::async_initiate<Token, typename signature_of<T>::type>(initiate, token, std::move(call));
  }

 private:
  template <class T>
  static bool is_harmless(const async_call<T>& call) {
    return call.is_harmless_;
  }
  template <class T, class Finish>
  static pending_call begin_now(async_call<T> call, Finish f) {
    return std::move(call).begin(std::move(f));
  }
};

#ifdef COTERIE_DETAIL_ASIO_TIMEOUTS
// Asio's cancel_after and cancel_at create their timer on the executor of an I/O object, which a call does not have.
// The call therefore unwraps these tokens, and creates the timer once it has its handler.

template <class Clock, class Traits, class Expiry>
struct asio_timeout {
  Expiry expiry;
  their_asio::cancellation_type type;

  template <class Call>
  void apply_to(Call& call, bool is_harmless) const {
    call.template cancel_on<their_asio::basic_waitable_timer<Clock, Traits>>(expiry, type, is_harmless);
  }
};

template <class Token, class Clock, class Traits>
struct token_of_asio<their_asio::cancel_after_t<Token, Clock, Traits>> {
  template <class T>
  static auto begin(async_call<T> call, their_asio::cancel_after_t<Token, Clock, Traits> t) {
    const asio_timeout<Clock, Traits, typename Clock::duration> timeout{t.timeout_, t.cancel_type_};
    return token_of_asio<Token>::begin(std::move(call), std::move(t.token_), timeout);
  }
};

template <class Token, class Clock, class Traits>
struct token_of_asio<their_asio::cancel_at_t<Token, Clock, Traits>> {
  template <class T>
  static auto begin(async_call<T> call, their_asio::cancel_at_t<Token, Clock, Traits> t) {
    const asio_timeout<Clock, Traits, typename Clock::time_point> timeout{t.expiry_, t.cancel_type_};
    return token_of_asio<Token>::begin(std::move(call), std::move(t.token_), timeout);
  }
};

/// Without a token of their own, the adapters return a deferred operation.
template <class Partial>
struct partial_token_of_asio {
  template <class T>
  static auto begin(async_call<T> call, Partial adapter) {
    return std::move(call)(adapter(their_asio::deferred));
  }
};
template <class Clock, class Traits>
struct token_of_asio<their_asio::partial_cancel_after<Clock, Traits>>
    : partial_token_of_asio<their_asio::partial_cancel_after<Clock, Traits>> {};
template <class Clock, class Traits>
struct token_of_asio<their_asio::partial_cancel_at<Clock, Traits>>
    : partial_token_of_asio<their_asio::partial_cancel_at<Clock, Traits>> {};
#endif

}  // namespace detail

/// Returns an executor that posts callbacks to the Asio executor `e`, for example `node.kv().watch("k", {}, f,
/// coterie::on(strand))`. It does not keep `io_context::run()` from returning. Callbacks are dropped once the execution
/// context has been destroyed.
template <class Executor>
executor on(const Executor& e) {
  const auto poster = std::make_shared<detail::asio_poster<Executor>>(e);
  detail::asio_users::add(e, poster);
  return [poster](std::function<void()> f) { poster->post(std::move(f)); };
}

}  // namespace coterie
