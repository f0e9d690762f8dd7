// Service discovery for applications that use a client library. See docs/services/client-sessions.md.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "coterie/async.hpp"
#include "coterie/common.hpp"

namespace coterie {

namespace detail {
class node_core;
}  // namespace detail

/// Whether a client session receives work.
enum class instance_state : std::uint8_t {
  active,   ///< The session can get locks, job runs and queue entries.
  passive,  ///< The instance was passivated, or its client has paused the session.
  revoked,  ///< The session cannot be renewed, and keeps what it holds until it expires.
};

/// Returns the name of the enumerator.
template <class = void>
constexpr const char* to_string(instance_state value) noexcept {
  return detail::enumerator_name(value, {"active", "passive", "revoked"});
}

/// Describes one client session. Processes that share an instance name have one session each.
struct instance_info {
  std::uint64_t session = 0;                      ///< The session's id.
  std::string application{};                      ///< The name of the application.
  std::string name{};                             ///< The name of the instance.
  std::string address{};                          ///< The address that the instance advertises, or an empty string.
  std::map<std::string, std::string> tags{};      ///< The tags that the instance advertises.
  instance_state state = instance_state::active;  ///< Whether the session receives work.
  std::string node{};                             ///< The node through which the session was opened.
  ms ttl{0};                                      ///< How long the session lasts without a renewal.
  wall_time opened{};                             ///< When the session was opened.
  std::vector<std::string> locks{};               ///< Up to 20 of the locks that the session holds.
  std::vector<std::string> queues{};              ///< Up to 20 of the queues for which it has a worker.
  std::vector<std::string> runners{};             ///< Up to 20 of its job runners.
  std::uint64_t entries = 0;                      ///< The number of queue entries that it is processing.
  std::uint64_t runs = 0;                         ///< The number of its job runs in progress.
};

/// Lists and watches the application instances that have a client session. Applications that embed a node appear in
/// node::members() instead. Returned by node::instances(). Copyable and thread-safe.
class [[gnu::visibility("default")]] instance_registry {
 public:
  /// Returns the sessions of an application, or of all applications if the name is empty, oldest first. Each page of
  /// 1,000 sessions is a separate linearizable read. Can fail with errc::no_quorum, errc::timeout or errc::closed.
  std::vector<instance_info> list(std::string_view application = {}) const;
  std::vector<instance_info> list(std::string_view application, std::error_code&) const;
  /// The asynchronous form of list(). See coterie/async.hpp.
  async_call<std::vector<instance_info>> async_list(std::string_view application = {}) const;
  auto async_list(std::string_view application, auto token) const { return async_list(application)(std::move(token)); }

  /// Registers a callback that receives the current result of list(), and a new one after a session opens, ends or
  /// changes its state. Changes in what a session holds cause no call. The callback may skip intermediate lists or
  /// receive the same list twice. Without a quorum, an open watch reports nothing until the quorum returns.
  /// Registration blocks until the node has joined a cluster. It has the errors of list(), and errc::limit.
  subscription watch(std::string_view application, std::function<void(const std::vector<instance_info>&)>,
                     executor = {}) const;

 private:
  friend struct detail::maker;
  explicit instance_registry(std::shared_ptr<detail::node_core>) noexcept;
  std::shared_ptr<detail::node_core> core_;
};

}  // namespace coterie
