// What the services ask of the leader's side of their node. kernel/leader/leadership.hpp implements it.
#pragma once

#include "machine/command.hpp"
#include "wire/peer.hpp"

namespace coterie::engine {

class leader_calls {
 public:
  /// Appends the command, or sends it to the leader. Without a leader, it is dropped.
  virtual void submit(machine::command_body) = 0;
  /// As the leader, removes a member at its own request, but only if a living member can take its place.
  virtual void admit_leave(node_id) = 0;
  virtual void on_keepalive(node_id from, const wire::keepalive&) = 0;
  virtual void on_client_opened(session_epoch) = 0;
  virtual void on_client_ended(session_epoch) = 0;
  /// Makes a leader look for duties in this turn.
  virtual void wake_duties() = 0;

 protected:
  ~leader_calls() = default;
};

}  // namespace coterie::engine
