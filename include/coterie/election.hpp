// One leader of a name in the whole cluster, for work that only one node may do. docs/services/leader-election.md.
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

/// The election of one name, from node::election. A handle: copies are the same election. Thread-safe.
class [[gnu::visibility("default"), nodiscard("a handle is no candidate: call stand()")]] election {
 public:
  /// A term of office. Its stop is requested when the node's lease ends, before another leader can begin, and when the
  /// node stops, is passivated, or the subscription ends. The lock guards effects as cluster_mutex::guard() does.
  /// A std::stop_callback on the token must be quick, as on cluster_mutex::lost(), and must not end the subscription.
  /// The end of the node waits for terms, so none may stop it.
  using term = std::function<void(const held_lock&, std::stop_token)>;
  /// Makes this node a candidate, and calls the function whenever it leads, on a thread of its own, where it may wait.
  /// When that returns or throws, the next candidate leads and this one stands again. Never waits: without a majority,
  /// and while the node is passive, it just does not lead. The end of the subscription waits for a term under way.
  /// `label`: what all see of this leader, as its address; up to 255 bytes. Throws bad_name, closed, and limit: a node
  /// has up to 1 000 candidates.
  subscription campaign(term lead, std::string label = {}) { return stand(std::move(lead), std::move(label)); }
  /// Older name of campaign().
  subscription stand(term, std::string label = {});

  /// Who leads now; nothing = nobody. Waits for a majority, and fails as cluster_mutex::info does.
  std::optional<lock_info> leader() const;
  std::optional<lock_info> leader(std::error_code&) const;
  async_call<std::optional<lock_info>> async_leader() const;
  auto async_leader(auto token) const { return async_leader()(std::move(token)); }

  /// Tells who leads, or that nobody does: when this node first knows it, and then at each change that it hears of. It
  /// may skip short terms. Needs no majority, so a node that is cut off tells nothing new. Throws closed, limit.
  subscription watch(std::function<void(const std::optional<lock_info>&)>, executor = {});

  const std::string& name() const noexcept { return name_; }

 private:
  friend struct detail::maker;
  explicit election(std::shared_ptr<detail::lock_core>, std::string name) noexcept;
  std::shared_ptr<detail::lock_core> locks_;
  std::string name_;
};

}  // namespace coterie
