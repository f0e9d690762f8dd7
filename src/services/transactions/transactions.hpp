// Transactions have no state of their own. They change the key-value store, queues and journals.
#pragma once

#include <optional>

#include "machine/service_state.hpp"
#include "services/transactions/types.hpp"

namespace coterie::machine {

class transaction_state final : public service_state {
 public:
  using commands = transaction_commands;
  using records = type_list<>;
  using happenings = type_list<>;

  answer execute(turn&, command_body&) override;
  void load(const machine&, const record&) override {}
  void loaded(machine&) override {}
  void collect(std::vector<write>&) override {}
  std::size_t unsaved() const override { return 0; }
  void add_to(digest_builder&) const override {}
  void release(turn&, session_epoch, bool) override {}
  bool owns(session_epoch) const override { return false; }
  void recall_work(turn&, const session_end&) override {}
  std::optional<milliseconds> shortest_ttl(const command_body&) const override;
};

}  // namespace coterie::machine
