// Backups of the whole state on one node: see kernel/service.hpp.
#pragma once

#include "kernel/kernel.hpp"
#include "services/snapshots/protocol.hpp"
#include "services/snapshots/snapshot_calls.hpp"

namespace coterie::engine {

struct snapshot_service final : service_without_work {
  using state = void;
  using requests = wire::snapshot_requests;
  using responses = wire::snapshot_responses;
  using messages = type_list<>;

  explicit snapshot_service(kernel& base) : k(base) {}
  void on_call(const admitted_call&, wire::request&) override;
  void announce(const machine::happening&) override {}

  kernel& k;
  snapshot_calls calls{k.ctx};
};
COTERIE_COMPONENTS(snapshot_service, k, calls)

}  // namespace coterie::engine
