#include "api/core/node_core.hpp"

#include <iterator>
#include <tuple>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fmt/format.h>

#include "api/core/options.hpp"
#include "api/shared_home.hpp"
#include "runtime/doors/api_server.hpp"
#include "settings/check.hpp"
#include "settings/record.hpp"

namespace coterie::detail {

namespace {
constexpr ms folder_patience(5'000);  // for the shared home
constexpr ms idle_patience(5'000);    // for threads that have no work

/// On failure, the node runs without a record: the previous one is removed, because it describes another start.
void write_settings_record(const std::filesystem::path& file, const std::string& text) {
  ::mkdir(file.parent_path().c_str(), 0700);
  const auto part = std::filesystem::path(file).replace_extension("part");
  const int fd = ::open(part.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600);
  const bool is_complete = fd >= 0 && ::write(fd, text.data(), text.size()) == std::ssize(text);
  if (fd >= 0) ::close(fd);
  if (!is_complete || ::rename(part.c_str(), file.c_str()) != 0) ::unlink(file.c_str());
}
}  // namespace

node_core::node_core(const settings::values& o)
    : host(std::make_shared<host_calls>(host_calls::options{o.callbacks, o.log, o.name})),
      calls(*host),
      life(calls, *host, o.gate_delay),
      owners(calls),
      local_caches_only(o.local_caches_only),
      runs_(host->signals),
      local_runs_(host->signals),
      candidates_(host->signals, max_candidates),
      workers_(host->signals, 0),
      snapshots_(host->signals) {}

node_core::~node_core() = default;

result<std::shared_ptr<node_core>> node_core::start(const settings::values& o) {
  auto options = driver_options_of(o);
  if (!options) return tl::unexpected(options.error());
  std::shared_ptr<node_core> c(new node_core(o));
  options->log = [to = c->host.get()](const log_line& l) { to->report(l.level, l.text); };
  auto driver = runtime::driver::start(std::move(*options));
  for (const auto& warning : settings::all_warnings(o)) c->host->report(log_level::warn, warning);
  if (!driver) return tl::unexpected(driver.error());
  c->begin(std::move(*driver));
  if (const auto ok = c->serve_pages(o.http); !ok) {
    std::ignore = c->stop(ms(0));
    return tl::unexpected(ok.error());
  }
  if (!c->home.empty())
    write_settings_record(settings::record_file(c->home), settings::record_text(o, c->name, c->bound) + "\n");
  return c;
}

std::filesystem::path node_core::data_directory() const {
  std::error_code unknown;
  return equivalent(home_alias, home, unknown) ? home_alias : home;
}

void node_core::begin(std::unique_ptr<runtime::driver> driver) {
  const auto& o = driver->options();
  name = o.engine.name;
  cluster = o.engine.cluster;
  bound = driver->bound().str();
  home = o.home;
  home_alias = o.home_alias;
  shared_home = o.engine.shared_home;
  session_ttl = o.engine.session_ttl;
  messages = o.engine.messages;
  max_cached = o.engine.max_cached;
  page_ = driver->lease();
  contact_ = driver->contact();
  watch_ = std::make_unique<runtime::lease_watch>(host->signals, [this](session_epoch e) {
    return e ? left(e) : duration(1h);  // what is this node's own depends on no lease
  });
  driver->on_lease([this](const engine::lease&) { watch_->look(); });
  driver->on_phase([this](const engine::phase_changed& p) { life.on_phase(p); });
  driver->on_halted([this](const engine::halted& h) { life.on_halted(h); });
  const auto id = driver->self();
  calls.begin(std::move(driver));
  at_exit_.emplace([weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->on_exit_of_process();
  });
  owners.follow(id, name);
  if (!shared_home.empty())
    shared_ = std::make_shared<runtime::shared_home>(
        shared_home, [this](const engine::shared_home_seen& seen) { calls.happened(seen); });
}

result<void> node_core::serve_pages(const std::string& at) {
  if (at.empty()) return {};
  runtime::api_server::node served{};
  served.submit = [this](wire::request r, runtime::driver::on_answer f, std::optional<ms> timeout) {
    return calls.submit(std::move(r), std::move(f), timeout);
  };
  served.cancel = [this](engine::call_id call) { calls.cancel(call); };
  served.log = [this](log_level level, const std::string& text) { host->report(level, text); };
  // Health checks must work when the node's budget is exhausted, and clients without a token must not use it up.
  served.budget = std::make_shared<memory_budget>();
  auto pages = runtime::api_server::start_monitoring(std::move(served), at, [this] {
    return gateway::node_health{to_string(life.state()), life.over(), life.gate()};
  });
  if (!pages) return tl::unexpected(pages.error());
  http_ = std::move(*pages);
  http_address = http_->port().str();
  return {};
}

result<std::filesystem::path> node_core::folder(local_folder f) {
  if (life.over()) return tl::unexpected(node_closed(calls.here()));
  if (home.empty()) return fail(errc::not_found, "the node has no data directory: set one with --data");
  auto path = data_directory() / (f == local_folder::logs ? "logs" : f == local_folder::tmp ? "tmp" : "caches");
  std::error_code ec;
  if (std::filesystem::create_directories(path, ec))
    std::filesystem::permissions(path, std::filesystem::perms::owner_all, ec);
  if (ec) return fail(errc::unavailable, fmt::format("{} cannot be created: {}", path.string(), ec.message()));
  return path;
}

result<std::filesystem::path> node_core::folder(shared_folder f) {
  if (life.over()) return tl::unexpected(node_closed(calls.here()));
  if (!shared_) return fail(errc::no_shared_home, "the node has no shared home directory: set one with --shared-home");
  return shared_->folder(f, folder_patience);
}

node_core::cursor_use& node_core::use_of(const std::string& journal, const std::string& consumer) {
  const std::scoped_lock lock(lists_mutex_);
  return cursor_uses_[{journal, consumer}];
}

void node_core::add_worker_threads(std::int64_t more) noexcept {
  const std::scoped_lock lock(lists_mutex_);
  worker_threads_ += more;
  runtime::guarded({}, "", [this] { workers_.limit(static_cast<std::size_t>(worker_threads_)); });
}

// ---- the end --------------------------------------------------------------------------------------------------------

// A host may exit without ending its node: in main, with the node in a global, or from any thread. A graceful
// stop waits for callbacks, so inside one only the driver is stopped, even if another thread is already in stop().
void node_core::on_exit_of_process() {
  if (!calls.here()) return;
  if (calls.on_loop_thread()) {
    abandoned_ = true;
  } else if (runtime::callback_scope::inside_any()) {
    abandoned_ = true;
    end_driver();
  } else if (!ended_) {
    std::ignore = stop(ms(5'000));
  }
}

result<void> node_core::stop(ms timeout) {
  if (abandoned()) return {};
  if (host->is_calling())
    return fail(errc::in_callback,
                "a node cannot be stopped from one of its own callbacks: make the call on another thread");
  const std::scoped_lock lock(end_mutex_);
  if (ended_) return {};
  const auto until = std::chrono::steady_clock::now() + bounded(timeout);
  if (timeout > ms::zero()) {
    election_terms_.drain(*watch_, until - bounded(timeout) / 2);  // a stopping engine would refuse their last writes
    const auto left = bounded(std::chrono::ceil<ms>(until - std::chrono::steady_clock::now()));
    // The engine gives work half of its time. A short stop must not close the session while a run could still finish,
    // and an unlimited stop must end even if the cluster commits nothing.
    const auto least = std::min<ms>(calls.call_timeout(), std::chrono::seconds(5));
    const auto most = std::max<ms>(calls.call_timeout(), std::chrono::minutes(1));
    const auto ignore = [](const wire::response&, bool) {};
    calls.submit(wire::stop_node{}, ignore, std::clamp(left, least, most));
    life.wait_halted(until);
  }
  finish(bounded(timeout));
  return {};
}

result<void> node_core::leave(ms timeout) {
  if (!calls.here()) return tl::unexpected(node_closed(false));
  if (host->is_calling())
    return fail(errc::in_callback,
                "a node cannot leave the cluster from one of its own callbacks: make the call on another thread");
  const std::scoped_lock lock(end_mutex_);
  if (ended_) return tl::unexpected(node_closed(true));
  if (auto left = calls.ask(wire::leave_cluster{}, timeout); !left) return tl::unexpected(left.error());
  life.wait_halted(std::chrono::steady_clock::now() + std::chrono::seconds(2));  // that it left is written down
  finish(bounded(timeout));
  return {};
}

void node_core::end_driver() {
  const std::scoped_lock lock(driver_end_mutex_);
  ended_ = true;
  life.set_over();
  calls.end();
}

// Everything that could still call something goes first, then what it would have called.
void node_core::finish(ms patience) {
  if (shared_) shared_->stop();
  end_driver();
  http_.reset();
  life.set_stopped();
  watch_->stop();
  const auto warn_of = [this](const char* work) {
    host->report(
        log_level::warn,
        fmt::format("the node has stopped, but {} did not return in time, so its thread was left running", work));
  };
  const bool ended = runs_.stop(patience);
  if (!local_runs_.stop(ended ? patience : ms(0)) || !ended) warn_of("a job runner");
  if (!candidates_.stop(patience)) warn_of("an election's leader callback");
  // Threads without work end at once, and are waited for also by who has no patience.
  if (!workers_.stop(workers_.wait_idle({}) ? idle_patience : patience)) warn_of("a queue handler");
  // A snapshot fails at its next page, and then removes its temporary file.
  if (!snapshots_.stop(idle_patience)) warn_of("the write of a snapshot file");
  abandons_snapshots_.request_stop();
  if (!life.stop_work(patience)) warn_of("a task of bound_executor()");
  std::vector<std::function<void()>> closers;
  {
    const std::scoped_lock lock(lists_mutex_);
    closers.swap(closers_);
  }
  for (const auto& f : closers) f();
  host->close();
  finished_ = true;
}

void node_core::on_close(std::function<void()> f) {
  const std::scoped_lock lock(lists_mutex_);
  closers_.push_back(std::move(f));
}

}  // namespace coterie::detail
