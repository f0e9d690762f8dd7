// Ends the sessions of client processes on this machine as soon as they have exited. A closed connection only prompts a
// check, because it proves nothing.
#pragma once

#include <map>
#include <string>

#include "gateway/hub.hpp"

namespace coterie::gateway {

class local_clients {
 public:
  explicit local_clients(hub& h) : hub_(h) {}

  /// Watches the process until the session's lease ends, provided that the socket's peer has the declared identity.
  void on_renewed(int pid, const std::string& identity, const machine::client_header&, duration lease);
  void on_disconnected(int pid);

 private:
  struct process {
    process(local_clients& owner, int pid) : timer(owner.hub_, [&owner, pid] { owner.check(pid); }) {}
    std::string identity;
    std::map<session_epoch, std::pair<machine::client_header, instant>> sessions;
    duration interval{};
    alarm timer;
  };
  void check(int pid);

  hub& hub_;
  std::map<int, process> processes_;
};

}  // namespace coterie::gateway
