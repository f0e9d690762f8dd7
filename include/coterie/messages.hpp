// Messages: short texts to all other nodes that are there right now, at most once; and questions, which are answered.
// docs/services/pub-sub.md.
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

/// A message as a listener gets it.
struct message {
  std::string channel, body;
  std::string sender;  ///< the node's name
  /// Rises with each start of the sender, and from 1 again after --rejoin or an emptied disk.
  std::uint64_t boot_epoch = 0;
  /// The sender numbers its messages on this channel from 1 at each start. A gap is a loss, or the sender used 65 536
  /// other channels meanwhile.
  std::uint64_t seq = 0;
};

/// What came of a question to one node.
struct node_answer {
  /// Whether there is an answer, or why not.
  enum class kind {
    answered,
    failed,    ///< the function there threw
    nobody,    ///< no function answers on the channel there
    late,      ///< no answer in time; the function may have been called
    gone,      ///< the node is not reached any more, or its function was taken back; as above
    outdated,  ///< its version knows no questions, or it is held below feature level 3
    busy,      ///< too many questions wait there
  };
  std::string node;  ///< its name
  kind what = kind::late;
  std::string body;  ///< the answer; or, for people, why there is none
  explicit operator bool() const noexcept { return what == kind::answered; }
};

/// "answered", "failed", ...
[[gnu::visibility("default")]] const char* to_string(node_answer::kind) noexcept;

/// Sends to, and hears from, the other nodes. Thread-safe. Only ask and ask_all wait for other nodes, and fail with
/// in_callback on the node's callback thread; all else may be called there.
class [[gnu::visibility("default")]] messenger {
 public:
  /// To every other node that is alive now; never to this one. Of one node and channel messages come in order.
  /// What is longer than the node's options allow (node_options::max_channel, max_body, message_profile) is not sent
  /// and fails with limit. So does what comes faster than node_options::messages_per_second, or when 65 536 messages or
  /// 64 MiB wait already, published faster than the node can send them: later there is room again. closed when the node
  /// has stopped.
  void publish(std::string_view channel, std::string_view body);
  void publish(std::string_view channel, std::string_view body, std::error_code&);

  /// Each message of the channel, in order, from when this returns. A callback that falls behind by 10 000 of them, or
  /// by 64 MiB, loses the oldest, which shows in message::seq. Throws limit for a channel that can't be, and for too
  /// many listeners.
  subscription listen(std::string_view channel, std::function<void(const message&)>, executor = {});

  /// Answers questions of all nodes on the channel, this one included: what `f` returns goes back, or that it threw,
  /// and what. One call at a time, in order, as of listen(); a question whose asker waits no longer is left out. In
  /// `f` message::boot_epoch and seq are 0. Throws limit for a channel that can't be, and exists when this node has a
  /// function for the channel. The end of the subscription waits for the node: who asks after it is told `nobody`.
  subscription answer(std::string_view channel, std::function<std::string(const message&)> f, executor = {});

  /// Asks the function of one node, by name, which may be this one, and gives its answer. Without a `timeout` the
  /// node's call_timeout counts, or call_within. Fails with indeterminate when no answer came and the function may have
  /// been called, timeout when the node was not reached in time, not_found when there is no such node, or nobody
  /// answers there, unavailable when the function threw or the node is gone or too old, limit as publish, and when too
  /// many questions wait. Channel and body as for publish.
  std::string ask(std::string_view node, std::string_view channel, std::string_view body,
                  std::optional<ms> timeout = {});
  std::string ask(std::string_view node, std::string_view channel, std::string_view body, std::optional<ms> timeout,
                  std::error_code&);
  /// Asks all living nodes, this one included, and returns when each has answered, or can't, or time is up: one element
  /// for each node, by name. Fails only when nothing could be asked: limit, closed, in_callback.
  std::vector<node_answer> ask_all(std::string_view channel, std::string_view body, std::optional<ms> timeout = {});
  std::vector<node_answer> ask_all(std::string_view channel, std::string_view body, std::optional<ms> timeout,
                                   std::error_code&);

  /// As ask_all, without a thread that waits: the callback comes once. Without answers the error_code says why. `node`:
  /// that one alone; empty = all.
  using on_answers = std::function<void(std::error_code, std::vector<node_answer>)>;
  void async_ask(std::string_view node, std::string_view channel, std::string_view body, on_answers,
                 std::optional<ms> timeout = {});

  // ---- without a thread that waits (coterie/async.hpp)
  /// As ask and ask_all; async_call::within is their time-out.
  async_call<std::string> async_ask_one(std::string_view node, std::string_view channel, std::string_view body);
  async_call<std::vector<node_answer>> async_ask_all(std::string_view channel, std::string_view body);
  /// The same with a completion token (coterie/asio.hpp).
  auto async_ask_one(std::string_view node, std::string_view channel, std::string_view body, auto token) {
    return async_ask_one(node, channel, body)(std::move(token));
  }
  auto async_ask_all(std::string_view channel, std::string_view body, auto token) {
    return async_ask_all(channel, body)(std::move(token));
  }

 private:
  friend struct detail::maker;
  explicit messenger(std::shared_ptr<detail::node_core>) noexcept;
  std::shared_ptr<detail::node_core> core_;
};

}  // namespace coterie
