// The interface of a service on one node. The service owns its components, and passes requests, messages and the
// results of the log to them. node/services.hpp lists all services.
#pragma once

#include <cstddef>
#include <optional>

#include "kernel/drain.hpp"
#include "kernel/log/replica.hpp"
#include "wire/peer_message.hpp"
#include "wire/request.hpp"

namespace coterie::engine {

/// A request that has passed the admission rules of its traits.
struct admitted_call {
  call_id id;
  machine::client_header client;
  feature_level level;  ///< The level in the request's traits.
  duration timeout;
  instant deadline;
  std::size_t payload_size;
};

/// An implementation also names its lists of `requests`, `responses` and `messages`, and the type of its replicated
/// `state`, which is void if it has none. It lists its members with COTERIE_COMPONENTS.
class service {
 public:
  /// Handles one of the service's requests, and may move from its members.
  virtual void on_call(const admitted_call&, wire::request&) = 0;
  /// Handles one of the service's messages from another node.
  virtual void on_peer(node_id /*from*/, wire::peer_message&) {}
  /// Is called for every applied command, before its happenings.
  virtual void on_applied(const applied_command&) {}
  /// Is called for every happening of the kernel and of all services.
  virtual void on_happening(const machine::happening&) {}
  /// Turns one of the service's own happenings into the events that users follow (docs/reference/events.md).
  virtual void announce(const machine::happening&) = 0;
  /// Is called after each batch of applied commands, which may be empty.
  virtual void on_log_settled() {}
  /// Does pending work before the outbox sends. Returns true if it needs another round in this turn.
  virtual bool settle() { return false; }
  /// Is called once at the end of each turn, to send what has accumulated.
  virtual void end_turn() {}
  /// Starts or stops handing work to the application.
  virtual void enter(work_stage) = 0;
  /// Returns what a drain in this stage still has to wait for.
  virtual pending_work pending(work_stage) const = 0;

 protected:
  ~service() = default;
};

/// The base of a service that hands no work to the application, and so has nothing to drain.
class service_without_work : public service {
 public:
  void enter(work_stage) final {}
  pending_work pending(work_stage) const final { return {}; }

 protected:
  ~service_without_work() = default;
};

/// Names all data members of a struct, in order; a missing name does not compile. The node calls these functions on
/// each member that has them:
///
///     tick, next_wake                       work at a time that the component names
///     retry, waits                          ten times a second, while it waits for something
///     chore                                 four times a second
///     cancel(call_id)                       a caller is gone; it may return true if the call was its own
///     on_installed                          a snapshot has replaced the state; it may take the machine
///     on_renewed, on_lapsed                 the node's session was renewed or has ended
///     on_member, on_forgotten, on_datum     gossip
#define COTERIE_COMPONENTS(Owner, ...)          \
  template <class F>                            \
  auto with_components(Owner& owner, F&& use) { \
    auto& [__VA_ARGS__] = owner;                \
    return use(__VA_ARGS__);                    \
  }

}  // namespace coterie::engine
