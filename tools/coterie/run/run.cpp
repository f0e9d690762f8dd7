// One node in the foreground: options to a node, its log to standard error, signals to its end or to a look at its
// file, word to the service manager.
#include <algorithm>
#include <array>
#include <atomic>
#include <condition_variable>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <map>
#include <memory>
#include <mutex>
#include <stop_token>
#include <thread>
#include <tuple>

#include <poll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <fmt/format.h>

#include "api/bounded_runner.hpp"
#include "commands.hpp"
#include "coterie/node.hpp"
#include "net/control_place.hpp"
#include "run/log.hpp"
#include "run/manifests.hpp"
#include "run/run_notes.hpp"
#include "run/runner.hpp"
#include "run/settings.hpp"
#include "runtime/cgroup.hpp"
#include "settings/check.hpp"
#include "shell/process.hpp"

namespace coterie::command {

using namespace std::chrono_literals;

namespace {

/// Tells the service manager, when there is one (sd_notify(3)).
void notify(std::string_view what) {
  const char* where = std::getenv("NOTIFY_SOCKET");
  if (where == nullptr || (*where != '/' && *where != '@')) return;
  sockaddr_un a{};
  a.sun_family = AF_UNIX;
  const auto n = std::min(std::strlen(where), sizeof a.sun_path - 1);
  std::memcpy(a.sun_path, where, n);
  if (*where == '@') a.sun_path[0] = '\0';
  const int fd = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (fd < 0) return;
  const timeval patience{2, 0};  // it may stand still
  ::setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);
  ::sendto(fd, what.data(), what.size(), MSG_NOSIGNAL, reinterpret_cast<const sockaddr*>(&a),
           static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + n));
  ::close(fd);
}

node start_node(const run_options& o, node_log& log) {
  if (const auto within = settings::check(o); !within)
    throw command_error(failed, within.error().message, within.error().code);
  settings::values n = o;
  n.description = json_text(to_json(in_force(o)));
  n.log = [&log](log_severity severity, const std::string& message) {
    log.say(static_cast<log_level>(severity), message);
  };
  add_manifests(n, [&n](const std::string& what) { n.warnings.push_back(what); });
  if (n.memory_budget_mib == 0) n.memory_budget_mib = cgroup::memory_budget_mib();
  try {
    return node::start(settings::to_public(std::move(n)));
  } catch (const error& e) {
    throw command_error(status_of(code_of(e)), e.what(), code_of(e));
  }
}

/// How often the service manager wants to hear that the node answers; nothing = never (sd_watchdog_enabled(3)).
std::optional<ms> watchdog_period() {
  const auto number = [](const char* name) -> std::int64_t {
    const char* text = std::getenv(name);
    return text == nullptr ? 0 : std::strtoll(text, nullptr, 10);
  };
  const auto pid = number("WATCHDOG_PID");
  const auto period = std::chrono::microseconds(number("WATCHDOG_USEC")) / 3;
  if (period <= 0us || (pid != 0 && pid != ::getpid())) return std::nullopt;
  return std::clamp<ms>(std::chrono::duration_cast<ms>(period), 1ms, 1h);
}

/// Our own control socket: by the name that the node gave it.
std::optional<client> connect_to_self(const node& n) {
  for (const auto& p : {net::control_directory() / fmt::format("{}-{}.sock", n.name(), ::getpid()),
                        n.data_directory() / "control.sock"}) {
    try {
      return client(p);
    } catch (const command_error&) {  // the other one
    }
  }
  return std::nullopt;
}

/// A runner's settings, which may change while it is registered.
struct runner {
  std::mutex mutex;
  runner_options options;
  subscription registered{};
};

/// What of these only a new start can change.
std::string changed(const run_options& a, const run_options& b) {
  std::string all;
  for (const auto& s : settings::table())
    if (s.name != "log" && value_of(s, a) != value_of(s, b)) all.append(all.empty() ? "" : ", ").append(s.name);
  return all;
}

class foreground {
 public:
  foreground(const run_options& said, const run_options& o, node_log& log, node_owner* owner)
      : owner_(owner),
        said_(said),
        opt_(o),
        log_(log),
        signals_({SIGINT, SIGTERM, SIGHUP}),
        over_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)),
        node_(start_node(opt_, log)) {
    if (!node_.data_directory().empty()) log_.keep(run_notes{net::real_directory(node_.data_directory())}.directory());
    introduce();
    if (const auto period = owner != nullptr ? 1s : watchdog_period())
      watchdog_ = std::jthread([=, this](const auto& s) { say_alive(*period, s); });
    if (opt_.job_places != machine::usual_places) node_.jobs().set_concurrency(opt_.job_places);
    offer(opt_.runners);
    states_ = node_.on_state([this](node_state s) {
      state_ = s;
      const std::uint64_t one = 1;
      [[maybe_unused]] const auto n = ::write(over_, &one, sizeof one);
    });
  }
  ~foreground() { ::close(over_); }

  int run() {
    // It listens and can be asked. Waiting for the others may take as long as they need.
    notify("READY=1\nSTATUS=waiting for a majority");
    if (owner_ != nullptr) owner_->on_started();
    bool settled = false;
    for (;;) {
      std::array<pollfd, 2> p{pollfd{signals_.fd(), POLLIN, 0}, pollfd{over_, POLLIN, 0}};
      ::poll(p.data(), p.size(), owner_ != nullptr ? 50 : settled ? 10'000 : 100);
      reap_children();  // A script that ends with `exec coterie run` passes its children on.
      if (const int s = signals_.next(); s == SIGHUP)
        read_again();
      else if (s != 0 && owner_ != nullptr)
        owner_->on_signal();
      else if (s != 0)
        return stop("received a signal to shut down gracefully; a second signal makes the node exit immediately");
      if (const auto why = owner_ != nullptr ? owner_->reason_to_stop(node_) : ""; !why.empty()) return stop(why);
      std::uint64_t n = 0;
      [[maybe_unused]] const auto r = ::read(over_, &n, sizeof n);
      const auto s = state_.load();
      if (s == node_state::left) return left();
      if (s == node_state::stopped) return left(owner_ != nullptr ? "stopped for an update" : "stopped");
      if (s == node_state::failed) throw command_error(failed, node_.end_reason());
      if (s == node_state::passive && std::exchange(told_, s) != s) notify("STATUS=passive");
      if (s == node_state::active && told_ != s && node_.ready()) {
        told_ = s;
        notify("STATUS=ready");
      }
      settled = told_ == s;
    }
  }

 private:
  void offer(const std::map<std::string, runner_options>& all) {
    std::erase_if(runners_, [&](const auto& r) { return !all.contains(r.first); });
    for (const auto& [name, o] : all) {
      auto& r = runners_[name];
      if (r) {
        const std::scoped_lock lock(r->mutex);
        r->options = o;
        continue;
      }
      r = std::make_unique<runner>();
      r->options = o;
      r->registered = detail::register_bounded_runner(
          node_.jobs(), name, [this, r = r.get()](const job_run& run, const std::stop_token& cancelled) {
            std::unique_lock lock(r->mutex);
            const auto now = r->options;
            lock.unlock();
            command_output out(log_, run.job);
            return run_command(now, run, cancelled, out);
          });
    }
  }

  /// Only the node's loop can say that it goes on; and nothing else may keep this thread.
  void say_alive(ms period, const std::stop_token& over) {
    std::mutex mutex;
    std::condition_variable_any wake;
    std::unique_lock lock(mutex);
    while (!over.stop_requested()) {
      std::error_code silent;
      std::ignore = node_.members(silent);
      if (!silent) owner_ != nullptr ? owner_->on_alive() : notify("WATCHDOG=1");
      wake.wait_for(lock, over, period, [] { return false; });
    }
  }

  /// The file, for what a running node can change.
  void read_again() {
    timespec t{};
    ::clock_gettime(CLOCK_MONOTONIC, &t);
    notify(fmt::format("RELOADING=1\nMONOTONIC_USEC={}", std::int64_t{t.tv_sec} * 1'000'000 + t.tv_nsec / 1'000));
    try {
      const auto now = configured(said_);
      log_.least(now.log_level);
      offer(now.runners);
      const auto rest = changed(opt_, now);
      if (rest.empty())
        log_.say(log_level::info, "reloaded the log level and the runners");
      else
        log_.say(log_level::warn,
                 fmt::format("reloaded the log level and the runners; to change {}, restart the node", rest));
    } catch (const std::exception& e) {
      log_.say(log_level::error, fmt::format("the reload failed, so nothing has changed: {}", e.what()));
    }
    notify("READY=1");
  }

  void introduce() {
    try {
      auto self = connect_to_self(node_);
      if (!self) return;
      const auto s = self->ask(wire::get_status{}, 2s);
      const auto http = node_.http_address();
      log_.say(log_level::info,
               fmt::format("node {} has the id {}, and this is its start number {}{}", s.node, s.self.short_str(),
                           s.boot.value, http.empty() ? "" : "; its metrics are at http://" + http + "/metrics"),
               {{"id", s.self.str()},
                {"epoch", s.boot.value},
                {"home", or_null(opt_.local_home.string())},
                {"address", node_.address()},
                {"http", or_null(http)},
                {"version", s.version}});
    } catch (const command_error&) {  // it is over: run() says why
    }
  }

  int left(std::string_view how = "left the cluster") {
    log_.say(log_level::info, how);
    node_.stop(ms(5'000));
    return ok;
  }

  /// A second signal does not wait.
  int stop(std::string_view why) {
    notify("STOPPING=1");
    log_.say(log_level::info, fmt::format("stopping: {}", why));
    std::atomic<bool> done = false;
    std::thread t([&] {
      std::error_code ec;
      node_.stop(ms(5'000), ec);
      done = true;
      const std::uint64_t one = 1;
      [[maybe_unused]] const auto n = ::write(over_, &one, sizeof one);
    });
    while (!done) {
      std::array<pollfd, 2> p{pollfd{signals_.fd(), POLLIN, 0}, pollfd{over_, POLLIN, 0}};
      ::poll(p.data(), p.size(), 100);
      std::uint64_t n = 0;
      [[maybe_unused]] const auto r = ::read(over_, &n, sizeof n);
      if (const int s = signals_.next(); s != 0 && owner_ == nullptr) ::_exit(128 + s);
    }
    t.join();
    log_.say(log_level::info, "stopped");
    return ok;
  }

  node_owner* const owner_;
  const run_options& said_;
  const run_options opt_;
  node_log& log_;
  signal_queue signals_;
  const int over_;
  node node_;
  std::atomic<node_state> state_{node_state::starting};
  node_state told_ = node_state::starting;  ///< to the service manager
  std::map<std::string, std::unique_ptr<runner>> runners_;
  subscription states_;
  std::jthread watchdog_;
};

}  // namespace

int run(const common& c, const run_options& said, node_owner* owner) {
  ::signal(SIGPIPE, SIG_IGN);
  raise_descriptor_limit();
  inherited_descriptors();
  std::optional<node_log> log;
  try {
    log.emplace(said.log_format == "json", in_force(said).name);
    const auto o = owner != nullptr ? owner->settings() : configured(said);
    log.emplace(o.log_format == "json", in_force(o).name);
    log->least(o.log_level);
    return foreground(said, o, *log, owner).run();
  } catch (const std::exception& e) {
    if (!log) throw;
    const auto why = error_of(e);
    if (owner != nullptr) owner->on_failed(why.what());
    log->say_last(why, c.as_json);
    return why.exit_status();
  }
}

}  // namespace coterie::command
