// Logs and counts the holds of locks, permits and leaderships that end without their holder's request. The leader
// reports those that end in the log, and each node those that it releases for a caller.
#pragma once

#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "kernel/kernel.hpp"
#include "node/incident_log.hpp"
#include "services/locks/lock_calls.hpp"

namespace coterie::engine {

class lost_locks {
 public:
  lost_locks(kernel& base, lock_calls& calls, incident_log& incidents)
      : k_(base), calls_(calls), incidents_(incidents) {}

  void on_applied(const applied_command&);
  void end_turn();

 private:
  struct ended_session {
    session_epoch epoch;
    std::string holder;
    std::string_view cause;  // It is empty if the holder asked for the end.
  };

  void remember(ended_session);
  std::string_view cause_of(const machine::session_ended&) const;
  std::string holder_of(session_epoch) const;
  void report(std::string_view holder, const std::vector<std::string>& locks, std::string_view cause);

  kernel& k_;
  lock_calls& calls_;
  incident_log& incidents_;
  std::deque<ended_session> ended_;  // The newest is first. Freeing a session's locks can take several entries.
};

}  // namespace coterie::engine
