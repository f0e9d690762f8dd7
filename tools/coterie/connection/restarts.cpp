#include "connection/restarts.hpp"

#include <chrono>
#include <csignal>

#include <poll.h>

#include <fmt/format.h>

#include "shell/output.hpp"

namespace coterie::command {

namespace {
constexpr ms between_tries(250);
constexpr int most_refusals = 8;  // of our key, in a row; a node that ends in a handshake looks the same
}  // namespace

bool will_pass(const command_error& e) {
  if (e.has_stopped_node) return false;
  return e.code() == errc::unavailable || e.exit_status() == no_quorum || e.exit_status() == timed_out ||
         e.exit_status() == unknown_outcome;
}

int pause_for(ms span, const signal_queue* signals) {
  const auto until = in(span);
  while (wait_for(signals != nullptr ? signals->fd() : -1, POLLIN, until) && signals != nullptr)
    if (const int s = signals->next(); s != 0 && s != SIGCHLD && s != SIGTTOU) return s;
  return 0;
}

int through_restarts(const common& c, const restart_options& o, const std::function<int(client&)>& work) {
  std::optional<std::pair<node_id, boot_epoch>> start;  // that was worked with last
  std::optional<command_error> gone;                    // why that ended
  bool has_restarted = false;
  for (int refusals = 0;;) {
    try {
      auto node = c.connect();
      node.send(wire::get_status{});
      for (const auto until = in(c.patience());
           !wait_for(node.fd(), POLLIN, in(between_tries));) {  // It may be frozen.
        if (const int signal = pause_for(ms(0), o.signals); signal != 0) return 128 + signal;
        if (!start && std::chrono::steady_clock::now() >= until) throw timeout_error(c.patience());
      }
      const auto s = node.next_of<wire::status_info>();
      const std::pair now(s.self, s.boot);
      if (gone && (s.state == wire::node_phase::stopping || s.state == wire::node_phase::leaving))
        throw command_error(no_node, "the node is still stopping");
      if (gone && start == now && !o.after_hang_up) break;
      if (gone) complain(fmt::format("the node is back: continuing{}{}", o.missed.empty() ? "" : "; ", o.missed));
      gone.reset();
      start = now;
      return work(node);
    } catch (const command_error& e) {
      const bool has_gone = e.exit_status() == no_node || e.code() == errc::closed;
      refusals = e.code() == errc::bad_argument ? refusals + 1 : 0;
      if (!start || refusals > most_refusals || !(has_gone || (has_restarted && will_pass(e)))) throw;
      if (has_gone && !gone) {
        complain("the connection to the node was lost: waiting for it to return");
        gone = e;
        has_restarted = true;
      }
    }
    if (const int s = pause_for(between_tries, o.signals); s != 0) return 128 + s;
  }
  throw *gone;
}

}  // namespace coterie::command
