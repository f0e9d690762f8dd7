// How threads of the host ask the engine: a request goes to the loop, and its answer becomes a result. Knows no
// service.
#pragma once

#include <memory>
#include <optional>
#include <shared_mutex>
#include <tuple>
#include <utility>

#include "api/core/errand.hpp"
#include "api/core/host_calls.hpp"
#include "runtime/driver.hpp"

namespace coterie::detail {

/// What calls fail with after the end of a node, or in a child that was forked off (`here` is false).
failure node_closed(bool here);
failure not_its_turn(ms had);
/// A span that can be added to any time.
ms bounded(ms);

/// Thread-safe. It owns the driver from begin() to end(); outside of that every call fails with closed.
class calls {
 public:
  using on_answer = runtime::driver::on_answer;
  explicit calls(const host_calls& host) : host_(host) {}
  ~calls();
  void begin(std::unique_ptr<runtime::driver>);
  /// Stops the driver at once.
  void end();
  /// False in a child that was forked off, which has none of the node's threads.
  bool here() const noexcept { return born_.here(); }
  bool on_loop_thread() const;
  /// Tells the engine what only the API can know.
  void happened(engine::event);
  /// See driver::set_conditions().
  void set_conditions(const void* owner, wire::conditions);

  /// Answers come on the loop thread, or at once with errc::closed when the node is over and errc::limit when it has
  /// too much to do. Never waits.
  engine::call_id submit(wire::request, on_answer, std::optional<ms> timeout = {});
  /// For whom nobody waits: what ends something is always taken.
  void submit(wire::request r) { std::ignore = tell(std::move(r)); }
  /// Fails with closed or limit when it is not taken.
  result<void> tell(wire::request);
  void cancel(engine::call_id);
  /// On the loop thread; dropped when the node ends before.
  void post_after(ms, std::function<void()>);
  /// The same where other nodes can tell: what they send after it has returned reaches the engine behind the cancel.
  /// Waits for the loop, but not on the loop's own thread, and not when the node is over.
  void cancel_and_wait(engine::call_id);
  /// No run is given out from now on; those under way are ended by their own word. A last answer follows.
  void end_runner(engine::call_id);
  /// in_callback or closed when this thread can't wait for the node.
  result<void> may_wait() const;
  /// A failure for lack of an answer says how long the call had: so long, or as long as the node gives all.
  failure with_time(failure, std::optional<ms> had) const;
  /// Waits for the one answer; a failure and an answer of another kind are errors. `patience`: then it is cancelled,
  /// and the error is indeterminate.
  template <wire::declared_request Request>
  result<wire::response_to<Request>> ask(Request r, std::optional<ms> patience = {}) {
    return answer_as<wire::response_to<Request>>(ask_any(std::move(r), patience));
  }
  template <class T>
  result<T> wait_for(errand<T> e) {
    return typed<T>(run(std::move(e)));
  }
  struct stream {
    engine::call_id id;
    wire::response first{};
  };
  /// Waits for the first answer, which may be a failure; all later ones go to `rest`, on the loop thread.
  result<stream> open(wire::request, on_answer rest);
  /// The same for what callbacks may begin, too. On the loop's own thread it can't wait: then `first` is empty.
  result<stream> open_anywhere(wire::request, on_answer rest);
  /// ask() for an answer of any kind. After `timeout` the node itself gives up.
  result<wire::response> ask_any(wire::request, std::optional<ms> patience, std::optional<ms> timeout = {});
  ms call_timeout() const { return call_timeout_; }

 private:
  std::shared_ptr<runtime::driver> driver() const;
  result<untyped_value> run(untyped_errand);

  const host_calls& host_;
  const runtime::birthplace born_;
  ms call_timeout_{0};  // for calls that have none of their own
  mutable std::shared_mutex driver_mutex_;
  std::shared_ptr<runtime::driver> driver_;
};

}  // namespace coterie::detail
