// Queues on one node: see kernel/service.hpp.
#pragma once

#include "kernel/kernel.hpp"
#include "services/queues/entry_calls.hpp"
#include "services/queues/protocol.hpp"
#include "services/queues/queue_lists.hpp"
#include "services/queues/queue_loader.hpp"
#include "services/queues/queue_orders.hpp"
#include "services/queues/queue_work.hpp"
#include "services/queues/queues.hpp"

namespace coterie::engine {

struct queue_service final : service {
  using state = machine::queue_table;
  using requests = wire::queue_requests;
  using responses = wire::queue_responses;
  using messages = type_list<>;

  explicit queue_service(kernel& base) : k(base) {}
  void on_call(const admitted_call&, wire::request&) override;
  void on_happening(const machine::happening&) override;
  void announce(const machine::happening&) override;
  void enter(work_stage) override;
  pending_work pending(work_stage) const override;
  bool settle() override;
  void add(const admitted_call&, machine::queue_add);

  kernel& k;
  queue_work work{k.ctx, k.outbox, k.session, k.replica};
  queue_loader loader{k.ctx, k.replica};
  queue_lists lists{k.ctx, work};
  queue_orders orders{k.ctx, k.outbox, k.replica};
  entry_calls entries{k.ctx, k.outbox, k.replica};
};
COTERIE_COMPONENTS(queue_service, k, work, loader, lists, orders, entries)

}  // namespace coterie::engine
