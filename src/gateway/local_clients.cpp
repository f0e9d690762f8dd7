#include "gateway/local_clients.hpp"

#include <algorithm>

#include "services/clients/protocol.hpp"

namespace coterie::gateway {

namespace {
// A dying process closes its sockets shortly before it is gone.
constexpr duration first_exit_check = 10ms, last_exit_check = 2s;
}  // namespace

void local_clients::on_renewed(int pid, const std::string& identity, const machine::client_header& header,
                               duration lease) {
  if (pid <= 0 || identity.empty()) return;
  auto it = processes_.find(pid);
  if (it == processes_.end()) {
    if (hub_.node.process_identity(pid) != identity) return;
    it = processes_.try_emplace(pid, *this, pid).first;
    it->second.identity = identity;
    it->second.timer.set_in(it->second.interval = last_exit_check);
  }
  if (it->second.identity == identity) it->second.sessions[header.session] = {header, hub_.now() + lease};
}

void local_clients::on_disconnected(int pid) {
  if (const auto it = processes_.find(pid); it != processes_.end())
    it->second.timer.set_in(it->second.interval = first_exit_check);
}

void local_clients::check(int pid) {
  auto& p = processes_.at(pid);
  const auto now = hub_.now();
  std::erase_if(p.sessions, [&](const auto& s) { return s.second.second < now; });
  if (const auto found = hub_.node.process_identity(pid); found && *found != p.identity) {
    for (const auto& [epoch, session] : std::exchange(p.sessions, {})) {
      wire::request close = wire::client_exited{};
      close.client = session.first;
      hub_.tell(std::move(close));
    }
  }
  if (p.sessions.empty()) return void(processes_.erase(pid));
  p.timer.set_in(p.interval = std::min(2 * p.interval, last_exit_check));
}

}  // namespace coterie::gateway
