// API tokens on one node: see kernel/service.hpp.
#pragma once

#include "kernel/kernel.hpp"
#include "services/tokens/protocol.hpp"
#include "services/tokens/token_lists.hpp"
#include "services/tokens/tokens.hpp"

namespace coterie::engine {

struct token_service final : service_without_work {
  using state = machine::token_table;
  using requests = wire::token_requests;
  using responses = wire::token_responses;
  using messages = type_list<>;

  explicit token_service(kernel& base) : k(base) {}
  void on_call(const admitted_call&, wire::request&) override;
  void on_happening(const machine::happening&) override;
  void announce(const machine::happening&) override;

  kernel& k;
  token_lists lists{k.ctx};
};
COTERIE_COMPONENTS(token_service, k, lists)

}  // namespace coterie::engine
