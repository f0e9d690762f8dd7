// Leader election, for work that only one node may do at a time. See docs/services/leader-election.md.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>

#include "coterie/common.hpp"
#include "coterie/locks.hpp"

namespace coterie {

/// A handle to a named election, returned by node::election(). Copies refer to the same election. Thread-safe.
class [[gnu::visibility("default"), nodiscard("call campaign() to become a candidate")]] election {
 public:
  /// The callback that campaign() runs while this node is the leader. Pass its held_lock argument to writes that must
  /// fail once leadership is lost. The callback must return when its stop token is triggered. That happens when the
  /// node's lease expires (before another leader can start), when the node stops or is drained with node::passivate(),
  /// and when the subscription returned by campaign() is destroyed.
  ///
  /// A std::stop_callback on the token must not block or destroy the subscription. Do not stop the node from the leader
  /// callback, because stopping waits for that callback to return.
  using term = std::function<void(const held_lock&, std::stop_token)>;
  /// Makes this node a candidate and returns without blocking. Whenever the node is elected, `lead` runs on a dedicated
  /// thread, where it may block. When `lead` returns or throws, leadership passes to the next candidate and this node
  /// campaigns again. A node cannot be elected while it has no quorum or is passive (see node::passivate()). Destroying
  /// the returned subscription withdraws the candidate and waits for `lead` to return.
  ///
  /// `label` is text of up to 255 bytes, such as this node's address, that leader() reports while this node leads. The
  /// call fails with errc::limit if this node already runs 1,000 campaigns. It can also fail with errc::bad_name or
  /// errc::closed.
  subscription campaign(term lead, std::string label = {});

  /// Returns the current leader, or nullopt if there is none. Needs a quorum and has the same errors as
  /// cluster_mutex::info().
  std::optional<lock_info> leader() const;
  std::optional<lock_info> leader(std::error_code&) const;
  /// The asynchronous form of leader(). See coterie/async.hpp.
  async_call<std::optional<lock_info>> async_leader() const;
  auto async_leader(auto token) const { return async_leader()(std::move(token)); }

  /// Registers a callback that receives the current leader (nullopt if there is none) as soon as this node knows it,
  /// and again after each change. Short-lived leaders may be skipped. The watch needs no quorum. While this node is cut
  /// off from the cluster, the watch stays open but reports no changes. Registration can fail with errc::closed or
  /// errc::limit.
  subscription watch(std::function<void(const std::optional<lock_info>&)>, executor = {});

  /// Returns the name of the election.
  const std::string& name() const noexcept { return name_; }

 private:
  friend struct detail::maker;
  explicit election(std::shared_ptr<detail::lock_core>, std::string name) noexcept;
  std::shared_ptr<detail::lock_core> locks_;
  std::string name_;
};

}  // namespace coterie
