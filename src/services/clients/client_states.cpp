#include "services/clients/client_states.hpp"

#include "services/clients/clients.hpp"
#include "services/jobs/jobs.hpp"
#include "services/locks/locks.hpp"
#include "services/queues/queues.hpp"

namespace coterie::engine {

client_standing standing_of(const machine::client_header& header, const replica& r) {
  if (log_index(header.session.value) > r.core().applied()) return client_standing::unknown;
  const auto* client = clients_in(r.machine()).find(header);
  return client != nullptr && !client->revoked ? client_standing::live : client_standing::gone;
}

wire::client_state state_of(session_epoch epoch, const replica& r) {
  const auto& m = r.machine();
  wire::client_state state{r.core().applied(), m.session(epoch)->active};
  state.level = m.globals().level;
  for (const auto& request : locks_in(m).requests_of(epoch)) state.locks.push_back({request.seq, request.fence});
  for (const auto* run : jobs_in(m).running_in(epoch))
    if (run->cancelled) state.stop.push_back({0, run->fence});
  for (const auto& [name, q] : queues_in(m).all())
    if (const auto* has = q.deliveries().find(epoch))
      for (const auto& [fence, id] : has->stopping) {
        state.stop.push_back({id, fence});
        const auto* card = q.find_active(id, fence);
        if (card != nullptr && card->details.fate == machine::entry_fate::timed_out)
          state.timed_out.push_back({id, fence});
      }
  return state;
}

}  // namespace coterie::engine
