#include "runtime/doors/api_server.hpp"

#include <algorithm>
#include <array>
#include <list>
#include <thread>
#include <utility>

#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <fmt/format.h>
#include <asio/executor_work_guard.hpp>
#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/post.hpp>

#include "gateway/connection.hpp"
#include "net/byte_stream.hpp"
#include "net/endpoint.hpp"
#include "net/listening.hpp"
#include "net/sockets.hpp"
#include "runtime/busy_poll.hpp"
#include "runtime/clocks.hpp"
#include "runtime/credentials.hpp"
#include "runtime/doors/api_mail.hpp"
#include "runtime/doors/control_names.hpp"
#include "runtime/doors/process_identity.hpp"
#include "runtime/doors/route_latencies.hpp"
#include "runtime/start.hpp"
#include "secure/safe_file.hpp"
#include "threads/threads.hpp"

namespace coterie::runtime {

namespace {

using any_socket = asio::local::stream_protocol;  // as of net::byte_stream::socket
constexpr std::size_t most_refused = 64;          // connections that are only told that there are too many
constexpr std::size_t kept_for_sockets = 32;      // who reaches the port can't shut out the node's own user
// Asio waits and runs a handler in one call, so the work that pays for busy-waiting cannot be measured.
constexpr duration work_per_handler = std::chrono::microseconds(20);

/// The store and the peers need descriptors, too.
std::size_t most_api_clients() {
  constexpr rlim_t most = 20'000;
  rlimit limit{};
  return ::getrlimit(RLIMIT_NOFILE, &limit) == 0 ? std::min(limit.rlim_cur / 2, most) : most;
}

std::size_t max_monitoring_clients() { return std::clamp<std::size_t>(most_api_clients() / 4, 2, 128); }

std::string address_at(int fd) {
  asio::ip::tcp::endpoint e;
  auto size = static_cast<socklen_t>(e.capacity());
  return ::getpeername(fd, e.data(), &size) == 0 ? net::to_address(e).str() : "?";
}

/// Identifies the peer of a connection. Only Unix sockets have a role.
gateway::door entrance_at(int fd, std::optional<machine::role> role, bool is_surplus) {
  if (!role) return {address_at(fd), role, is_surplus, 0};
  ucred who{};
  socklen_t size = sizeof who;
  if (::getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &who, &size) != 0) return {"uid ?", role, is_surplus, 0};
  return {fmt::format("uid {}", who.uid), role, is_surplus, who.pid};
}

}  // namespace

class api_server::impl final : gateway::surroundings {
 public:
  impl(node n, api_options o) : node_(std::move(n)), opt_(std::move(o)) {}
  ~impl();
  impl(const impl&) = delete;

  result<void> open(int own);
  result<void> open_monitoring(gateway::health_source);
  void listen(int own) {
    asio::post(io_, [this, own] { take(doors_.front(), own); });
  }
  void on_passive(bool is) {
    asio::post(io_, [this, is] { hub_->on_passive(is); });
  }
  wire::conditions check_certificate();
  void on_answer(api_mail::sender& from, wire::response&& what, bool last) {
    if (mail_.add(from, std::move(what), last)) read_mail_soon();
  }
  address port;
  route_latencies latencies;

 private:
  struct door {
    any_socket::acceptor acceptor;
    std::optional<machine::role> role;
    asio::steady_timer pause{acceptor.get_executor()};
    bool accepts = false;
  };
  struct client;

  void run() noexcept;
  void take(door&, int listening);
  void accept(door&);
  void admit(const door&, any_socket::socket);
  void read_mail_soon();
  bool read_mail();
  void serve_urgent();
  void deliver(const std::vector<api_mail::letter>&);
  void arm();
  void flush() const {
    if (node_.flush) node_.flush();
  }
  std::array<secure::file_mark, 2> marks() const {
    return {secure::mark_of(opt_.certificate), secure::mark_of(opt_.key)};
  }

  std::uint64_t submit(gateway::call_number call, wire::request r,
                       std::optional<std::chrono::milliseconds> t) override {
    const auto told = [this, from = api_mail::sender{call, api_mail::is_urgent(r)}](
                          wire::response&& a, bool last) mutable { on_answer(from, std::move(a), last); };
    return node_.submit(std::move(r), told, t).value;
  }
  void cancel(std::uint64_t call) override { node_.cancel(engine::call_id(call)); }
  void end_runner(std::uint64_t call) override { node_.end_runner(engine::call_id(call)); }
  times now() override { return read_clocks(); }
  std::optional<std::string> process_identity(int pid) override { return runtime::process_identity(pid); }
  duration lease_left(session_epoch e) override { return node_.lease->left(e); }
  void log(log_level level, std::string text) override { node_.log(level, std::move(text)); }
  void wake_sooner() override { is_sooner_ = true; }

  const node node_;
  const api_options opt_;
  asio::io_context io_{1};
  api_mail mail_{node_.budget};
  std::filesystem::path group_socket_;  // when it was made

  // The caller of check_certificate() owns these.
  std::array<secure::file_mark, 2> marks_{};
  std::vector<secure::validity> validities_;
  std::string reload_failure_;

  // The thread owns these.
  asio::steady_timer timer_{io_};
  instant armed_ = never;
  bool is_sooner_ = false, is_urgent_ = false;
  std::vector<std::shared_ptr<net::byte_stream>> urgent_streams_;  // written to while is_urgent_ is set
  std::shared_ptr<const secure::server_certificate> certificate_;
  std::list<door> doors_;
  std::vector<api_mail::letter> letters_;
  std::optional<gateway::hub> hub_;
  std::list<client> clients_;   // the one that has gone longest without a response is first
  std::list<client*> refused_;  // the oldest first
  std::thread thread_;
};

/// Joins a stream and its connection.
struct api_server::impl::client final : net::byte_stream::reader, gateway::link {
  client(impl& s, any_socket::socket socket, const gateway::door& d)
      : server(s),
        stream(std::make_shared<net::byte_stream>(std::move(socket), *this, d.role ? nullptr : s.certificate_.get())),
        talk(*s.hub_, *this, d) {}
  ~client() { stream->abandon(); }
  client(const client&) = delete;

  void on_bytes(std::string_view b) override { talk.on_bytes(b); }
  void on_last_byte() override { talk.on_last_byte(); }
  void on_drained() override {
    server.clients_.splice(server.clients_.end(), server.clients_, place);
    talk.on_drained();
  }
  void on_over() override {
    if (talk.entrance().is_surplus) server.refused_.remove(this);
    server.clients_.erase(place);
  }
  void write(std::string_view b) override {
    stream->write(b);
    if (server.is_urgent_) server.urgent_streams_.push_back(stream);
  }
  std::size_t unsent() const override { return stream->unsent(); }
  void pause(bool p) override { stream->pause(p); }
  void close() override { stream->close(); }

  impl& server;
  const std::shared_ptr<net::byte_stream> stream;
  gateway::connection talk;
  std::list<client>::iterator place;
};

// ---- start and end -------------------------------------------------------------------------------------------------

result<void> api_server::impl::open(int own) {
  take(doors_.emplace_back(door{any_socket::acceptor(io_), machine::role::operate}), own);
  if (!opt_.certificate.empty()) {
    marks_ = marks();
    const auto loaded = secure::server_certificate::load(opt_.certificate, opt_.key);
    if (!loaded) return tl::unexpected(loaded.error());
    certificate_ = *loaded;
    validities_ = certificate_->validities();
  }
  if (!opt_.group_socket.empty()) {
    const auto fd = listen_for_group(opt_.group_socket, "--api-socket");
    if (!fd) return tl::unexpected(fd.error());
    group_socket_ = opt_.group_socket;
    take(doors_.emplace_back(door{any_socket::acceptor(io_), opt_.group_role}), *fd);
  }
  if (opt_.port) {
    const auto at = net::listen_at(opt_.port);
    if (!at) return tl::unexpected(at.error());
    port = at->at;
    take(doors_.emplace_back(door{any_socket::acceptor(io_), std::nullopt}), at->fd);
  }
  hub_.emplace(
      static_cast<surroundings&>(*this),
      gateway::hub_options{node_.session_ttl, opt_.names, opt_.audit, bool(opt_.port), random_word(), node_.budget,
                           std::max(most_api_clients(), kept_for_sockets) - kept_for_sockets, nullptr,
                           [this](const gateway::route& r, duration took) { latencies.observe(r, took); }});
  thread_ = start_thread("coterie-api", [this] { run(); });
  return {};
}

result<void> api_server::impl::open_monitoring(gateway::health_source health) {
  const auto at = net::listen_at(opt_.port);
  if (!at)
    return fail(errc::unavailable, fmt::format("--http cannot listen on {}: {}", opt_.port.str(), at.error().message));
  port = at->at;
  take(doors_.emplace_back(door{any_socket::acceptor(io_), std::nullopt}), at->fd);
  hub_.emplace(static_cast<surroundings&>(*this),
               gateway::hub_options{.budget = node_.budget, .monitoring = std::move(health)});
  thread_ = start_thread("coterie-http", [this] { run(); });
  return {};
}

api_server::impl::~impl() {
  if (thread_.joinable()) {
    asio::post(io_, [this] {
      while (read_mail()) continue;
      io_.stop();
    });
    thread_.join();
  }
  clients_.clear();
  hub_.reset();
  flush();
  if (!group_socket_.empty()) ::unlink(group_socket_.c_str());
}

wire::conditions api_server::impl::check_certificate() {
  if (opt_.certificate.empty()) return {};
  if (const auto now = marks(); std::exchange(marks_, now) != now) {
    const auto loaded = secure::server_certificate::load(opt_.certificate, opt_.key);
    reload_failure_ = loaded ? "" : loaded.error().message;
    if (loaded) {
      validities_ = (*loaded)->validities();
      asio::post(io_, [this, c = *loaded] { certificate_ = c; });
      log(log_level::info, "the API has loaded a new certificate");
    }
  }
  auto warnings = warnings_of(validities_, read_clocks().wall);
  for (auto& c : reload_warnings("the API keeps using its previous certificate", reload_failure_))
    warnings.push_back(std::move(c));
  return warnings;
}

// ---- the thread ----------------------------------------------------------------------------------------------------

void api_server::impl::run() noexcept {
  const auto always = asio::make_work_guard(io_);
  busy_wait busy;
  while (!io_.stopped()) {
    try {
      if (is_sooner_) arm();
      is_sooner_ = false;
      flush();
      const auto idle = read_steady();
      if (node_.no_busy_wait || !busy.may_begin(idle) || !poll_busily(io_, busy, idle)) io_.run_one();
      busy.on_turn(read_steady() - idle, work_per_handler);
      flush();
      serve_urgent();
    } catch (const std::exception& e) {
      log(log_level::error, fmt::format("internal error in the HTTP API: {}", e.what()));
    }
  }
}

void api_server::impl::arm() {
  const auto next = hub_->next_wake();
  if (next >= armed_) return;
  timer_.expires_after(std::max<duration>(next - now().steady, 0s));
  timer_.async_wait([this](const std::error_code& ec) {
    if (ec) return;
    armed_ = never;
    is_sooner_ = true;
  });
  armed_ = next;
}

// This runs after every handler, so a renewal or heartbeat waits for at most one of them, however many are ready.
void api_server::impl::serve_urgent() {
  if (!mail_.has_urgent() && hub_->next_wake() > read_steady()) return;
  is_urgent_ = true;
  deliver(mail_.take_urgent());  // before the alarms, so that a renewal that has arrived counts
  hub_->tick();
  is_urgent_ = false;
  for (const auto& stream : urgent_streams_) stream->send_now();
  urgent_streams_.clear();
}

void api_server::impl::deliver(const std::vector<api_mail::letter>& letters) {
  for (const auto& l : letters) l.call == 0 ? hub_->on_halted() : hub_->on_answer(l.call, l.what, l.last);
}

void api_server::impl::read_mail_soon() {
  asio::post(io_, [this] { read_mail(); });
}

/// Handles one turn of responses. If more are waiting, it schedules the next turn and returns true.
bool api_server::impl::read_mail() {
  letters_.clear();
  const bool has_more = mail_.take_turn(letters_);
  if (has_more) read_mail_soon();
  serve_urgent();  // after taking the turn, so that the notice of a halt precedes the failures that it causes
  deliver(letters_);
  letters_.clear();
  return has_more;
}

void api_server::impl::take(door& d, int listening) {
  if (listening < 0) return;
  std::error_code ec;
  d.acceptor.close(ec);  // who waits there goes on with the new one
  if (d.acceptor.assign(any_socket(), listening, ec)) return void(::close(listening));
  if (!std::exchange(d.accepts, true)) accept(d);
}

void api_server::impl::accept(door& d) {
  d.acceptor.async_wait(any_socket::acceptor::wait_read, [this, &d](std::error_code ec) {
    const int fd = ::accept4(d.acceptor.native_handle(), nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (fd < 0 && errno != EAGAIN && errno != EINTR && errno != ECONNABORTED) {  // descriptors have run out
      d.pause.expires_after(100ms);
      return d.pause.async_wait([this, &d](const std::error_code&) { accept(d); });
    }
    accept(d);
    if (fd < 0) return;
    net::mark(fd);
    any_socket::socket s(io_);
    if (s.assign(any_socket(), fd, ec)) return void(::close(fd));
    admit(d, std::move(s));
  });
}

void api_server::impl::admit(const door& d, any_socket::socket s) {
  const int fd = s.native_handle();
  // A monitoring connection holds nothing, so a new one, which may be a liveness probe, replaces the longest idle one.
  const bool evicts = bool(hub_->options.monitoring);
  if (evicts && clients_.size() >= max_monitoring_clients()) clients_.front().on_over();
  const bool is_surplus =
      !evicts && (clients_.size() - refused_.size() + (d.role ? 0 : kept_for_sockets) >= most_api_clients() ||
                  net::few_descriptors_left(fd, 2 * most_refused));
  if (is_surplus && refused_.size() >= most_refused) refused_.front()->on_over();
  auto& c = clients_.emplace_back(*this, std::move(s), entrance_at(fd, d.role, is_surplus));
  c.place = std::prev(clients_.end());
  if (is_surplus) refused_.push_back(&c);
  if (!d.role) c.stream->monitor_peer();
  c.stream->start();
}

// ---- api_server ----------------------------------------------------------------------------------------------------

result<std::unique_ptr<api_server>> api_server::start(node n, int own, const api_options& o) {
  auto i = std::make_unique<impl>(std::move(n), o);
  if (auto ok = i->open(own); !ok) return tl::unexpected(ok.error());
  return std::unique_ptr<api_server>(new api_server(std::move(i)));
}

result<std::unique_ptr<api_server>> api_server::start_monitoring(node n, const std::string& at,
                                                                 gateway::health_source health) try {
  const auto where = address::parse(at);
  if (!where) return tl::unexpected(where.error());
  if (const auto found = net::resolve_now(where->host); !found) return tl::unexpected(found.error());
  auto i = std::make_unique<impl>(std::move(n), api_options{.port = *where});
  if (auto ok = i->open_monitoring(std::move(health)); !ok) return tl::unexpected(ok.error());
  return std::unique_ptr<api_server>(new api_server(std::move(i)));
} catch (const std::system_error& e) {
  return fail(errc::unavailable,
              fmt::format("--http cannot start ({}): check the limits on threads and open files", e.what()));
}

api_server::api_server(std::unique_ptr<impl> i) : impl_(std::move(i)) {}
api_server::~api_server() = default;
void api_server::listen(int own) { impl_->listen(own); }
wire::conditions api_server::check_certificate() { return impl_->check_certificate(); }
void api_server::on_passive(bool is) { impl_->on_passive(is); }
std::vector<wire::route_latency> api_server::latencies() const { return impl_->latencies.snapshot(); }
const address& api_server::port() const { return impl_->port; }

void api_server::on_halted() {
  api_mail::sender halt{.call = 0, .is_urgent = true};
  impl_->on_answer(halt, wire::done{}, true);
}

}  // namespace coterie::runtime
