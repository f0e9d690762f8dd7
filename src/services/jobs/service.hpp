// Jobs on one node: see kernel/service.hpp.
#pragma once

#include "kernel/kernel.hpp"
#include "services/jobs/job_calls.hpp"
#include "services/jobs/job_intake.hpp"
#include "services/jobs/job_lists.hpp"
#include "services/jobs/jobs.hpp"
#include "services/jobs/local_jobs.hpp"
#include "services/jobs/protocol.hpp"

namespace coterie::engine {

struct job_service final : service {
  using state = machine::job_table;
  using requests = wire::job_requests;
  using responses = wire::job_responses;
  using messages = type_list<>;

  explicit job_service(kernel& base) : k(base) {}
  void on_call(const admitted_call&, wire::request&) override;
  void on_applied(const applied_command&) override;
  void on_happening(const machine::happening&) override;
  void announce(const machine::happening&) override;
  void enter(work_stage) override;
  pending_work pending(work_stage) const override;
  void add(const admitted_call&, wire::add_job);
  void list(const admitted_call&, const wire::list_jobs&);
  /// Lets the leader fill a slot that a run has freed.
  void wake_waiting_jobs();

  kernel& k;
  job_intake intake{k};
  local_jobs local{k.ctx};
  job_calls calls{k.ctx, k.outbox, k.session, local, k.replica};
  job_lists lists{k.ctx, k.names, local};
};
COTERIE_COMPONENTS(job_service, k, intake, local, calls, lists)

}  // namespace coterie::engine
