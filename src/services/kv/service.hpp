// The key-value store on one node: see kernel/service.hpp.
#pragma once

#include "kernel/kernel.hpp"
#include "services/kv/kv.hpp"
#include "services/kv/kv_reads.hpp"
#include "services/kv/kv_watches.hpp"
#include "services/kv/kv_writes.hpp"
#include "services/kv/protocol.hpp"

namespace coterie::engine {

struct kv_service final : service_without_work {
  using state = machine::kv_table;
  using requests = wire::kv_requests;
  using responses = wire::kv_responses;
  using messages = type_list<>;

  kv_service(kernel& base, fenced_calls& fenced) : k(base), writes(k, fenced, pace) {}
  void on_call(const admitted_call&, wire::request&) override;
  void on_happening(const machine::happening&) override;
  void on_log_settled() override;
  void announce(const machine::happening&) override {}
  void end_turn() override { watches.tell(); }

  kernel& k;
  kv_pace pace{k.ctx};
  kv_reads reads{k.ctx, k.replica, k.names};
  kv_watches watches{k.ctx};
  kv_writes writes;
  std::uint64_t revised = 0;  ///< The last revision in this batch of commands, or 0.
  wall_time revised_at{};     ///< The time of that revision.
};
COTERIE_COMPONENTS(kv_service, k, pace, reads, watches, writes, revised, revised_at)

}  // namespace coterie::engine
