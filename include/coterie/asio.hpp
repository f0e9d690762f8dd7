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
        using kind = their_asio::cancellation_type;
        const auto self = weak.lock();
        if (self && (type & (is_harmless ? kind::all : kind::terminal)) != kind::none) self->pending().cancel();
      });
  }
  void has_begun(pending_call p) {
    const std::scoped_lock lock(mutex_);
    pending_ = std::move(p);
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
    pending().cancel();
    result_.reset();
    handler_.reset();
  }

 private:
  using executor_type = their_asio::associated_executor_t<Handler>;

  pending_call pending() {
    const std::scoped_lock lock(mutex_);
    return pending_;
  }

  void call_handler() {
    std::unique_lock lock(mutex_);  // Waits until finish() has stopped using the executor.
    const auto work = std::move(*work_);
    work_.reset();
    lock.unlock();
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
  template <class T>
  static auto begin(async_call<T> call, Token token) {
    const auto initiate = [](auto handler, async_call<T> what) {
      const auto c = std::make_shared<asio_call<T, decltype(handler)>>(std::move(handler));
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
