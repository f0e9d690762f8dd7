#include "keeper/keeper.hpp"

#include <array>
#include <cerrno>
#include <csignal>
#include <cstdlib>

#include <poll.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <fmt/format.h>

#include "keeper/process_tree.hpp"
#include "keeper/rules.hpp"
#include "shell/process.hpp"

namespace coterie::command {

namespace {

constexpr int first_look_ms = 250;
constexpr std::size_t max_named_leftovers = 5;

class keeper {
 public:
  explicit keeper(const keeper_options& o)
      : options_(o),
        rules_({::getpid(), o.command, ::getsid(0), o.caller.group, o.input_is_terminal}),
        terminal_(o.shares_terminal ? STDERR_FILENO : -1) {
    sigset_t all;
    ::sigfillset(&all);
    signals_ = ::signalfd(-1, &all, SFD_CLOEXEC | SFD_NONBLOCK);
    if (signals_ < 0) ::_exit(EXIT_FAILURE);  // The owner then kills the command.
  }

  keeper_report run() {
    for (int timeout = first_look_ms;;) {
      std::array<pollfd, 2> sources{pollfd{signals_, POLLIN, 0}, pollfd{requests_, POLLIN, 0}};
      ::poll(sources.data(), sources.size(), timeout);
      take_signals();
      const auto d = rules_.decide(observe());
      carry_out(d);
      if (!d.leftovers.empty()) report_leftovers(d.leftovers);
      if (d.is_finished) return finish(d.was_ctrl_c);
      timeout = static_cast<int>(d.look_again_in.count());
    }
  }

 private:
  /// `kill $PPID` in the command is meant for `coterie`. Other senders, such as systemd, signal `coterie` themselves,
  /// and probably the command too.
  void take_signals() {
    signalfd_siginfo info{};
    while (::read(signals_, &info, sizeof info) == sizeof info) {
      const auto number = static_cast<int>(info.ssi_signo);
      if (info.ssi_code == SI_USER && ::getpgid(static_cast<pid_t>(info.ssi_pid)) == options_.command)
        ::kill(options_.caller.pid, number);
      else if (may_end(number) && (number != SIGHUP || (!is_under_nohup() && report_.service_signal == 0)))
        report_.service_signal = number;
    }
  }

  std::optional<int> take_request() {
    if (requests_ < 0) return std::nullopt;
    unsigned char number = 0;
    const auto size = ::recv(requests_, &number, 1, MSG_DONTWAIT);
    // The socket can outlive the owner, because a fork of the owner may have a copy of its end.
    if (size < 0 && errno == EAGAIN && ::getppid() == options_.owner) return std::nullopt;
    if (size == 1) return number;
    requests_ = -1;
    ::kill(-options_.command, SIGSTOP);  // The work ends now, however long it takes to find all of its processes.
    return SIGKILL;
  }

  siginfo_t command_event(int kinds) const {
    siginfo_t event{};
    ::waitid(P_PID, static_cast<id_t>(options_.command), &event, kinds | WNOHANG);
    return event;
  }

  void read_start_pipe() {
    if (start_pipe_.fd >= 0 && ::read(start_pipe_.fd, &report_.start, sizeof report_.start) >= 0) start_pipe_.close();
  }

  keeper_rules::observation observe() {
    // A file system can delay even SIGKILL. A command that is killed while it starts can never run, so it has ended.
    const bool is_killed = requests_ < 0 && ::kill(options_.command, SIGKILL) == 0;
    read_start_pipe();
    if (is_killed && start_pipe_.fd >= 0) status_ = W_EXITCODE(0, SIGKILL);
    keeper_rules::observation seen{.request = take_request()};
    // The command stays a zombie until the end, so that no other process group can get its id.
    if (const auto end = command_event(WEXITED | WNOWAIT); end.si_pid != 0)
      status_ = end.si_code == CLD_EXITED ? W_EXITCODE(end.si_status, 0) : W_EXITCODE(0, end.si_status);
    seen.status = status_;
    const int stopped_by = command_event(WSTOPPED).si_status;
    seen.was_suspended = stopped_by == SIGTSTP || stopped_by == SIGSTOP;
    reap_adopted();
    seen.descendants = own_descendants();
    if (const pid_t group = ::tcgetpgrp(terminal_); group >= 0) seen.foreground = group;
    // The command's zombie hides the others from reap_adopted(). The rules count them once more, so look again.
    for (const auto& p : seen.descendants)
      if (p.parent == ::getpid() && p.pid != options_.command && ::waitpid(p.pid, nullptr, WNOHANG) > 0)
        ::raise(SIGCHLD);
    return seen;
  }

  void reap_adopted() const {
    for (siginfo_t child{}; ::waitid(P_ALL, 0, &child, WEXITED | WNOWAIT | WNOHANG) == 0;) {
      if (child.si_pid == 0 || child.si_pid == options_.command) return;
      ::waitpid(child.si_pid, nullptr, WNOHANG);
    }
  }

  void carry_out(const keeper_rules::decision& d) const {
    if (d.give_terminal_to) ::tcsetpgrp(terminal_, *d.give_terminal_to);
    for (const auto& s : d.signals) ::kill(s.target, s.signal);
    // In a container, the caller's group can be 0 or 1, which kill() cannot address.
    const auto& caller = options_.caller;
    if (d.signal_for_caller != 0) ::kill(caller.group > 1 ? -caller.group : caller.pid, d.signal_for_caller);
  }

  void report_leftovers(const std::vector<process_info>& all) {
    std::string text;
    for (std::size_t i = 0; i < all.size() && i < max_named_leftovers; ++i)
      text += fmt::format("{}{} (PID {})", i == 0 ? "" : ", ", all[i].name.empty() ? "?" : all[i].name, all[i].pid);
    if (all.size() > max_named_leftovers) text += fmt::format(" and {} more", all.size() - max_named_leftovers);
    text.copy(report_.leftovers.data(), report_.leftovers.size() - 1);
  }

  keeper_report finish(bool was_ctrl_c) {
    take_signals();
    command_event(WEXITED);
    read_start_pipe();
    report_.wait_status = status_.value_or(W_EXITCODE(0, SIGKILL));
    report_.was_ctrl_c = was_ctrl_c;
    return report_;
  }

  const keeper_options options_;
  keeper_rules rules_;
  const int terminal_;
  int signals_ = -1, requests_ = STDIN_FILENO;
  std::optional<int> status_;
  descriptor start_pipe_{STDOUT_FILENO};
  keeper_report report_;
};

}  // namespace

void keep_command(const keeper_options& o) noexcept {
  const auto report = keeper(o).run();
  ::send(STDIN_FILENO, &report, sizeof report, MSG_NOSIGNAL);
  ::_exit(0);
}

}  // namespace coterie::command
