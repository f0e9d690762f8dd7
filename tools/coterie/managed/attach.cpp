// `coterie attach`: one application process's claim on its managed node (docs/reference/managed-node.md). No process is
// the supervisor: each attached one restarts the node if it finds none, and the node stops by itself when all have
// gone.
#include <array>
#include <chrono>
#include <csignal>
#include <optional>
#include <thread>
#include <utility>

#include <poll.h>

#include "base/hash.hpp"
#include "base/time.hpp"
#include "managed/admission.hpp"
#include "managed/context.hpp"
#include "managed/launcher.hpp"
#include "managed/process_rules.hpp"
#include "managed/updater.hpp"
#include "managed/watchdog.hpp"
#include "net/control_place.hpp"
#include "run/run_notes.hpp"
#include "run/settings.hpp"
#include "secure/keyring.hpp"
#include "shell/line_writer.hpp"
#include "shell/process.hpp"

namespace coterie::command {

namespace {

constexpr ms starting_interval{10}, attached_interval{100};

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

/// Reads the facts for process_rules::decide(), and performs its actions.
class attachment {
 public:
  attachment(const node_request& r, ms timeout, const signal_queue* signals, line_writer& out)
      : request_(r), timeout_(timeout), signals_(signals), out_(out) {}

  /// Returns once the application has gone and this process has detached. Throws an error for the application.
  void run() {
    while (state_.in != process_rules::phase::gone) {
      const auto d = process_rules::decide(state_, read_facts());
      enter_state(d.next);
      known_.exit.reset();
      known_.last = perform(d);
    }
  }

  /// Detaches after run() has thrown.
  void detach_after_failure() {
    known_.has_failed = true;
    run();
  }

 private:
  using enum claims::fact;
  using outcome = process_rules::outcome;

  std::string data() const { return directory_.parent_path().string(); }

  // The node publishes its request before it counts as started, so the request is read afterwards.
  process_rules::facts read_facts() const {
    using process_rules::phase;
    auto f = known_;
    f.now = std::chrono::steady_clock::now();
    f.status = updater_.status();
    f.waits_for_stop = request_.waits_for_stop;
    f.has_launched = launcher_.has_launched();
    f.has_failed_update = updater_.has_failed();
    f.is_program_installed = launcher_.is_program_installed();

    f.is_external = launcher_.is_external();
    f.is_started = launcher_.has_started();
    if (const auto node = claims_.node()) f.node = node->request;
    f.is_serving = claims_.has(node_use, claims::serving);
    f.is_killable = !claims_.find(node_use);
    f.is_users_lock_deleted = users_.is_deleted();
    // Testing a lock can make another process's attempt to take it fail, so these two are tested only if they matter.
    f.is_node_lock_held = state_.in >= phase::leaving && launcher_.is_node_lock_held();
    f.is_entrance_held = (state_.in == phase::starting || state_.in == phase::attached) && !f.is_started &&
                         !f.is_users_lock_deleted && is_entrance_held();

    f.is_request_shared = claims_.has(process_fingerprint, process_rules::current_request(state_, f).fingerprint);
    f.has_other_process = claims_.find(process_fingerprint).has_value();
    f.has_staying_process = claims_.find(process_order).has_value();
    f.has_later_process = claims_.find(process_order, f.own.order + 1).has_value();
    f.has_exiting_process = claims_.find(process_exiting).has_value();
    f.has_waiting_process = claims_.find(process_waits).has_value();
    f.has_later_waiting_process = claims_.find(process_waits, f.own.order + 1).has_value();
    return f;
  }

  // If the file cannot be opened, the launch fails too, and reports why.
  bool is_entrance_held() const try {
    return lock_file(directory_ / entrance_lock_name).is_held();
  } catch (const command_error&) {
    return false;
  }

  void enter_state(const process_rules::state& next) {
    if (next.waits != state_.waits)
      next.waits ? claims_.publish(process_waits, known_.own.order) : claims_.withdraw(process_waits);
    if (!may_hold_entrance(next.in)) entrance_.reset();
    if (!is_updating(next.in)) updater_.end_update();
    state_ = next;
  }

  outcome perform(const process_rules::decision& d) {
    using process_rules::action;
    switch (d.what) {
      case action::none:
        break;
      case action::wait:
        wait();
        break;
      case action::request_stop:
        users_.set_flag(true);
        [[fallthrough]];
      case action::sleep:
        std::this_thread::sleep_for(starting_interval);
        relay_.forward();
        break;
      case action::enter:
        return enter();
      case action::check_node:
        refuse_what_cannot_replace(request_.settings);
        break;
      case action::join:
        return join();
      case action::launch:
        return launch(d.request);
      case action::admit:
        return admit();
      case action::ask_status:
        return updater_.ask_status();
      case action::begin_update:
        return updater_.begin_update();
      case action::check_again:
        return enter() == outcome::done ? updater_.check_again() : outcome::busy;
      case action::reserve:
        return updater_.reserve();
      case action::stop_node:
        return updater_.stop_node();
      case action::report:
        return updater_.report(d.waits_for);
      case action::release_reservation:
        return updater_.release_reservation();
      case action::give_up_update:
        return updater_.give_up_update(node_failure_);
      case action::log_failure:
        log("error", node_failure_);
        if (known_.last == outcome::failed) wait();  // The next attempt may fail at once too.
        break;
      case action::leave:
        leave();
        break;
      case action::hand_over:
        hand_over();
        break;
      case action::fail_with_node:
        throw command_error(failed, node_failure_);
      case action::fail_with_timeout:
        throw command_error(
            timed_out, fmt::format("the node in {} was not ready after {}: see run/log there", data(), human(timeout_)),
            errc::timeout);
      case action::fail_with_signal:
        throw command_error(failed, "the application was asked to terminate while it was starting");
      case action::fail_with_deletion:
        throw command_error(failed, fmt::format("{} was deleted while it was in use", data()));
    }
    return outcome::none;
  }

  outcome enter() try {
    if (!entrance_) entrance_.emplace(directory_ / entrance_lock_name);
    return entrance_->try_lock(LOCK_EX) ? outcome::done : outcome::busy;
  } catch (const command_error&) {
    if (!known_.is_ready) throw;
    return outcome::failed;
  }

  outcome join() {
    known_.is_first_user = users_.is_free();
    if (!users_.try_lock(LOCK_SH)) return outcome::busy;
    users_.set_flag(false);
    known_.own.order = claims_.next_order();
    claims_.publish(process_fingerprint, known_.own.fingerprint);
    claims_.publish(process_order, known_.own.order);
    return outcome::done;
  }

  outcome launch(const request_id& id) try {
    if (!launcher_.launch(id)) return outcome::busy;
    if (state_.in == process_rules::phase::attached) log("warn", "the node is not running, so it is being restarted");
    return outcome::done;
  } catch (const command_error& e) {
    node_failure_ = e.what();
    return outcome::failed;
  }

  outcome admit() {
    auto ready = admission_.check();
    if (!ready) return outcome::busy;
    describe_node(ready->at("version").get<std::string>());
    (*ready)["rewind"] = exists(directory_ / rewind_marker_name);
    (*ready)["exiting"] = true;
    out_.add(json_text(*ready));
    known_.is_ready = true;
    return outcome::done;
  }

  /// Leaves updates to the other processes.
  void resign() {
    claims_.withdraw(process_order);
    claims_.withdraw(process_waits);
    if (!claims_.find(process_waits)) updater_.withdraw_report();
  }

  void leave() {
    resign();
    for (const auto f : {process_fingerprint, process_signalled, process_exiting}) claims_.withdraw(f);
    users_.unlock();
  }

  /// Prepares the node to be killed. It keeps serving the processes that are about to exit.
  void hand_over() const try {
    client(request_.settings.local_home / "control.sock")
        .ask(wire::announce_stop{.is_stopping = true, .keeps_serving = true}, announcement_timeout);
  } catch (const command_error&) {  // A node that has gone does not lead.
  }

  void on_exiting() {
    known_.is_exiting = true;
    claims_.publish(process_exiting);
    resign();
    if (request_.waits_for_stop != false && must_hand_over(read_facts())) hand_over();
    out_.add(json_text({{"type", exiting_line}}));
  }

  void watch_node() {
    const auto node = claims_.node();
    if (!watchdog_.is_frozen(node, std::chrono::steady_clock::now())) return;
    const bool is_killed = node->heartbeat.process > 0 && ::kill(node->heartbeat.process, SIGKILL) == 0;
    log("error", fmt::format("the node has not responded for {}, {}", human(watchdog::timeout),
                             is_killed ? "so it was killed" : "but this process cannot kill it"));
  }

  void log(std::string_view level, std::string_view message) {
    out_.add(json_text({{"type", "log"}, {"level", level}, {"message", message}}), line_writer::kind::minor);
  }

  void describe_node(const std::string& version) {
    if (request_.is_development)
      log("warn", fmt::format("this is a development node, which forms a cluster of its own and keeps its data in {}; "
                              "in production, set data and seeds",
                              data()));
    if (launcher_.is_external())
      return log("warn", fmt::format("the node in {} is not a managed node, so it keeps its own settings and is "
                                     "neither restarted nor stopped",
                                     data()));
    if (!request_.settings.has_key() && request_.settings.insecure)
      log("warn",
          "the node has no cluster key, so anyone who can reach its port can join it and read its data, "
          "including other users of this machine: set key-file");
    if (const auto others = admission_.differences(version); !others.empty())
      log("warn", fmt::format("the running node differs from this process's request in {}; it is updated once no "
                              "process wants it as it is, and coterie status shows what it waits for",
                              others));
  }

  void wait() {
    const bool is_idle = state_.in == process_rules::phase::attached;
    std::array<pollfd, 3> watched{pollfd{STDIN_FILENO, POLLIN, 0}, pollfd{relay_.fd(), POLLIN, 0},
                                  pollfd{signals_ != nullptr ? signals_->fd() : -1, POLLIN, 0}};
    ::poll(watched.data(), watched.size(), static_cast<int>((is_idle ? attached_interval : starting_interval).count()));
    relay_.forward();
    watch_node();
    if (watched[2].revents != 0 && signals_->next() != SIGHUP && !std::exchange(known_.is_signalled, true)) {
      claims_.publish(process_signalled);
      resign();
    }
    if (watched[0].revents != 0 && !read_input()) known_.is_application_gone = true;
    if (const auto exit = launcher_.take_exit()) {
      known_.exit = {.had_started = exit->had_started, .has_failed = !exit->failure.empty()};
      node_failure_ = exit->failure;
    }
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
  const ms timeout_;
  const signal_queue* const signals_;
  line_writer& out_;
  const log_relay::receiver log_ = [this](std::string_view level, std::string_view message) { log(level, message); };
  const std::filesystem::path directory_ = absolute(run_notes{request_.settings.local_home}.directory());
  /// The facts that result from this process's own actions.
  process_rules::facts known_{.own = {.fingerprint = fingerprint_of(request_, directory_)}};
  process_rules::state state_ = process_rules::initial_state(std::chrono::steady_clock::now(), saturated(timeout_));
  const claims claims_{directory_};
  const lock_file users_{directory_ / users_lock_name};
  std::optional<lock_file> entrance_;
  log_relay relay_{directory_, log_};
  launcher launcher_{request_, directory_};
  updater updater_{request_, directory_, log_};
  admission admission_{request_};
  watchdog watchdog_;
  std::string node_failure_;  // Why the last node of this process has exited, or could not be launched.
  std::string line_;          // The beginning of the current line of standard input.
};

/// Reads the request, takes on the node's user, and checks that a node could run with the settings.
node_request prepare_request() {
  auto request = node_request::read(node_request::sender::application);
  const auto data = request.choose_directory();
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
  // The application connects to this path, so a link that shortens it has to stay in it.
  if (const auto real = net::real_directory(data); net::is_short_enough(real)) request.settings.local_home = real;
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
  line_writer out(STDOUT_FILENO, {.gap = [](std::uint64_t count) {
                    const auto message = fmt::format("{} lines of the node's log were not read in time", count);
                    return json_text({{"type", "log"}, {"level", "warn"}, {"message", message}});
                  }});
  std::optional<node_request> request;
  std::optional<attachment> node;
  try {
    request = prepare_request();
    node.emplace(*request, c.timeout, signals ? &*signals : nullptr, out);
    node->run();
    return ok;
  } catch (const std::exception& e) {
    const auto why = error_of(e);
    if (node) node->detach_after_failure();
    const auto code = why.exit_status() == wrong_usage ? errc::bad_argument : why.code();
    out.add(json_text(
        {{"type", "error"}, {"code", to_string(code == errc{} ? errc::unavailable : code)}, {"message", why.what()}}));
    return why.exit_status();
  }
}

}  // namespace coterie::command
