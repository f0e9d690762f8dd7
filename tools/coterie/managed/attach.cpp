// `coterie attach`: one application process's claim on its managed node (docs/reference/managed-node.md). No process is
// the supervisor: each attached one restarts the node if it finds none, and the node stops by itself when all have
// gone.
#include <array>
#include <csignal>
#include <thread>

#include <poll.h>

#include "managed/admission.hpp"
#include "managed/launcher.hpp"
#include "managed/lock_files.hpp"
#include "managed/log_relay.hpp"
#include "run/run_notes.hpp"
#include "shell/line_writer.hpp"

namespace coterie::command {

namespace {

constexpr ms starting_interval{10}, attached_interval{100}, max_wait_for_stop{25'000};

std::filesystem::path private_directory(const std::filesystem::path& path) {
  std::filesystem::path made;
  for (const auto& part : std::filesystem::absolute(path))
    if (made /= part; ::access(made.c_str(), F_OK) != 0 && ::mkdir(made.c_str(), 0700) != 0 && errno != EEXIST)
      throw command_error(
          failed, fmt::format("cannot create {} ({}): choose another data directory", made.string(), reason(errno)));
  return made;
}

class attachment {
 public:
  attachment(const node_request& r, line_writer& out) : request_(r), out_(out) {}

  /// Returns false if the application has gone before the node was ready.
  bool start(ms timeout) {
    const auto until = in(timeout);
    const auto pause = [&] {
      if (in(ms(0)) > until)
        throw command_error(
            timed_out, fmt::format("the node in {} was not ready after {}: see run/log there", data(), human(timeout)),
            errc::timeout);
      return is_attached_after(starting_interval);
    };
    const lock_file entrance(directory_ / entrance_lock_name);
    while (!entrance.try_lock(LOCK_EX))
      if (!pause()) return false;
    stop_outdated_node();
    while (!users_.try_lock(LOCK_SH))
      if (!pause()) return false;
    entrance.unlock();
    users_.set_flag(false);
    for (admission rules(request_);;) {
      if (const auto why = launcher_.take_exit())
        throw command_error(failed, why->empty() ? "the node stopped while it was starting" : *why);
      launcher_.launch_if_needed();
      if (const auto ready = launcher_.has_started() ? rules.check() : std::nullopt) {
        describe_node(rules, ready->at("version").get<std::string>());
        out_.add(json_text(*ready));
        return true;
      }
      if (!pause()) return false;
    }
  }

  void supervise() {
    while (is_attached_after(attached_interval)) {
      if (users_.is_deleted()) throw command_error(failed, fmt::format("{} was deleted while it was in use", data()));
      try {
        if (const auto why = launcher_.take_exit(); why && !why->empty()) log("error", *why);
        if (launcher_.launch_if_needed()) log("warn", "the node is not running, so it is being restarted");
      } catch (const command_error& e) {
        log("error", e.what());
      }
    }
  }

  /// If this is the last process, stops the node at once and waits for its exit.
  void stop_unused_node() {
    users_.unlock();
    if (users_.is_deleted()) return;
    const lock_file node(directory_ / node_lock_name);
    for (const auto until = in(max_wait_for_stop); !has_users() && !node.is_free() && in(ms(0)) < until;) {
      users_.set_flag(true);
      std::this_thread::sleep_for(starting_interval);
      relay_.forward();
    }
    std::ignore = launcher_.take_exit();
  }

 private:
  std::string data() const { return directory_.parent_path().string(); }

  // Probes of the lock hold it exclusively for an instant, and so does a node that stops. Users hold it shared.
  bool has_users() const {
    if (users_.is_free() || !users_.try_lock(LOCK_SH)) return false;
    users_.unlock();
    return !users_.is_free();
  }

  /// A lingering node would otherwise outlive the restart of an application that has new settings or plugins.
  void stop_outdated_node() {
    if (has_users() || lock_file(directory_ / node_lock_name).is_free()) return;
    const auto reason = admission(request_).reason_to_restart();
    if (reason.empty()) return;
    log("info", fmt::format("restarting the unused node, which differs from this process's request in {}", reason));
    stop_unused_node();
  }

  void log(std::string_view level, std::string_view message) {
    out_.add(json_text({{"type", "log"}, {"level", level}, {"message", message}}), line_writer::kind::minor);
  }

  void describe_node(const admission& rules, const std::string& version) {
    if (request_.is_development)
      log("warn", fmt::format("this is a development node, which forms a cluster of its own and keeps its data in {}; "
                              "in production, set data and seeds",
                              data()));
    if (launcher_.is_external())
      log("warn",
          fmt::format(
              "the node in {} is not a managed node, so it keeps its own settings and is neither restarted nor stopped",
              data()));
    else if (const auto others = rules.differences(version); !others.empty())
      log("warn", fmt::format("the running node differs from this process's request in {}; the request applies when "
                              "the node restarts, after its last process has gone",
                              others));
  }

  /// Relays the log for at most this long. Returns false once standard input has ended.
  bool is_attached_after(ms interval) {
    std::array<pollfd, 2> watched{pollfd{STDIN_FILENO, POLLIN, 0}, pollfd{relay_.fd(), POLLIN, 0}};
    ::poll(watched.data(), watched.size(), static_cast<int>(interval.count()));
    relay_.forward();
    std::array<char, 256> ignored;
    return watched[0].revents == 0 || ::read(STDIN_FILENO, ignored.data(), ignored.size()) > 0;
  }

  const node_request& request_;
  line_writer& out_;
  const std::filesystem::path directory_ = private_directory(run_notes{request_.settings.local_home}.directory());
  const lock_file users_{directory_ / users_lock_name};
  log_relay relay_{directory_, [this](std::string_view level, std::string_view message) { log(level, message); }};
  launcher launcher_{request_, directory_};
};

// The application decides when this process ends, so that the node keeps serving while the application drains. The
// signals are blocked rather than ignored, because the node inherits that state and reads them from a descriptor.
void ignore_termination_signals() {
  if (::isatty(STDIN_FILENO) != 0) return;
  ::setsid();
  sigset_t set;
  ::sigemptyset(&set);
  for (const int s : {SIGINT, SIGTERM, SIGHUP}) ::sigaddset(&set, s);
  ::pthread_sigmask(SIG_BLOCK, &set, nullptr);
}

}  // namespace

int attach(const common& c) {
  ignore_termination_signals();
  std::signal(SIGCHLD, SIG_DFL);
  line_writer out(STDOUT_FILENO, {.gap = [](std::uint64_t count) {
                    const auto message = fmt::format("{} lines of the node's log were not read in time", count);
                    return json_text({{"type", "log"}, {"level", "warn"}, {"message", message}});
                  }});
  std::optional<node_request> request;
  std::optional<attachment> node;
  try {
    request = node_request::read();
    node.emplace(*request, out);
    if (node->start(c.timeout)) node->supervise();
    if (request->waits_for_stop) node->stop_unused_node();
    return ok;
  } catch (const std::exception& e) {
    const auto why = error_of(e);
    if (node) node->stop_unused_node();
    const auto code = why.exit_status() == wrong_usage ? errc::bad_argument : why.code();
    out.add(json_text(
        {{"type", "error"}, {"code", to_string(code == errc{} ? errc::unavailable : code)}, {"message", why.what()}}));
    return why.exit_status();
  }
}

}  // namespace coterie::command
