#include "keeper/rules.hpp"

#include <algorithm>
#include <csignal>
#include <map>
#include <utility>

#include <sys/wait.h>

#include "base/assert.hpp"

namespace coterie::command {

namespace {

// Only a child's exit wakes the keeper, so it polls for everything else. An interrupted su stays for two seconds.
constexpr std::chrono::milliseconds leftover_interval(10), attentive_interval(250), idle_interval(1'000);
constexpr int max_looks_at_leftovers = 100;  // This is about a second, which a pause of the machine does not use up.

bool asks_to_stop(int signal) { return signal == SIGINT || signal == SIGQUIT || signal == SIGTERM; }
bool died_of(std::optional<int> status, int signal) {
  return status && WIFSIGNALED(*status) && WTERMSIG(*status) == signal;
}

bool shows_interruption(int status) {
  constexpr int status_of_timeout = 124;
  const int code = WEXITSTATUS(status);  // A shell reports its child's death as 128 plus the signal.
  return WIFSIGNALED(status) || code == status_of_timeout || code == 128 + SIGKILL || may_end(code - 128);
}

/// These programs start a session for their child, and only their name tells that from the start of a daemon.
bool switches_user(const process_info& p) { return p.name == "su" || p.name == "runuser" || p.name == "sudo"; }

}  // namespace

bool may_end(int signal) { return asks_to_stop(signal) || signal == SIGHUP; }

keeper_rules::keeper_rules(const setup& s) : setup_(s), sessions_{s.session}, last_terminal_user_(s.command) {}

keeper_rules::decision keeper_rules::decide(const observation& seen) {
  if (seen.request) requests_.insert(*seen.request);
  track_sessions(seen);
  const auto all = find_members(seen);
  if (std::ranges::any_of(all, [&](const auto& p) { return p.group == seen.foreground; }))
    last_terminal_user_ = *seen.foreground;
  const bool was_killing = is_killing_;
  is_killing_ = is_killing_ || seen.request == SIGKILL || (seen.status && !spares_leftovers(seen, all));

  decision d;
  d.is_finished = has_ended(seen, all);
  if (is_killing_ || d.is_finished) {
    // A signal for a group also reaches the processes that the observation has missed.
    // Parents come first, or a script could see its child die, and go on to its next step or exit by itself.
    std::set<pid_t> killed;
    const auto kill_once = [&](pid_t target) {
      if (killed.insert(target).second) d.signals.push_back({target, SIGKILL});
    };
    kill_once(-setup_.command);
    for (const auto& p : all) kill_once(p.group == setup_.caller_group || p.group <= 1 ? p.pid : -p.group);
    for (const auto& p : all)
      if (seen.status && !was_killing && p.can_signal && !p.is_dying) d.leftovers.push_back(p);
  } else {
    forward_signals(seen, all, d);
    if (seen.foreground) share_terminal(seen, all, d);
  }

  if (d.is_finished && (seen.foreground == setup_.command || seen.foreground == last_terminal_user_)) {
    d.give_terminal_to = setup_.caller_group;
    d.signal_for_caller = SIGCONT;  // A pager may have been stopped a moment ago.
    d.was_ctrl_c = died_of(seen.status, SIGINT) && !requests_.contains(SIGINT);
  }
  if (seen.status && (is_killing_ || !is_finishing(seen)))
    d.look_again_in = leftover_interval;
  else
    d.look_again_in = seen.foreground || requests_.contains(SIGTERM) ? attentive_interval : idle_interval;
  COTERIE_ASSERT(std::ranges::none_of(d.signals, [](const auto& s) { return s.target == 0 || s.target == -1; }));
  return d;
}

void keeper_rules::track_sessions(const observation& seen) {
  std::set<pid_t> switchers;
  for (const auto& p : seen.descendants) {
    if (switchers.contains(p.parent)) switcher_of_[p.session] = p.parent;
    if (switches_user(p) && (sessions_.contains(p.session) || switcher_of_.contains(p.session)))
      switchers.insert(p.pid);
  }
  const bool is_interrupted = seen.status ? shows_interruption(*seen.status)
                                          : requests_.contains(SIGKILL) || asks_to_stop(seen.request.value_or(0));
  // Ctrl-C and `timeout` bypass the keeper, and end su just before the command. So a session counts for one more look.
  for (const auto& [session, switcher] : std::exchange(switcher_of_, {})) {
    const bool is_awaited = switchers.contains(switcher);
    if (is_interrupted && (is_awaited || seen.status)) sessions_.insert(session);
    if (is_awaited || (switcher != 0 && !seen.request)) switcher_of_[session] = is_awaited ? switcher : 0;
  }
}

keeper_rules::members keeper_rules::find_members(const observation& seen) const {
  members all;
  for (const auto& p : seen.descendants) {
    // A child that has only just exited counts once more, because the observation may have missed its orphans.
    const bool is_gone = p.pid == setup_.command
                             ? seen.status.has_value()
                             : p.state == process_info::activity::exited && p.parent != setup_.keeper;
    if (!is_gone && (sessions_.contains(p.session) || p.pid == setup_.command)) all.push_back(p);
  }
  return all;
}

/// A shell wrapper dies of SIGTERM while the program that it started is still finishing its work.
bool keeper_rules::is_finishing(const observation& seen) const {
  return died_of(seen.status, SIGTERM) && requests_.contains(SIGTERM);
}

bool keeper_rules::spares_leftovers(const observation& seen, const members& all) {
  using enum process_info::activity;
  if (is_finishing(seen)) return true;
  if (++looks_at_leftovers_ > max_looks_at_leftovers) return false;
  // systemd signals all processes of a service, so a wrapper can die before the request arrives.
  if (died_of(seen.status, SIGTERM)) return true;
  // After `setsid X &`, the daemon may not have had the CPU time to start its session yet.
  return WIFEXITED(*seen.status) &&
         std::ranges::any_of(all, [](const auto& p) { return p.state == runnable || p.state == exited; });
}

bool keeper_rules::has_ended(const observation& seen, const members& all) const {
  if (std::ranges::any_of(all, &process_info::can_signal)) return false;
  if (all.empty()) return seen.status.has_value();
  return requests_.contains(abandon_unreachable) || (seen.status && (is_killing_ || !is_finishing(seen)));
}

void keeper_rules::forward_signals(const observation& seen, const members& all, decision& d) {
  const auto send = [&](pid_t group, int signal) {
    d.signals.push_back({-group, signal});
    if (may_end(signal)) d.signals.push_back({-group, SIGCONT});
  };
  if (const int s = seen.request.value_or(0); may_end(s) || s == SIGTSTP || s == SIGCONT || s == SIGWINCH)
    send(setup_.command, s);
  if (!requests_.contains(SIGTERM)) return;

  // A group with a parent in another group is left to that parent, which may be a supervisor.
  std::map<pid_t, pid_t> group_of;
  std::set<pid_t> exempt{0, 1, setup_.command, setup_.caller_group};
  for (const auto& p : all) {
    group_of[p.pid] = p.group;
    if (const auto parent = group_of.find(p.parent); parent != group_of.end() && parent->second != p.group)
      exempt.insert(p.group);
  }
  for (const auto& p : all)
    if (!exempt.contains(p.group) && terminated_groups_.insert(p.group).second) send(p.group, SIGTERM);
}

// The terminal goes to whichever of the two groups is stopped for the lack of it, and is never taken from a third.
void keeper_rules::share_terminal(const observation& seen, const members& all, decision& d) {
  const bool command_has_it = seen.foreground == setup_.command, caller_has_it = seen.foreground == setup_.caller_group;
  bool stays_stopped = false;
  const auto stopped_before = std::exchange(stopped_, {});
  for (const auto& p : all) {
    if (p.state != process_info::activity::stopped) continue;
    stopped_.insert(p.pid);
    stays_stopped |= stopped_before.contains(p.pid);
  }

  if (seen.request == SIGTSTP) is_suspended_ = true;
  if (seen.request == SIGCONT) {
    is_suspended_ = false;
    stopped_.clear();
    if (setup_.input_is_terminal && caller_has_it) d.give_terminal_to = setup_.command;
  } else if (seen.was_suspended && command_has_it) {
    is_suspended_ = true;
    d.give_terminal_to = setup_.caller_group;
    d.signal_for_caller = SIGTSTP;
  } else if (seen.request == SIGTTIN || seen.request == SIGTTOU) {
    setup_.input_is_terminal = false;
    if (command_has_it) d.give_terminal_to = setup_.caller_group;
    d.signal_for_caller = command_has_it || caller_has_it ? SIGCONT : SIGTSTP;
  } else if (stays_stopped && !is_suspended_ && caller_has_it) {
    d.give_terminal_to = setup_.command;
    d.signals.push_back({-setup_.command, SIGCONT});
  }
}

}  // namespace coterie::command
