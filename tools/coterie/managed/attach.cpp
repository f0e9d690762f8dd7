// `coterie attach`: one application process's claim on its managed node (docs/reference/managed-node.md). No process is
// the supervisor: each attached one restarts the node if it finds none, and the node stops by itself when all have
// gone.
#include <array>
#include <csignal>
#include <thread>

#include <poll.h>

#include "base/hash.hpp"
#include "managed/admission.hpp"
#include "managed/context.hpp"
#include "managed/project.hpp"
#include "managed/updater.hpp"
#include "managed/watchdog.hpp"
#include "run/run_notes.hpp"
#include "run/settings.hpp"
#include "secure/keyring.hpp"
#include "shell/line_writer.hpp"
#include "shell/process.hpp"

namespace coterie::command {

namespace {

constexpr ms starting_interval{10}, attached_interval{100};
constexpr ms max_wait_for_stop{25'000}, max_wait_for_announcement{5'000};
constexpr ms head_start{1'000};  // of the process whose request should run next

constexpr std::string_view rewind_marker_name = "rewind";
constexpr std::string_view exiting_line = "exiting";

/// Marks a data directory that has no store yet, or that no application has used. Its default instance's cursors may
/// describe another directory's files. Every process calls this before it can create the lock file or the store.
void mark_if_new(const std::filesystem::path& data) {
  const auto directory = run_notes{data}.directory();
  if (!exists(data / "db") || !exists(directory / users_lock_name))
    stored_line(directory / rewind_marker_name, "The default instance rewinds each journal cursor once.");
}

/// Every user can see the locks of `claims`, so a private salt keeps the secrets of a request from being guessed.
std::uint64_t fingerprint_of(const node_request& r, const std::filesystem::path& directory) {
  return hash64(stored_line(directory / claims_name, secure::new_key()) + r.describe()) & claims::max_value;
}

class attachment {
 public:
  attachment(const node_request& r, const signal_queue* signals, line_writer& out)
      : request_(r), signals_(signals), out_(out) {}

  /// Returns once the node is ready, or the application has gone.
  void start(ms timeout) {
    const auto until = in(timeout);
    const auto pause = [&] {
      if (in(ms(0)) > until)
        throw command_error(
            timed_out, fmt::format("the node in {} was not ready after {}: see run/log there", data(), human(timeout)),
            errc::timeout);
      return is_attached_after(starting_interval);
    };
    start_deadline_ = until;
    if (!join(pause)) return;
    bool may_restart = true;  // A member that the cluster has forgotten exits once, and then joins as a new node.
    for (admission rules(request_);;) {
      const auto exit = launcher_.take_exit();
      if (exit && !exit->failure.empty() && !(exit->had_started && std::exchange(may_restart, false)))
        throw command_error(failed, exit->failure);
      launch_if_needed();
      if (auto ready = is_serving() ? rules.check() : std::nullopt) {
        const auto version = ready->at("version").get<std::string>();
        describe_node(rules, version);
        const bool can_rewind = !version.starts_with("0.4.") && !version.starts_with("0.5.");
        (*ready)["rewind"] = can_rewind && exists(directory_ / rewind_marker_name);
        (*ready)["exiting"] = true;
        start_deadline_ = deadline::max();
        return out_.add(json_text(*ready));
      }
      if (is_signalled_) throw command_error(failed, "the application was asked to terminate while it was starting");
      if (!pause()) return;
    }
  }

  void supervise() {
    while (is_attached_after(attached_interval)) {
      if (users_.is_deleted()) throw command_error(failed, fmt::format("{} was deleted while it was in use", data()));
      try {
        if (const auto exit = launcher_.take_exit(); exit && !exit->failure.empty()) log("error", exit->failure);
        if (launch_if_needed()) log("warn", "the node is not running, so it is being restarted");
        if (!is_signalled_ && !is_exiting_) updater_.update_when_due();
      } catch (const command_error& e) {
        log("error", e.what());
      }
    }
  }

  /// If this is the last process, it waits until the node is ready to be killed, or else stops it if asked to.
  void detach(bool has_failed) {
    updater_.resign();
    claims_.withdraw(process_fingerprint);
    claims_.withdraw(process_signalled);
    claims_.withdraw(process_exiting);
    users_.unlock();
    const bool stops_node = has_failed ? launcher_.has_launched() : request_.waits_for_stop == true;
    if (users_.is_deleted() || own_.order == 0 || (!stops_node && request_.waits_for_stop == false)) return;
    const lock_file node(directory_ / node_lock_name);
    const auto until = in(stops_node ? max_wait_for_stop : max_wait_for_announcement);
    if (claims_.find(process_exiting)) hand_over_unless_used();
    while (!claims_.find(process_fingerprint) && !relay_.has_old_reader() &&
           (stops_node ? node.is_held() : claims_.find(node_use).has_value()) && in(ms(0)) < until) {
      if (stops_node) users_.set_flag(true);
      std::this_thread::sleep_for(starting_interval);
      relay_.forward();
    }
  }

 private:
  using enum claims::fact;

  std::string data() const { return directory_.parent_path().string(); }

  /// Returns false if the application has gone meanwhile.
  bool join(const std::function<bool()>& pause) {
    const lock_file entrance(directory_ / entrance_lock_name);
    while (!entrance.try_lock(LOCK_EX))
      if (!pause()) return false;
    if (launcher_.has_started()) refuse_what_cannot_replace(request_.settings);
    const bool is_first = users_.is_free();
    while (!users_.try_lock(LOCK_SH))
      if (!pause()) return false;
    users_.set_flag(false);
    own_.order = claims_.next_order();
    claims_.publish(process_fingerprint, own_.fingerprint);
    claims_.publish(process_order, own_.order);
    if (is_first) updater_.update_unused_node();
    return true;
  }

  /// Prepares the node to be killed if the remaining processes are all about to exit. It keeps serving them.
  void hand_over_unless_used() try {
    if (claims_.find(process_order) || relay_.has_old_reader() || launcher_.is_external()) return;
    client(request_.settings.local_home / "control.sock")
        .ask(wire::announce_stop{.is_stopping = true, .keeps_serving = true}, announcement_timeout);
  } catch (const command_error&) {  // A node that has gone does not lead.
  }

  void on_exiting() {
    is_exiting_ = true;
    claims_.publish(process_exiting);
    updater_.resign();
    if (request_.waits_for_stop != false) hand_over_unless_used();
    out_.add(json_text({{"type", exiting_line}}));
  }

  /// A node that has announced its stop must first reverse that.
  bool is_serving() { return launcher_.has_started() && (!observe_node() || claims_.has(node_use, claims::serving)); }

  /// Remembers the running node's request, which a restart needs when the node's claims have gone.
  std::optional<claims::running_node> observe_node() {
    const auto node = claims_.node();
    if (node) last_node_ = node->request;
    return node;
  }

  // A restart keeps the last node's request for as long as a process wants it, and otherwise takes the latest one.
  bool launch_if_needed() {
    if (launcher_.has_started() || lock_file(directory_ / entrance_lock_name).is_held()) {
      others_may_launch_ = in(head_start);
      return false;
    }
    const bool is_same = last_node_.fingerprint == own_.fingerprint;
    const bool is_wanted = claims_.has(process_fingerprint, last_node_.fingerprint) || relay_.has_old_reader();
    const bool is_next = is_same || (!is_wanted && !claims_.find(process_order, own_.order + 1));
    if (is_signalled_ || (!is_next && in(ms(0)) < others_may_launch_)) return false;
    return launcher_.launch({own_.fingerprint, is_same ? std::min(last_node_.order, own_.order) : own_.order});
  }

  void launch_next_node() {
    const auto until = in(max_wait_for_stop);
    while (!launcher_.launch(own_))
      if (!is_attached_after(starting_interval) || is_signalled_ || in(ms(0)) > until) return;
    while (!launcher_.has_started() && is_attached_after(starting_interval) && in(ms(0)) < start_deadline_)
      if (const auto exit = launcher_.take_exit()) throw command_error(failed, exit->failure);
  }

  void watch_node() {
    const auto node = observe_node();
    if (!watchdog_.is_frozen(node, std::chrono::steady_clock::now())) return;
    const bool is_killed = node->heartbeat.process > 0 && ::kill(node->heartbeat.process, SIGKILL) == 0;
    log("error", fmt::format("the node has not responded for {}, {}", human(watchdog::timeout),
                             is_killed ? "so it was killed" : "but this process cannot kill it"));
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
      return log("warn", fmt::format("the node in {} is not a managed node, so it keeps its own settings and is "
                                     "neither restarted nor stopped",
                                     data()));
    if (!request_.settings.has_key())
      log("warn",
          "the node has no cluster key, so anyone who can reach its port can join it and read its data, "
          "including other users of this machine: set key-file");
    if (const auto others = rules.differences(version); !others.empty())
      log("warn", fmt::format("the running node differs from this process's request in {}; it is updated once no "
                              "process wants it as it is, and coterie status shows what it waits for",
                              others));
  }

  /// Relays the log and watches the node for at most this long. Returns false once standard input has ended.
  bool is_attached_after(ms interval) {
    std::array<pollfd, 3> watched{pollfd{STDIN_FILENO, POLLIN, 0}, pollfd{relay_.fd(), POLLIN, 0},
                                  pollfd{signals_ != nullptr ? signals_->fd() : -1, POLLIN, 0}};
    ::poll(watched.data(), watched.size(), static_cast<int>(interval.count()));
    relay_.forward();
    watch_node();
    if (watched[2].revents != 0 && signals_->next() != SIGHUP && !std::exchange(is_signalled_, true)) {
      claims_.publish(process_signalled);
      updater_.resign();
    }
    return watched[0].revents == 0 || read_input();
  }

  /// Ignores unknown lines, and returns false at the end of standard input.
  bool read_input() {
    std::array<char, 256> buffer;
    const auto count = ::read(STDIN_FILENO, buffer.data(), buffer.size());
    if (count <= 0) return false;
    for (const char c : std::string_view(buffer.data(), count)) {
      if (c == '\n' && std::exchange(line_, {}) == exiting_line) on_exiting();
      if (c != '\n' && line_.size() <= exiting_line.size()) line_ += c;
    }
    return true;
  }

  const node_request& request_;
  const signal_queue* const signals_;
  line_writer& out_;
  const log_relay::receiver log_ = [this](std::string_view level, std::string_view message) { log(level, message); };
  const std::filesystem::path directory_ = absolute(run_notes{request_.settings.local_home}.directory());
  request_id own_{fingerprint_of(request_, directory_)}, last_node_;
  const claims claims_{directory_};
  const lock_file users_{directory_ / users_lock_name};
  log_relay relay_{directory_, log_};
  launcher launcher_{request_, directory_};
  updater updater_{{request_, own_, claims_, launcher_, relay_, directory_, log_, [this] { launch_next_node(); }}};
  watchdog watchdog_;
  deadline start_deadline_, others_may_launch_ = in(head_start);
  std::string line_;  // The beginning of the current line of standard input.
  bool is_signalled_ = false, is_exiting_ = false;
};

/// Reads the request, takes on the node's user, and checks that a node could run with the settings.
node_request prepare_request() {
  auto request = node_request::read(node_request::sender::application);
  if (!request.is_development)
    mark_production();
  else if (!request.wants_development)
    refuse_development_beside_production();
  const auto data = request.is_development ? development_directory() : request.settings.local_home;
  const auto owner = become_owner_of(data);
  try {
    request.use_directory(data);
    refuse_what_cannot_run(request.settings);
    mark_if_new(data);
  } catch (const command_error& e) {
    if (owner.empty()) throw;
    throw command_error(e.exit_status(), fmt::format("{} (as {}, who owns {})", e.what(), owner, data.string()),
                        e.code());
  }
  return request;
}

}  // namespace

int attach(const common& c) {
  close_descriptors_from(STDERR_FILENO + 1);
  // The application decides when this process ends, so that the node keeps serving while the application drains.
  std::optional<signal_queue> signals;
  if (::isatty(STDIN_FILENO) == 0) {
    ::setsid();
    signals.emplace({SIGINT, SIGTERM, SIGHUP});
  }
  std::signal(SIGCHLD, SIG_DFL);
  line_writer out(STDOUT_FILENO, {.gap = [](std::uint64_t count) {
                    const auto message = fmt::format("{} lines of the node's log were not read in time", count);
                    return json_text({{"type", "log"}, {"level", "warn"}, {"message", message}});
                  }});
  std::optional<node_request> request;
  std::optional<attachment> node;
  try {
    request = prepare_request();
    node.emplace(*request, signals ? &*signals : nullptr, out);
    node->start(c.timeout);
    node->supervise();
    node->detach(false);
    return ok;
  } catch (const std::exception& e) {
    const auto why = error_of(e);
    if (node) node->detach(true);
    const auto code = why.exit_status() == wrong_usage ? errc::bad_argument : why.code();
    out.add(json_text(
        {{"type", "error"}, {"code", to_string(code == errc{} ? errc::unavailable : code)}, {"message", why.what()}}));
    return why.exit_status();
  }
}

}  // namespace coterie::command
