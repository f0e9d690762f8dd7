// How a node calls its host: callbacks on an executor, and lines for its log. Knows no engine.
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "api/core/exception_limit.hpp"
#include "base/log.hpp"
#include "base/slow_subscribers.hpp"
#include "coterie/node_settings.hpp"
#include "runtime/log_thread.hpp"
#include "threads/callback_gate.hpp"
#include "threads/callbacks.hpp"
#include "threads/host_process.hpp"
#include "threads/threads.hpp"

namespace coterie::detail {

/// Returns the start of a log line of this severity, such as "warn  ". All prefixes have six characters.
const char* log_prefix(log_severity) noexcept;

/// Thread-safe. A shared_ptr owns it: an executor of the host may run a callback after the node is gone.
class host_calls : public std::enable_shared_from_this<host_calls> {
 public:
  struct options {
    executor callbacks{};                                         ///< empty = a thread of the node
    std::function<void(log_severity, const std::string&)> log{};  ///< empty = warnings go to standard error
    std::string name{};                                           ///< the node's, as the host gave it
  };
  /// Must be called on the thread that starts the node.
  explicit host_calls(options);

  /// Returns a strand on the given executor, or on the node's. It calls nothing after close(), even if it is created
  /// later. See error_log() for `subject`.
  std::shared_ptr<runtime::strand> make_strand(executor, std::string subject);
  /// One call on the node's executor.
  void call(std::function<void()>);
  /// The same, but here and now when the node's own thread for that has ended.
  void call_surely(std::function<void()>);
  /// Whether this thread is inside a callback of this node.
  bool is_calling() const noexcept { return runtime::callback_scope::inside(this); }
  /// Whether that callback runs on a thread of the node, which others need.
  bool forbids_waiting() const noexcept { return runtime::callback_scope::forbids_waiting(this); }
  /// Returns true on the node's own callback thread, also while that destroys a callback.
  bool is_callback_thread() const noexcept {
    return callback_thread_ && runtime::callback_scope::inside(callback_thread_.get());
  }

  void report(log_level, const std::string&) const;
  /// Returns a function that logs what runtime::guarded catches, within the exception_limit. It may outlive the node.
  /// `subject` names the owner of the application's code, such as "cache 'prices'".
  std::function<void(const std::string&)> error_log(std::string subject) const;
  /// Returns the error_log() for the completion handlers of asynchronous calls, and for their executors.
  std::function<void(const std::string&)> completion_log() const { return error_log("async call"); }
  /// Passes the exception that the caller has caught to error_log(). It does nothing after close(), when a handler that
  /// was left running may have outlived the application's log.
  void log_exception(std::string subject, const char* thrower);
  /// Logs that a subscriber has lost a message, within the limits of slow_subscribers. Only the event loop may call it.
  void log_slow_subscriber(std::string_view channel);

  /// The node's thread calls what it was handed; then no callback begins.
  void close();

  /// A thread holds a pass while it runs and destroys a completion handler or a task of the application.
  runtime::callback_gate completions;
  /// The mask of the thread that started the node. The node's threads set it while they run the application's code.
  const runtime::signal_mask signals = runtime::signal_mask::of_this_thread();

 private:
  /// Runs `f` after a short delay, unless the node closes first.
  void retry_later(std::function<void()> f);

  const options opt_;
  const runtime::birthplace born_;
  std::unique_ptr<runtime::log_thread> log_;                   // null when the host has none
  std::shared_ptr<runtime::callback_thread> callback_thread_;  // null when the host gave an executor
  executor executor_;

  mutable std::mutex exceptions_mutex_;
  mutable exception_limit exceptions_;
  slow_subscribers slow_subscribers_{"an embedded subscriber"};

  std::mutex mutex_;
  std::vector<std::weak_ptr<runtime::strand>> strands_;
  std::unique_ptr<runtime::callback_thread> retry_thread_;  // started when an executor first refuses a callback
  bool is_closed_ = false;
  std::size_t most_strands_ = 64;  // then those that are over are taken out
};

}  // namespace coterie::detail
