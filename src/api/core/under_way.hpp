// Errands that no thread waits for: each answer is read on the loop, and the next request is made there. Knows no
// service.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>

#include "api/core/errand.hpp"
#include "api/core/node_core.hpp"
#include "coterie/async.hpp"
#include "threads/callback_gate.hpp"

namespace coterie::detail {

call_failure failure_for_host(const failure&);
call_failure cancellation();

template <class T>
using finish = std::function<void(call_result<T>)>;

template <class T>
call_result<T> failed_call(call_failure f) {
  return made<call_result<T>>(typename call_result<T>::value_type(), std::move(f));
}
template <class T>
call_result<T> result_for_host(result<T> r) {
  if (!r) return failed_call<T>(failure_for_host(r.error()));
  if constexpr (std::is_void_v<T>)
    return made<call_result<T>>(std::monostate(), call_failure());
  else
    return made<call_result<T>>(std::move(*r), call_failure());
}

/// A call with a single request, whose responses the service reads itself. It completes once, by end() or by cancel(),
/// whichever comes first. Thread-safe.
template <class T>
class open_call : public call_state {
 public:
  open_call(std::shared_ptr<node_core> n, finish<T> f) : node_(std::move(n)), finish_(std::move(f)) {}
  /// Must be called before the application receives the pending_call.
  void has_asked(engine::call_id id) { call_ = id; }
  void end(result<T> r) {
    if (!is_over_.exchange(true)) finish_(result_for_host(std::move(r)));
  }
  void cancel() noexcept override {
    if (!node_->calls.here() || is_over_.exchange(true)) return;
    runtime::guarded(node_->host->completion_log(), "an executor", [&] {
      node_->calls.cancel(call_);
      finish_(failed_call<T>(cancellation()));
    });
  }

 private:
  const std::shared_ptr<node_core> node_;
  const finish<T> finish_;
  engine::call_id call_;
  std::atomic<bool> is_over_ = false;
};

/// The requests of one call, one after the other. It lives as long as the node has one of them. Thread-safe.
class under_way : public call_state, public std::enable_shared_from_this<under_way> {
 public:
  struct terms {
    std::optional<ms> limit{};  ///< of each request
    ms pause{0};                ///< before each but the first
  };
  under_way(std::shared_ptr<node_core> n, terms t) : node_(std::move(n)), terms_(t) {}

  void ask(wire::request);
  void cancel() noexcept final;
  /// For a request that the node lets wait without bound.
  void give_up_after(ms, failure);
  /// The node forgets the request, which may be a stream; now, or as soon as it has it.
  void hang_up() noexcept;

 protected:
  void ask_again(wire::request);
  /// Calls `f` unless it was cancelled, which it can't be meanwhile. `f` says whether that ends it.
  template <class F>
  bool unless_over(F f) {
    const std::scoped_lock lock(mutex_);
    if (is_over_) return false;
    is_over_ = f();
    return true;
  }
  /// For destructors: the node dropped a request without an answer, which it does at its end.
  void end_as_closed() noexcept;
  /// The first answer to each request; on the loop thread, or in ask() when the node does not take it.
  virtual void on_answer(result<wire::response>) = 0;
  virtual void tell_failure(call_failure) = 0;

  const std::shared_ptr<node_core> node_;

 private:
  /// True for the first who says it, who has to tell the host.
  bool end() noexcept;
  void break_off(call_failure);

  const terms terms_;
  std::mutex mutex_;
  engine::call_id call_;
  bool is_over_ = false, has_hung_up_ = false;
};

/// What stays of a call that is cancelled.
enum class effect { none, some };

/// `f` is code of the application, so it is destroyed right after its call, whoever still has a copy of the result. The
/// exception of its executor can reach a caller only on the thread that started the call.
template <class T>
finish<T> tracked(const std::shared_ptr<host_calls>& host, finish<T> f) {
  return
      [host, once = std::make_shared<finish<T>>(std::move(f)), starter = std::this_thread::get_id()](call_result<T> r) {
        const runtime::callback_gate::pass running(host->completions);
        try {
          std::exchange(*once, nullptr)(std::move(r));
        } catch (...) {
          if (std::this_thread::get_id() == starter) throw;
          runtime::guarded(host->completion_log(), "an executor", [] { throw; });
        }
      };
}

/// `begin` takes the caller's limit and a finish<T>, and gives a pending_call.
template <class T, class Begin>
async_call<T> beginning_with(const node_core& n, effect e, Begin begin) {
  const executor callbacks = [host = n.host](std::function<void()> f) { host->call_surely(std::move(f)); };
  auto begin_tracked = [host = n.host, begin = std::move(begin)](std::optional<ms> limit, finish<T> f) mutable {
    return begin(limit, tracked<T>(host, std::move(f)));
  };
  return made<async_call<T>>(std::move(begin_tracked), callbacks, e == effect::none);
}

/// Returns a function that restores the type of an errand's result, and passes it to `f`.
template <class T>
finish<untyped_value> untyped(finish<T> f) {
  return [f = std::move(f)](call_result<untyped_value> r) {
    f(r ? result_for_host(typed<T>(std::move(r.value()))) : failed_call<T>(maker::failure_of(r)));
  };
}

pending_call begin_untyped(const std::shared_ptr<node_core>&, untyped_errand, under_way::terms, finish<untyped_value>);
async_call<untyped_value> not_waiting_untyped(const std::shared_ptr<node_core>&, untyped_errand);

template <class T>
pending_call begin_errand(const std::shared_ptr<node_core>& n, errand<T> e, under_way::terms t, finish<T> f) {
  return begin_untyped(n, std::move(e), t, untyped(std::move(f)));
}

template <class T>
async_call<T> not_waiting(const std::shared_ptr<node_core>& n, errand<T> e) {
  return maker::adapt<async_call<T>>(not_waiting_untyped(n, std::move(e)), untyped<T>);
}

}  // namespace coterie::detail
