#include "services/clients/client_drains.hpp"

#include <algorithm>
#include <utility>

#include "services/jobs/cancelled_runs.hpp"
#include "services/queues/queues.hpp"

namespace coterie::engine {

std::vector<wire::overdue_notice> client_drains::on_poll(session_epoch epoch, const wire::client_poll& poll,
                                                         const machine::machine& m, instant now) {
  auto before = timers_.extract(epoch);
  const auto& session = *m.session(epoch);
  // Only the client knows when its drain ends, which may be arbitrarily long.
  const bool is_drained = !session.active && poll.handlers_stopped == true;

  std::vector<wire::overdue_notice> notices;
  const auto advance = [&](wire::delivery_id id, const std::string& name, instant due) {
    if (!std::ranges::binary_search(poll.known, id)) return;
    if (before && before.mapped().contains(id)) due = before.mapped().at(id);
    if (now >= due) notices.push_back({id, name});
    timers_[epoch].emplace(id, now >= due ? now + run_grace : due);
  };
  for (const auto* run : jobs_in(m).running_in(epoch))
    if ((is_drained || run->cancelled_explicitly) && may_abort(m, *run))
      advance({0, run->fence}, run->job, now + run_grace);
  if (is_drained && m.max().bug == planted_bug::requeuing_drain)
    for (const auto& [name, q] : queues_in(m).all())
      if (const auto* has = q.deliveries().find(epoch))
        for (const auto id : has->active) advance({id, q.lanes().find(id)->fence}, name, now + session.ttl);
  return notices;
}

}  // namespace coterie::engine
