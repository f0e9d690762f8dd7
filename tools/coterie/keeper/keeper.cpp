#include "keeper/keeper.hpp"

#include <array>
#include <cerrno>
#include <csignal>
#include <cstdlib>

#include <poll.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "keeper/process_tree.hpp"
#include "keeper/rules.hpp"

namespace coterie::command {

namespace {

constexpr const char* keeper_name = "coterie-keeper";
constexpr const char* keeper_argument = "__keep";
constexpr int first_look_ms = 250;
constexpr unsigned seconds_before_release = 1;  // Loading the program again would slow down short commands.

/// An upgrade can have removed a library, and /proc/self/exe can be the dynamic loader or a debugging tool.
bool can_load_program() {
  const pid_t trial = ::fork();
  if (trial == 0) ::_exit(::execl("/proc/self/exe", keeper_name, keeper_argument, nullptr));
  int status = -1;
  return trial > 0 && ::waitpid(trial, &status, 0) == trial && status == 0;
}

class keeper {
 public:
  explicit keeper(const keeper_options& o)
      : options_(o),
        rules_({::getpid(), o.command, ::getsid(0), o.caller.group, o.input_is_terminal}),
        terminal_(o.shares_terminal ? STDOUT_FILENO : -1) {
    sigset_t all;
    ::sigfillset(&all);
    signals_ = ::signalfd(-1, &all, SFD_CLOEXEC | SFD_NONBLOCK);
    if (signals_ < 0) ::_exit(EXIT_FAILURE);  // The owner then kills the command.
    if (o.releases_memory) ::alarm(seconds_before_release);
  }

  command_end run() {
    for (int timeout = first_look_ms;;) {
      std::array<pollfd, 2> sources{pollfd{signals_, POLLIN, 0}, pollfd{requests_, POLLIN, 0}};
      ::poll(sources.data(), sources.size(), timeout);
      take_signals();
      const auto d = rules_.decide(observe());
      carry_out(d);
      if (d.is_finished) return finish(d.was_ctrl_c);
      timeout = static_cast<int>(d.look_again_in.count());
    }
  }

 private:
  /// `kill $PPID` in the command is meant for `coterie`. Other senders, such as pkill, signal `coterie` themselves.
  void take_signals() const {
    signalfd_siginfo info{};
    while (::read(signals_, &info, sizeof info) == sizeof info) {
      const auto number = static_cast<int>(info.ssi_signo);
      if (info.ssi_code == SI_USER && ::getpgid(static_cast<pid_t>(info.ssi_pid)) == options_.command)
        ::kill(options_.caller.pid, number);
      else if (number == SIGALRM && options_.releases_memory && !has_had_request_ && !status_)
        release_memory();
    }
  }

  /// If this fails, the keeper continues with the memory that it has.
  void release_memory() const {
    if (!can_load_program()) return;
    const auto command = std::to_string(options_.command), pid = std::to_string(options_.caller.pid),
               group = std::to_string(options_.caller.group);
    ::execl("/proc/self/exe", keeper_name, keeper_argument, command.c_str(), pid.c_str(), group.c_str(), nullptr);
  }

  std::optional<int> take_request() {
    if (requests_ < 0) return std::nullopt;
    unsigned char request = 0;
    const auto size = ::recv(requests_, &request, 1, MSG_DONTWAIT);
    if (size < 0 && errno == EAGAIN) return std::nullopt;
    has_had_request_ = true;
    if (size == 1) return request;
    requests_ = -1;
    ::kill(-options_.command, SIGSTOP);  // The work ends now, however long it takes to find all of its processes.
    return SIGKILL;
  }

  siginfo_t command_event(int kinds) const {
    siginfo_t event{};
    ::waitid(P_PID, static_cast<id_t>(options_.command), &event, kinds | WNOHANG);
    return event;
  }

  keeper_rules::observation observe() {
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

  command_end finish(bool was_ctrl_c) {
    status_ = status_.value_or(W_EXITCODE(0, SIGKILL));
    take_signals();
    command_event(WEXITED);
    return {*status_, was_ctrl_c};
  }

  const keeper_options options_;
  keeper_rules rules_;
  const int terminal_;
  int signals_ = -1, requests_ = STDIN_FILENO;
  std::optional<int> status_;
  bool has_had_request_ = false;
};

}  // namespace

int command_end::exit_status() const noexcept {
  return WIFEXITED(wait_status) ? WEXITSTATUS(wait_status) : 128 + WTERMSIG(wait_status);
}

void keep_command(const keeper_options& o) noexcept {
  ::prctl(PR_SET_NAME, keeper_name);
  const auto end = keeper(o).run();
  ::send(STDIN_FILENO, &end, sizeof end, MSG_NOSIGNAL);
  ::_exit(0);
}

void resume_if_keeper(const std::vector<std::string>& arguments) {
  if (arguments.empty() || arguments[0] != keeper_argument) return;
  if (arguments.size() == 1) ::_exit(0);
  int is_subreaper = 0;
  if (arguments.size() != 4 || ::prctl(PR_GET_CHILD_SUBREAPER, &is_subreaper) != 0 || is_subreaper == 0) return;
  ::raise(SIGCHLD);  // The keeper may have taken one just before it executed this program.
  keep_command({std::stoi(arguments[1]), {std::stoi(arguments[2]), std::stoi(arguments[3])}});
}

}  // namespace coterie::command
