// An application that receives SIGTERM in one of the usual ways, and then drains its node. signals.py describes the
// dialogue.
//   signal_host sigwait|sigtimedwait|ppoll|signalfd|handler
#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <ctime>
#include <exception>
#include <functional>
#include <stdexcept>
#include <stop_token>
#include <string>
#include <thread>

#include <poll.h>
#include <spawn.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include <coterie/coterie.hpp>

namespace {

using namespace std::chrono_literals;

std::atomic<bool> is_signalled = false;

void install_handler() {
  std::signal(SIGTERM, [](int) { is_signalled = true; });
}

/// Prepares the process for one way to receive SIGTERM, and returns a function that blocks until the signal arrives.
std::function<void()> prepare(const std::string& way) {
  sigset_t term{};
  ::sigaddset(&term, SIGTERM);
  if (way == "handler") {
    install_handler();
    return [] {
      while (!is_signalled) ::poll(nullptr, 0, 10);
    };
  }
  ::pthread_sigmask(SIG_BLOCK, &term, nullptr);
  if (way == "sigwait")
    return [term] {
      int signal = 0;
      ::sigwait(&term, &signal);
    };
  if (way == "sigtimedwait")
    return [term] {
      const timespec interval{0, 100'000'000};
      while (::sigtimedwait(&term, nullptr, &interval) != SIGTERM) continue;
    };
  if (way == "ppoll") {
    install_handler();
    return [] {
      const sigset_t none{};
      while (!is_signalled) ::ppoll(nullptr, 0, nullptr, &none);
    };
  }
  if (way == "signalfd")
    return [fd = ::signalfd(-1, &term, SFD_CLOEXEC)] {
      signalfd_siginfo info{};
      if (::read(fd, &info, sizeof info) != sizeof info) throw std::runtime_error("cannot read the signal");
    };
  throw std::runtime_error("unknown way: " + way);
}

void say(const char* line) {
  std::puts(line);
  std::fflush(stdout);
}

/// Unlike std::system(), this leaves the mask as it is.
void print_mask_of_program() {
  std::string name = "grep", pattern = "SigBlk", file = "/proc/self/status";
  char* const arguments[] = {name.data(), pattern.data(), file.data(), nullptr};
  if (pid_t child = 0; ::posix_spawnp(&child, name.c_str(), nullptr, nullptr, arguments, environ) == 0)
    ::waitpid(child, nullptr, 0);
}

}  // namespace

int main(int argc, char** argv) try {
  if (argc != 2) return 2;
  const auto wait_for_signal = prepare(argv[1]);
  coterie::node_settings settings;
  settings.read_environment();
  auto node = coterie::node::start(settings);
  if (!node.wait_ready(60s)) throw std::runtime_error("the node is not ready");
  auto tasks = node.open_queue("tasks");
  const auto worker = tasks.work([](const coterie::queue_entry&, const std::stop_token&, const coterie::progress&) {
    print_mask_of_program();
    std::getchar();
    say("handled");
    return coterie::work_result::done();
  });
  const std::jthread producer([&] {
    std::getchar();
    tasks.add(coterie::queue_item{"t", "m"});
  });
  say("ready");
  wait_for_signal();
  say("draining");
  node.passivate(60s);
  return 0;
} catch (const std::exception& e) {
  say(e.what());
  return 1;
}
