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
  if (session.active || poll.handlers_stopped == false) return {};

  std::vector<wire::overdue_notice> notices;
  const auto advance = [&](wire::delivery_id id, const std::string& name, timer t) {
    if (!std::ranges::binary_search(poll.known, id)) return;
    if (before && before.mapped().contains(id)) t = before.mapped().at(id);
    if (t.at != stage::draining && now >= t.due) {
      notices.push_back({id, name});
      t.due = now + grace;
    }
    timers_[epoch].emplace(id, t);
  };
  // Another attempt of a run with rerun_if_lost must not start before the code of this one has returned.
  for (const auto* run : jobs_in(m).running_in(epoch))
    if (!jobs_in(m).all().at(run->job).config.rerun_if_lost)
      advance({0, run->fence}, run->job,
              poll.handlers_stopped ? timer{stage::stopped_by_client, now + grace}
                                    : timer{stage::draining, now + assumed_drain});
  // An entry blocks no other instance, so an unknown drain time is not cut short for it.
  if (!poll.handlers_stopped) return notices;
  // A queue handler may rely on the lease that it saw before the stop request.
  for (const auto& [name, q] : queues_in(m).all())
    if (const auto* has = q.deliveries().find(epoch))
      for (const auto id : has->active)
        advance({id, q.lanes().find(id)->fence}, name, {stage::stopped_by_client, now + session.ttl});
  return notices;
}

void client_drains::request_stops(session_epoch epoch, std::vector<wire::delivery_id>& stop, instant now) {
  const auto it = timers_.find(epoch);
  if (it == timers_.end()) return;
  for (auto& [id, t] : it->second) {
    if (t.at == stage::draining && now >= t.due) t = {stage::stopped_by_node, now + grace};
    if (t.at == stage::stopped_by_node && std::ranges::find(stop, id) == stop.end()) stop.push_back(id);
  }
}

}  // namespace coterie::engine
