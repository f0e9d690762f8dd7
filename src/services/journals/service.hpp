// Journals on one node: see kernel/service.hpp.
#pragma once

#include <functional>
#include <map>
#include <string>

#include "kernel/kernel.hpp"
#include "services/journals/index_history.hpp"
#include "services/journals/journal_calls.hpp"
#include "services/journals/journals.hpp"
#include "services/journals/long_appends.hpp"
#include "services/journals/protocol.hpp"
#include "services/journals/shared_cursors.hpp"
#include "services/locks/fenced_calls.hpp"

namespace coterie::engine {

struct journal_service final : service {
  using state = machine::journal_table;
  using requests = wire::journal_requests;
  using responses = wire::journal_responses;
  using messages = type_list<>;

  journal_service(kernel& base, fenced_calls& f) : k(base), fenced(f) {}
  void on_call(const admitted_call&, wire::request&) override;
  void on_happening(const machine::happening&) override;
  void announce(const machine::happening&) override;
  void enter(work_stage) override;
  pending_work pending(work_stage) const override;
  void on_log_settled() override;
  bool settle() override;
  void append(const admitted_call&, machine::journal_append);
  void serve_read(const admitted_call&, const wire::read_journal&);

  kernel& k;
  fenced_calls& fenced;
  long_appends appends{k, std::bind_front(&journal_service::append, this)};
  shared_cursors sharing{k.ctx, k.replica};
  index_history history{k};
  journal_calls calls{k.ctx, k.disk, k.replica, history, k.initial.cursors};
  /// The journals that grew in this batch, with the id and the time of their last entries.
  std::map<std::string, std::pair<std::uint64_t, wall_time>> grown;
};
COTERIE_COMPONENTS(journal_service, k, fenced, appends, sharing, history, calls, grown)

}  // namespace coterie::engine
