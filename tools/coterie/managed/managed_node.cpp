// The process of a managed node: `coterie run`, whose applications decide when it stops.
#include <algorithm>
#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <sstream>
#include <system_error>
#include <thread>
#include <utility>

#include <sys/prctl.h>

#include "base/time.hpp"
#include "coterie/health.hpp"
#include "coterie/node.hpp"
#include "managed/claims.hpp"
#include "managed/launcher.hpp"
#include "managed/log_relay.hpp"
#include "managed/node_rules.hpp"
#include "net/control_place.hpp"
#include "run/run_notes.hpp"
#include "shell/new_file.hpp"
#include "wire/cluster_requests.hpp"

namespace coterie::command {

namespace {

void write_to_launcher(std::string_view text) { std::ignore = write_fully(STDOUT_FILENO, as_bytes(text)); }

class attached_applications final : public node_owner {
 public:
  attached_applications(const node_request& r, std::filesystem::path data) : request_(r), data_(std::move(data)) {
    const char* id = std::getenv(request_id_variable);
    std::istringstream(id != nullptr ? id : "") >> id_.fingerprint >> id_.order;
    ::unsetenv(request_id_variable);
  }

  const run_options& settings() const override { return request_.settings; }
  void on_alive() override { claims_.publish(node_heartbeat, ++heartbeats_); }
  void on_signal() override { signalled_ = signalled_.value_or(clock::now()); }
  void on_failed(std::string_view why) override { write_to_launcher(why); }

  void on_started() override {
    claims_.publish(node_fingerprint, id_.fingerprint);
    claims_.publish(node_order, id_.order);
    claims_.publish(node_use, claims::serving);
    on_alive();
    if (settings().non_voter && !settings().tags.contains(wire::transient_tag))
      ask(wire::set_tags{{{wire::transient_tag, "true"}}, {}});
    own_.set_flag(true);
    write_to_launcher(started_line);
    state_ = {.last_used = clock::now()};
    is_announced_ = false;
  }

  std::string_view reason_to_stop(const node& n) override {
    node_rules::facts f{.now = clock::now(), .linger = saturated(request_.linger), .signalled = signalled_};
    f.is_used = !users_.try_lock(LOCK_EX);
    f.is_stop_requested = users_.flag();
    f.has_signalled_process = signalled_ && claims_.find(process_signalled);
    f.has_deleted_data = needs_health(state_, f) && reports_deleted_data(n);
    state_ = decide(state_, f);
    if (state_.in == phase::stopping_unused) return "no application is attached";
    const bool is_leaving = state_.in == phase::lingering || state_.in == phase::idle;
    if (is_leaving) claims_.publish(node_use, claims::announcing_stop);
    users_.unlock();
    const bool is_known = announce_stop(state_.in == phase::lingering);
    if (is_leaving)
      claims_.withdraw(node_use);
    else if (is_known)
      claims_.publish(node_use, claims::serving);
    return state_.in == phase::stopping_signalled ? "received a signal" : "";
  }

  /// Returns true if the node was stopped for an update, and no other node has started in its place.
  bool must_resume() {
    const lock_file entrance(directory_ / entrance_lock_name);
    for (bool has_lock = true;; std::this_thread::sleep_for(ms(10))) {
      if (is_signal_pending()) on_signal();
      node_rules::facts f{.signalled = signalled_, .has_stopped = true};
      f.has_successor = own_.flag();
      f.is_entrance_held = entrance.is_held();
      state_ = decide(state_, f);
      if (state_.in == phase::exiting) return false;
      if (state_.in == phase::resuming && own_.try_lock(LOCK_EX)) return true;
      if (std::exchange(has_lock, false)) make_way();
    }
  }

 private:
  using clock = std::chrono::steady_clock;
  using phase = node_rules::phase;
  using enum claims::fact;

  void make_way() {
    own_.set_flag(false);
    for (const auto f : {node_heartbeat, node_fingerprint, node_order, node_use}) claims_.withdraw(f);
    own_.unlock();
  }

  // The control socket may have been deleted too, so this does not use it.
  static bool reports_deleted_data(const node& n) {
    std::error_code has_stopped;
    const auto health = n.health(has_stopped);
    return !has_stopped && std::ranges::any_of(health.conditions(), [&](const health_condition& c) {
      const auto subjects = c.subjects();
      return c.code() == "data_deleted" && std::ranges::count(subjects, n.name()) != 0;
    });
  }

  static bool is_signal_pending() {
    sigset_t pending;
    ::sigpending(&pending);
    return ::sigismember(&pending, SIGTERM) == 1 || ::sigismember(&pending, SIGINT) == 1;
  }

  template <class Request>
  bool ask(Request r) const try {
    client(data_ / "control.sock").ask(std::move(r), announcement_timeout);
    return true;
  } catch (const command_error&) {
    return false;
  }

  /// Returns false if the outcome is unknown, in which case the next call repeats the request.
  bool announce_stop(bool is_stopping) {
    if (is_announced_ != is_stopping)
      is_announced_ = ask(wire::announce_stop{is_stopping}) ? std::optional(is_stopping) : std::nullopt;
    return is_announced_.has_value();
  }

  const node_request& request_;
  const std::filesystem::path data_, directory_ = run_notes{data_}.directory();
  const lock_file own_{node_lock_descriptor}, users_{directory_ / users_lock_name};
  const claims claims_{directory_};
  request_id id_;
  std::atomic<std::uint64_t> heartbeats_ = 0;
  node_rules::state state_;
  std::optional<clock::time_point> signalled_;
  std::optional<bool> is_announced_;
};

}  // namespace

int run_managed(const common& c, const std::string& data) try {
  // Process managers signal the descendants of an application's process, so the node becomes an orphan.
  if (const auto node = ::fork(); node != 0) {
    if (node < 0) throw command_error(failed, fmt::format("cannot launch the node ({})", reason(errno)));
    ::_exit(ok);
  }
  ::prctl(PR_SET_NAME, "coterie");
  // The service manager listens to the application, not to its node.
  for (const auto* name : {"NOTIFY_SOCKET", "WATCHDOG_USEC"}) ::unsetenv(name);
  auto request = node_request::read(node_request::sender::launcher);
  request.use_directory(data);
  const auto real = net::real_directory(data);
  // The store takes `..` to cancel the name before it, even if that is a link.
  const auto stored = net::real_directory(absolute(request.settings.local_home).lexically_normal());
  attached_applications applications(request, real);
  do {
    // This process outlives the release that launched it, and with it any link in the requested path.
    if (net::real_directory(request.settings.local_home) != real) request.settings.local_home = stored;
    // An application may adopt this process, and gunicorn halts if a child exits with certain other statuses.
    if (run(c, request.given, &applications) != ok) return failed;
  } while (applications.must_resume());
  write_to_launcher(stopped_line);
  return ok;
} catch (const std::exception& e) {
  write_to_launcher(error_of(e).what());
  return failed;
}

}  // namespace coterie::command
