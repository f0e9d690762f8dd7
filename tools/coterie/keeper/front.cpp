#include "keeper/front.hpp"

#include <array>
#include <csignal>

#include <poll.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "shell/output.hpp"

namespace coterie::command {

namespace {

/// Lets a blocked signal take effect if it is pending.
void accept_pending(int number) {
  sigset_t one;
  ::sigemptyset(&one);
  ::sigaddset(&one, number);
  ::sigprocmask(SIG_UNBLOCK, &one, nullptr);
  ::sigprocmask(SIG_BLOCK, &one, nullptr);
}

/// `target` is this process, or 0 for its whole group. Only process 1 survives this.
void die_of_sigint(pid_t target) {
  ::signal(SIGINT, SIG_DFL);
  ::kill(target, SIGINT);
  accept_pending(SIGINT);
}

[[noreturn]] void work_and_exit(const caller_info& front, const std::function<command_end()>& work) noexcept {
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (::getppid() != front.pid) ::_exit(failed);
  ::setpgid(0, 0);
  ::prctl(PR_SET_NAME, "coterie-lease");
  try {
    const auto end = work();
    if (end.was_ctrl_c) die_of_sigint(::getpid());
    ::_exit(end.exit_status());
  } catch (const std::exception& e) {
    const auto why = error_of(e);
    complain(why);
    ::_exit(why.exit_status());
  }
}

/// As process 1, the front also reaps orphans.
std::optional<int> wait_status_of(pid_t child) {
  int status = 0;
  for (pid_t ended = 0; (ended = ::waitpid(-1, &status, WNOHANG)) > 0;)
    if (ended == child) return status;
  return std::nullopt;
}

}  // namespace

int run_behind_front(const std::function<command_end(const caller_info&, signal_queue&)>& work) {
  keep_exit_statuses();
  const signal_queue signals{SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGCHLD, SIGCONT, SIGTTIN, SIGTTOU, SIGWINCH};
  const signal_queue suspensions{SIGTSTP};
  signal_queue relayed{SIGCHLD, signal_queue::relay_carrier()};
  const caller_info front{::getpid(), ::getpgrp()};
  const pid_t child = ::fork();
  if (child < 0) raise_resource_error("cannot start a process");
  if (child == 0) work_and_exit(front, [&] { return work(front, relayed); });
  ::setpgid(child, child);

  bool got_ctrl_c = false;
  std::optional<int> status;
  while (!(status = wait_status_of(child))) {
    std::array<pollfd, 2> sources{pollfd{signals.fd(), POLLIN, 0}, pollfd{suspensions.fd(), POLLIN, 0}};
    ::poll(sources.data(), sources.size(), -1);
    for (signalfd_siginfo info{}; ::read(signals.fd(), &info, sizeof info) == sizeof info;) {
      got_ctrl_c |= info.ssi_signo == SIGINT && info.ssi_code == SI_KERNEL;
      if (info.ssi_signo != SIGCHLD) signal_queue::relay(child, static_cast<int>(info.ssi_signo));
    }
    // SIGTSTP stays pending until now, so that an early SIGCONT cancels it. Without a shell, it has no effect.
    if (sources[1].revents != 0) {
      signal_queue::relay(child, SIGTSTP);
      accept_pending(SIGTSTP);
      ::kill(front.pid, SIGCONT);  // This is relayed after the SIGTERM with which a shell kills a suspended job.
    }
  }
  const int exit_status = command_end{*status}.exit_status();
  if (exit_status == 128 + SIGINT && (got_ctrl_c || WIFSIGNALED(*status))) die_of_sigint(got_ctrl_c ? front.pid : 0);
  return exit_status;
}

}  // namespace coterie::command
