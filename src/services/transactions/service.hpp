// Transactions on one node: see kernel/service.hpp.
#pragma once

#include "kernel/kernel.hpp"
#include "services/kv/kv_writes.hpp"
#include "services/transactions/protocol.hpp"
#include "services/transactions/transactions.hpp"

namespace coterie::engine {

struct transaction_service final : service_without_work {
  using state = machine::transaction_state;
  using requests = wire::transaction_requests;
  using responses = wire::transaction_responses;
  using messages = type_list<>;

  transaction_service(kernel& base, kv_writes& w) : k(base), writes(w) {}
  void on_call(const admitted_call&, wire::request&) override;
  void announce(const machine::happening&) override {}

  kernel& k;
  kv_writes& writes;
};
COTERIE_COMPONENTS(transaction_service, k, writes)

}  // namespace coterie::engine
