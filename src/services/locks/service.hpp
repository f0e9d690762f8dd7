// Locks on one node: see kernel/service.hpp.
#pragma once

#include <functional>

#include "kernel/kernel.hpp"
#include "services/locks/fenced_calls.hpp"
#include "services/locks/lock_calls.hpp"
#include "services/locks/lock_lists.hpp"
#include "services/locks/locks.hpp"
#include "services/locks/protocol.hpp"

namespace coterie::engine {

struct lock_service final : service {
  using state = machine::lock_table;
  using requests = wire::lock_requests;
  using responses = wire::lock_responses;
  using messages = wire::lock_messages;

  explicit lock_service(kernel& base) : k(base) {}
  void on_call(const admitted_call&, wire::request&) override;
  void on_peer(node_id from, wire::peer_message&) override;
  void on_happening(const machine::happening&) override;
  void announce(const machine::happening&) override;
  void enter(work_stage) override;
  pending_work pending(work_stage) const override;
  bool settle() override;

  kernel& k;
  lock_inquiries inquiries{k.ctx, k.links, k.distances};
  lock_calls calls{k, inquiries};
  lock_guards guards{k.ctx, inquiries, k.links, k.replica};
  lock_lists lists{k.ctx, inquiries, k.names};
  fenced_calls fenced{k, guards};
  /// Takes the results of the inquiries that another service has made, and returns false for all others.
  std::function<bool(const lock_inquiries::finished&)> on_foreign_inquiry;
};
COTERIE_COMPONENTS(lock_service, k, inquiries, calls, guards, lists, fenced, on_foreign_inquiry)

}  // namespace coterie::engine
