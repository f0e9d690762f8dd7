#include "services/clients/client_drains.hpp"

#include <algorithm>
#include <utility>

#include "services/jobs/jobs.hpp"
#include "services/queues/queues.hpp"

namespace coterie::engine {

std::vector<wire::overdue_notice> client_drains::on_poll(session_epoch epoch, const wire::client_poll& poll,
                                                         const machine::machine& m, instant now) {
  auto before = timers_.extract(epoch);
  const auto& session = *m.session(epoch);
  // A client before version 0.6.0 does not report the end of its drain, which may be arbitrarily long.
  if (session.active || poll.handlers_stopped != true) return {};

  std::vector<wire::overdue_notice> notices;
  const auto advance = [&](wire::delivery_id id, const std::string& name, instant due) {
    if (!std::ranges::binary_search(poll.known, id)) return;
    if (before && before.mapped().contains(id)) due = before.mapped().at(id);
    if (now >= due) notices.push_back({id, name});
    timers_[epoch].emplace(id, now >= due ? now + grace : due);
  };
  // Another attempt of a run with rerun_if_lost must not start before the code of this one has returned.
  for (const auto* run : jobs_in(m).running_in(epoch))
    if (!jobs_in(m).all().at(run->job).config.rerun_if_lost) advance({0, run->fence}, run->job, now + grace);
  // A queue handler may rely on the lease that it saw before the stop request.
  for (const auto& [name, q] : queues_in(m).all())
    if (const auto* has = q.deliveries().find(epoch))
      for (const auto id : has->active) advance({id, q.lanes().find(id)->fence}, name, now + session.ttl);
  return notices;
}

}  // namespace coterie::engine
