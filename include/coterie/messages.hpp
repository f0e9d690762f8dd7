// Publish/subscribe with at-most-once delivery, and request/reply between nodes. See docs/services/pub-sub.md.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "coterie/async.hpp"
#include "coterie/common.hpp"

namespace coterie {

namespace detail {
class node_core;
}

/// An incoming message or request, passed to the callback of messenger::listen() or messenger::answer().
struct message {
  std::string channel, body;
  std::string sender;  ///< The name of the sending node.
  /// How many times the sending node has started. A change means that the sender restarted. The count is reset to 1 if
  /// that node's data is erased or it is started with `coterie run --rejoin`.
  std::uint64_t boot_epoch = 0;
  /// The message's sequence number, counted per sending node and channel. It restarts at 1 when the sender restarts. A
  /// gap normally means that messages were lost. A gap can also appear without loss if the sender published on 65,536
  /// other channels between two messages on this one.
  std::uint64_t seq = 0;
};

/// One node's reply to a request, or the reason why there is no reply.
struct node_answer {
  /// The outcome of sending a request to one node.
  enum class kind {
    answered,  ///< The node replied.
    failed,    ///< The node's handler threw an exception.
    nobody,    ///< The node has no handler for the channel.
    late,      ///< No reply arrived before the timeout. The handler may have run.
    /// Before it could reply, the target node became unreachable, restarted or removed its request handler. The request
    /// may already have been processed.
    gone,
    /// Reserved. No node reports this result.
    outdated,
    /// The target node rejected the request because too many are already queued there.
    busy,
  };
  std::string node;  ///< The name of the node that was asked.
  kind what = kind::late;
  std::string body;  ///< The reply, or an error message if there is no reply.
  /// Returns true if the node replied.
  explicit operator bool() const noexcept { return what == kind::answered; }
};

/// Returns the name of the status, such as "answered" or "failed".
[[gnu::visibility("default")]] const char* to_string(node_answer::kind) noexcept;

/// Provides publish/subscribe and request/reply messaging between nodes. Obtain it from node::messages(). Thread-safe.
/// You can call every function from the node's callback thread except ask() and ask_all(), which block and therefore
/// fail there with errc::in_callback.
class [[gnu::visibility("default")]] messenger {
 public:
  /// Sends a message to every other live node, without blocking. Listeners on this node do not receive it. Messages
  /// from one node on one channel arrive in order.
  ///
  /// Fails with errc::limit if the message violates `max-channel`, `max-body` or `message-profile`. The same
  /// error occurs if the setting `messages-per-second` is exceeded or the send queue is full (65,536 messages or 64
  /// MiB); in those two cases, retry later. Fails with errc::closed if the node has stopped.
  void publish(std::string_view channel, std::string_view body);
  void publish(std::string_view channel, std::string_view body, std::error_code&);

  /// Subscribes to a channel. The callback receives, in order, the messages that arrive after this call returns. If it
  /// falls behind by 10,000 messages or 64 MiB, the oldest are dropped, which shows as a gap in message::seq. Fails
  /// with errc::limit if the channel name is invalid or there are too many listeners.
  subscription listen(std::string_view channel, std::function<void(const message&)>, executor = {});
  /// Subscribes like listen(), and also calls `on_gap` when this node has returned from a lasting loss of its quorum,
  /// or when messages were dropped because the subscriber fell behind. Reload the state that the messages describe in
  /// `on_gap`, which may be empty. Both callbacks run in one sequence, so they never overlap. Other losses show only
  /// in message::seq.
  subscription listen_with_gaps(std::string_view channel, std::function<void(const message&)> on_message,
                                std::function<void()> on_gap, executor = {});

  /// Registers `f` to handle requests on the channel from all nodes, including this one. Its return value is the reply;
  /// if it throws, the requester receives the error. Requests are handled one at a time and in order, and are skipped
  /// if the requester has stopped waiting. message::boot_epoch and message::seq are 0 in requests.
  ///
  /// Fails with errc::limit if the channel name is invalid, and with errc::exists if this node already has a handler
  /// for it. Destroying the subscription blocks until the handler is unregistered; later requests get the status
  /// node_answer::kind::nobody (no handler).
  subscription answer(std::string_view channel, std::function<std::string(const message&)> f, executor = {});

  /// Sends a request to the named node, which may be this one, and returns the reply. If `timeout` is omitted,
  /// the setting `call-timeout` applies, unless a call_within object overrides it on this thread.
  ///
  /// Fails with errc::indeterminate if no reply arrived but the handler may have run, and with errc::timeout if the
  /// node was not reached in time. Fails with errc::not_found if the node does not exist or has no handler, and with
  /// errc::unavailable if the handler threw or the node is unreachable. Fails with errc::limit if the request exceeds
  /// the limits of publish(), or if too many requests are waiting.
  std::string ask(std::string_view node, std::string_view channel, std::string_view body,
                  std::optional<ms> timeout = {});
  std::string ask(std::string_view node, std::string_view channel, std::string_view body, std::optional<ms> timeout,
                  std::error_code&);
  /// Sends a request to all live nodes, including this one, and blocks until each has replied or failed, or until the
  /// timeout. Returns one result per node, sorted by name. The call itself fails only if no request could be sent; the
  /// error is then errc::limit, errc::closed or errc::in_callback.
  std::vector<node_answer> ask_all(std::string_view channel, std::string_view body, std::optional<ms> timeout = {});
  std::vector<node_answer> ask_all(std::string_view channel, std::string_view body, std::optional<ms> timeout,
                                   std::error_code&);

  // ---- Asynchronous forms of the functions above (see coterie/async.hpp)
  /// Sends a request to one node asynchronously; see ask() for the result and errors. To set a timeout, call within()
  /// on the returned object.
  async_call<std::string> async_ask_one(std::string_view node, std::string_view channel, std::string_view body);
  /// Sends a request to all live nodes asynchronously; see ask_all() for the result and errors. To set a timeout, call
  /// within() on the returned object.
  async_call<std::vector<node_answer>> async_ask_all(std::string_view channel, std::string_view body);
  /// Starts async_ask_one() with an Asio completion token, such as asio::use_awaitable. Include coterie/asio.hpp to use
  /// any overload that takes a token.
  auto async_ask_one(std::string_view node, std::string_view channel, std::string_view body, auto token) {
    return async_ask_one(node, channel, body)(std::move(token));
  }
  auto async_ask_all(std::string_view channel, std::string_view body, auto token) {
    return async_ask_all(channel, body)(std::move(token));
  }

  // ---- Overloads that round other durations (see coterie/chrono.hpp)
  std::string ask(std::string_view node, std::string_view channel, std::string_view body,
                  detail::inexact_duration timeout) {
    return ask(node, channel, body, timeout.rounded);
  }
  std::string ask(std::string_view node, std::string_view channel, std::string_view body,
                  detail::inexact_duration timeout, std::error_code & ec) {
    return ask(node, channel, body, timeout.rounded, ec);
  }
  std::vector<node_answer> ask_all(std::string_view channel, std::string_view body, detail::inexact_duration timeout) {
    return ask_all(channel, body, timeout.rounded);
  }
  std::vector<node_answer> ask_all(std::string_view channel, std::string_view body, detail::inexact_duration timeout,
                                   std::error_code & ec) {
    return ask_all(channel, body, timeout.rounded, ec);
  }

 private:
  friend struct detail::maker;
  explicit messenger(std::shared_ptr<detail::node_core>) noexcept;
  std::shared_ptr<detail::node_core> core_;
};

}  // namespace coterie
