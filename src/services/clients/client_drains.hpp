// Aborts the job runs of client sessions that ignore the end of a drain or an explicit cancellation, as
// jobs/job_calls.hpp does for a node's own (docs/reference/session-protocol.md, "Overdue work").
//
// Only a write of the session itself can end its deliveries, and only the client can number such a write. So the node
// that serves a poll sends the client a notice, and turns the client's reply into that write. Every node keeps its own
// timers, which never start before the stop request. A failover can therefore only delay a notice.
#pragma once

#include <map>
#include <vector>

#include "base/time.hpp"
#include "machine/machine.hpp"
#include "services/clients/protocol.hpp"

namespace coterie::engine {

class client_drains {
 public:
  /// Advances the timers of the polling session, and returns the notices that are due. They repeat every run_grace.
  std::vector<wire::overdue_notice> on_poll(session_epoch, const wire::client_poll&, const machine::machine&,
                                            instant now);
  /// Forgets the timers of a session whose state has changed.
  void reset(session_epoch epoch) { timers_.erase(epoch); }
  void reset() { timers_.clear(); }

 private:
  std::map<session_epoch, std::map<wire::delivery_id, instant>> timers_;  // when the next notice is due
};

}  // namespace coterie::engine
