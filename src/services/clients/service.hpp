// Client sessions on one node: see kernel/service.hpp.
#pragma once

#include "kernel/kernel.hpp"
#include "services/clients/client_lists.hpp"
#include "services/clients/client_locks.hpp"
#include "services/clients/client_polls.hpp"
#include "services/clients/client_renewals.hpp"
#include "services/clients/clients.hpp"
#include "services/clients/cursor_rewinds.hpp"
#include "services/clients/protocol.hpp"
#include "services/jobs/service.hpp"
#include "services/journals/service.hpp"
#include "services/locks/service.hpp"

namespace coterie::engine {

struct client_service final : service_without_work {
  using state = machine::client_table;
  using requests = wire::client_requests;
  using responses = wire::client_responses;
  using messages = type_list<>;

  client_service(kernel&, lock_service&, const job_service*, journal_service*);
  void on_call(const admitted_call&, wire::request&) override;
  void on_applied(const applied_command&) override;
  void on_happening(const machine::happening&) override;
  void announce(const machine::happening&) override;
  void end_turn() override { polls.respond(); }
  /// Sends the renewals of this turn to the leader.
  void pass_on_renewals();
  void open(const admitted_call&, machine::open_client);
  void use_cursor(const admitted_call&, wire::client_use_cursor);
  void get_cursor(call_id, const wire::get_instance_cursor&);

  kernel& k;
  const job_service* jobs;    ///< It is not constructed yet when this service is.
  journal_service* journals;  ///< Neither is this one.
  client_renewals renewals{k.ctx, k.replica};
  client_polls polls{k.ctx, k.outbox, k.replica};
  client_locks locks;
  client_lists lists{k.ctx, k.names};
  cursor_rewinds rewinds{k};
};
COTERIE_COMPONENTS(client_service, k, jobs, journals, renewals, polls, locks, lists, rewinds)

}  // namespace coterie::engine
