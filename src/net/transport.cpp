#include "net/transport.hpp"

#include <algorithm>
#include <cerrno>
#include <deque>
#include <map>
#include <optional>
#include <unordered_map>
#include <utility>
#include <vector>

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <fmt/format.h>
#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/ip/v6_only.hpp>
#include <asio/post.hpp>
#include <asio/steady_timer.hpp>

#include "base/name_refresh.hpp"
#include "net/connection_race.hpp"
#include "net/datagram_port.hpp"
#include "net/endpoint.hpp"
#include "net/frame_stream.hpp"
#include "net/host_names.hpp"
#include "net/listening.hpp"
#include "net/named_destinations.hpp"
#include "net/resolver.hpp"
#include "net/routes.hpp"
#include "net/sealed_port.hpp"
#include "net/socket_owners.hpp"
#include "net/sockets.hpp"
#include "net/strangers.hpp"
#include "secure/tls.hpp"

namespace coterie::net {

using asio::ip::tcp;
using asio::ip::udp;

namespace {
constexpr int port_attempts = 64;  // to find one that is free for both
constexpr auto sweep_period = seed_poll_period;
constexpr auto drain_timeout = std::chrono::seconds(2);
constexpr auto accept_pause = std::chrono::milliseconds(100);  // when descriptors have run out
constexpr std::size_t max_draining = 256;
// The kernel holds at most so many unsent bytes of a connection: nothing can overtake what waits there.
constexpr int max_unsent = 256 << 10;

/// No delays, and a peer that does not acknowledge is noticed even when nothing is read.
void tune(tcp::socket& s, std::chrono::milliseconds stall) {
  std::error_code ec;
  s.set_option(tcp::no_delay(true), ec);
  expect_answers(s.native_handle(), stall);
  ::setsockopt(s.native_handle(), IPPROTO_TCP, TCP_NOTSENT_LOWAT, &max_unsent, sizeof max_unsent);
}

/// Once the reactor has watched for a connect, each time that it waits for input it is told that it can write as well.
/// Not so of the same socket taken in anew.
std::error_code watch_anew(tcp::socket& s) {
  std::error_code ec;
  const auto protocol = s.local_endpoint(ec).protocol();
  if (ec) return ec;
  const auto descriptor = s.release(ec);
  if (ec) return ec;
  s.assign(protocol, descriptor, ec);
  if (ec) ::close(descriptor);
  return ec;
}

const char* counter_of(stream_end::cause why) {
  switch (why) {
    case stream_end::cause::closed:
      return "net.closed";
    case stream_end::cause::reset:
      return "net.reset";
    case stream_end::cause::bad_frame:
      return "net.bad_frame";
    case stream_end::cause::not_trusted:
    case stream_end::cause::unencrypted:
      return "secure.stream_refused";
    case stream_end::cause::overflow:
      return "net.overflow";
    case stream_end::cause::error:
      return "net.error";
  }
  return "net.error";
}

constexpr const char* no_answer = "no answer in time";
constexpr const char* out_of_use = "its key or CA is no longer trusted";

std::shared_ptr<const secure::tls_setup> setup_of(std::shared_ptr<const secure::keyring> keys, secure::certified by) {
  return std::make_shared<const secure::tls_setup>(std::move(keys), secure::tls_setup::purpose::peers, std::move(by));
}
}  // namespace

struct transport::impl : std::enable_shared_from_this<transport::impl> {
  using clock = std::chrono::steady_clock;

  /// A dial in progress: the lookup of the name, a race of the routes, and the handshake. If the handshake fails, the
  /// remaining routes race again.
  struct attempt {
    attempt(asio::io_context& io, std::uint64_t number, address where) : id(number), to(std::move(where)), timer(io) {}
    void cancel() {
      over = true;
      timer.cancel();
      if (race) race->cancel();
      if (stream) stream->abort();
    }
    std::uint64_t id;
    address to;
    asio::steady_timer timer;  ///< It limits the lookup, and then each handshake.
    std::shared_ptr<connection_race> race;
    std::shared_ptr<frame_stream> stream;  ///< while keys are shown
    std::vector<std::string> hosts;
    route taken;                ///< The route of `stream`.
    std::vector<route> others;  ///< The routes to try if the handshake fails.
    bool plainly = false;       ///< The peer at `taken` has not understood the handshake.
    bool has_connected = false;
    bool over = false;
  };
  struct open_stream {
    std::shared_ptr<frame_stream> stream;
    bool silent = false;   ///< accepted, and no frame has come
    bool known = true;     ///< `up` was told; not before it has shown a key, where there are keys
    address from{}, to{};  ///< of an accepted one; of a dialled one
    owner_check owner{};   ///< It decides about an accepted stream that turns out to be unencrypted.
  };

  impl(asio::io_context& io, transport_options o, handlers h)
      : io_(io),
        opt_(std::move(o)),
        on_(std::move(h)),
        acceptor_(io),
        sweep_timer_(io),
        accept_timer_(io),
        resolver_(std::make_shared<resolver>(io, opt_.names)),
        group_(std::make_shared<stream_group>(on_.exception)),
        datagrams_(opt_.keys, opt_.plain_too,
                   {on_.datagram,
                    [this](const std::string& host, std::string what) { note_stranger(host, std::move(what)); }}),
        tls_(opt_.keys ? setup_of(opt_.keys, opt_.certificates) : nullptr) {}

  result<void> bind();
  result<void> listen(const tcp::endpoint&);
  void start();
  void accept();
  void accepted(tcp::socket);
  void dial(std::uint64_t id, const address&);
  /// Runs one step of a dial, and fails the dial if it throws.
  template <class F>
  void contain_dial(std::uint64_t id, F&& f) {
    if (group_->contain(std::forward<F>(f))) return;
    close(id);
    fail_later(id, "an exception");
  }
  void on_resolved(const std::shared_ptr<attempt>&, const resolver::addresses&);
  void start_race(const std::shared_ptr<attempt>&, std::vector<route>);
  void probe_other_sources(const std::vector<route>&);
  void connected(const std::shared_ptr<attempt>&, connection_race::winner);
  void dialled(const std::shared_ptr<attempt>&);
  void handshake_failed(const std::shared_ptr<attempt>&, const stream_end&);
  void try_others(const std::shared_ptr<attempt>&, const std::string& reason);
  void give_up(const std::shared_ptr<attempt>&, const std::string& reason, bool refused);
  void fail_later(std::uint64_t id, const char* reason);
  std::shared_ptr<frame_stream> make_stream(std::uint64_t id, tcp::socket, bool dials, bool encrypted);
  void on_trusted(std::uint64_t id);
  void note_refusal(const std::string& peer, const owner_check&);
  void end_silent(std::uint64_t id);
  void end_oldest_silent();
  void on_frame(std::uint64_t id, bytes);
  void on_end(std::uint64_t id, const stream_end&);
  void remove(std::unordered_map<std::uint64_t, open_stream>::iterator);
  void resolve_seeds();
  void send_datagram(const address&, byte_view);
  void on_datagram(const udp::endpoint& from, byte_view);
  void on_unreachable(const udp::endpoint&);
  void note_stranger(const std::string& host, std::string what);
  void use(std::shared_ptr<const secure::keyring>, secure::certified);
  void close(std::uint64_t id);
  void drain(const std::shared_ptr<frame_stream>&);
  void sweep();
  void stop(bool politely);

  asio::io_context& io_;
  const transport_options opt_;
  const handlers on_;
  tcp::acceptor acceptor_;
  asio::steady_timer sweep_timer_, accept_timer_;
  std::shared_ptr<resolver> resolver_;
  std::shared_ptr<stream_group> group_;
  std::shared_ptr<datagram_port> udp_;
  std::shared_ptr<socket_owners> owners_;  // null if a peer's user does not matter
  sealed_port datagrams_;
  std::shared_ptr<const secure::tls_setup> tls_;  // null without keys
  net::strangers strangers_, refused_frames_;
  address bound_;
  asio::ip::address bound_host_;
  std::unordered_map<std::uint64_t, open_stream> streams_;
  std::unordered_map<std::uint64_t, std::shared_ptr<attempt>> dials_;
  std::deque<std::pair<clock::time_point, std::uint64_t>> silent_;                    // by age
  std::deque<std::pair<clock::time_point, std::shared_ptr<frame_stream>>> draining_;  // by deadline
  route_memory routes_;
  std::map<address, std::shared_ptr<connection_race>> probes_;
  named_destinations named_;
  std::map<address, std::vector<address>> expanded_;  // what seed_resolved last reported
  std::size_t silent_count_ = 0;
  std::uint64_t last_accepted_ = 0;
  counters stats_;
  bool stopped_ = false;
};

// ---- binding ------------------------------------------------------------------------------------------------------

result<void> transport::impl::listen(const tcp::endpoint& at) {
  std::error_code ec;
  acceptor_.close(ec);
  ec = open_socket(acceptor_, at.protocol());
  if (!ec) acceptor_.set_option(tcp::acceptor::reuse_address(true), ec);
  if (!ec && at.address().is_v6()) acceptor_.set_option(asio::ip::v6_only(false), ec);
  if (!ec) acceptor_.bind(at, ec);
  if (!ec) acceptor_.listen(asio::socket_base::max_listen_connections, ec);
  if (!ec) acceptor_.non_blocking(true, ec);
  if (ec) return bind_failed(to_address(at), ec);
  return {};
}

result<void> transport::impl::bind() {
  const auto host = host_to_bind(opt_.bind.host);
  if (!host) return tl::unexpected(host.error());
  bound_host_ = asio::ip::make_address(*host);
  std::weak_ptr<impl> weak = weak_from_this();
  udp_ = std::make_shared<datagram_port>(
      io_, datagram_port::handlers{[weak](const udp::endpoint& from, byte_view data) {
                                     if (const auto self = weak.lock(); self && !self->stopped_)
                                       self->group_->contain([&] { self->on_datagram(from, data); });
                                   },
                                   [weak](const udp::endpoint& to) {
                                     if (const auto self = weak.lock(); self && !self->stopped_)
                                       self->on_unreachable(to);
                                   },
                                   [weak](std::uint32_t count) {
                                     if (const auto self = weak.lock(); self && !self->stopped_)
                                       self->on_.dropped(count);
                                   }});
  if (opt_.own_user_only && (!opt_.keys || (opt_.plain_too && unmapped(bound_host_).is_loopback())))
    owners_ = std::make_shared<socket_owners>();
  const int attempts = opt_.bind.port == 0 ? port_attempts : 1;
  result<void> done;
  for (int i = 0; i < attempts; ++i) {
    if (done = listen({bound_host_, opt_.bind.port}); !done) return done;
    std::error_code ec;
    const auto port = acceptor_.local_endpoint(ec).port();
    bound_ = to_address(bound_host_, port);
    ec = udp_->bind({bound_host_, port});
    if (!ec) {
      datagrams_.attach(udp_, owners_);
      return {};
    }
    done = bind_failed(bound_, ec);
    if (ec != asio::error::address_in_use) return done;
  }
  return done;
}

void transport::impl::start() {
  udp_->start();
  accept();
  sweep();
}

// ---- accepting ----------------------------------------------------------------------------------------------------

void transport::impl::accept() {
  accept_one(acceptor_, [self = shared_from_this()](const std::error_code& ec, tcp::socket s) {
    if (self->stopped_) return;
    if (!ec) {
      // A stream that was registered but not started ends at the silent timeout.
      self->group_->contain([&] { self->accepted(std::move(s)); });
      return self->accept();
    }
    if (ec == asio::error::connection_aborted) return self->accept();
    self->stats_.add("net.accept_failed");
    self->accept_timer_.expires_after(accept_pause);
    self->accept_timer_.async_wait([self](const std::error_code&) {
      if (!self->stopped_) self->accept();
    });
  });
}

void transport::impl::accepted(tcp::socket s) {
  // Who is new may be a member, who waits longest hardly is one.
  if (silent_count_ >= opt_.max_silent) end_oldest_silent();
  if (streams_.size() + dials_.size() >= opt_.max_streams ||
      few_descriptors_left(s.native_handle(), descriptors_kept)) {
    stats_.add("net.too_many");
    return;
  }
  std::error_code ec;
  const auto remote = s.remote_endpoint(ec);
  if (ec) return;  // gone already
  auto owner = owners_ ? owners_->check_connection(s.native_handle(), false) : owner_check();
  if (!tls_ && !owner.is_admitted()) return note_refusal(to_address(remote).host, owner);
  const auto id = ++last_accepted_;
  silent_.emplace_back(clock::now() + opt_.silent_timeout, id);
  const auto stream = make_stream(id, std::move(s), false, tls_ != nullptr);
  streams_[id] = {stream, true, false, to_address(remote), {}, std::move(owner)};
  ++silent_count_;
  if (!tls_) on_trusted(id);
  stream->start();
}

void transport::impl::on_trusted(std::uint64_t id) {
  if (stopped_) return;
  if (const auto d = dials_.find(id); d != dials_.end()) {
    const auto a = d->second;
    if (a->stream->trusted_by(tls_.get())) return dialled(a);
    a->stream->abort();
    return handshake_failed(a, {stream_end::cause::not_trusted, out_of_use});
  }
  const auto it = streams_.find(id);
  if (it == streams_.end()) return;
  if (!it->second.stream->trusted_by(tls_.get())) return close(id);
  if (!it->second.stream->encrypted() && !it->second.owner.is_admitted()) {
    note_refusal(it->second.from.host, it->second.owner);
    it->second.stream->abort();
    return remove(it);
  }
  it->second.known = true;
  on_.up(id, {.dialled = false,
              .remote = it->second.from,
              .encrypted = it->second.stream->encrypted(),
              .names = it->second.stream->names(),
              .channel = it->second.stream->channel()});
}

void transport::impl::note_refusal(const std::string& peer, const owner_check& owner) {
  if (!owner.is_refused()) return;
  stats_.add("secure.stream_refused");
  note_stranger(peer, "is refused: " + owner.text());
}

std::shared_ptr<frame_stream> transport::impl::make_stream(std::uint64_t id, tcp::socket s, bool dials,
                                                           bool encrypted) {
  tune(s, opt_.stall_timeout);
  std::weak_ptr<impl> weak = weak_from_this();
  using role = secure::tls_end::role;
  return std::make_shared<frame_stream>(frame_stream::socket(std::move(s)), group_,
                                        frame_stream::options{.max_queued = opt_.max_queued,
                                                              .kinds = {wire::frame_kind::peer},
                                                              .tls = encrypted ? tls_ : nullptr,
                                                              .role = dials ? role::dials : role::accepts,
                                                              .plain_too = opt_.plain_too},
                                        frame_stream::handlers{[weak, id](wire::frame_kind, bytes body) {
                                                                 if (const auto self = weak.lock())
                                                                   self->on_frame(id, std::move(body));
                                                               },
                                                               [weak, id](const stream_end& end) {
                                                                 if (const auto self = weak.lock())
                                                                   self->on_end(id, end);
                                                               },
                                                               [weak, id] {
                                                                 if (const auto self = weak.lock())
                                                                   self->on_trusted(id);
                                                               }});
}

void transport::impl::on_frame(std::uint64_t id, bytes body) {
  const auto it = streams_.find(id);
  if (stopped_ || it == streams_.end()) return;
  if (std::exchange(it->second.silent, false)) --silent_count_;
  on_.frame(id, std::move(body));
}

void transport::impl::on_end(std::uint64_t id, const stream_end& end) {
  if (stopped_) return;
  if (const auto d = dials_.find(id); d != dials_.end()) return handshake_failed(std::shared_ptr(d->second), end);
  const auto it = streams_.find(id);
  if (it == streams_.end()) return;
  stats_.add(counter_of(end.why));
  const auto [stream, silent, known, from, to, owner] = it->second;
  remove(it);
  const bool stranger = end.why == stream_end::cause::not_trusted || end.why == stream_end::cause::unencrypted;
  if (stranger)
    note_stranger(from ? from.host : to.str(), (from ? "is refused: " : "failed the handshake: ") + end.reason);
  // A connection that has never sent a frame may be that of a port scanner.
  if (end.why == stream_end::cause::bad_frame && !silent && on_.frame_refused) {
    const auto host = from ? from.host : to.str();
    if (refused_frames_.add(host, end.reason, clock::now()))
      on_.frame_refused("a frame from " + host + " was refused, and its connection closed: " + end.reason);
  }
  if (known) on_.down(id, end.why == stream_end::cause::reset, end.reason);
}

void transport::impl::remove(std::unordered_map<std::uint64_t, open_stream>::iterator it) {
  if (it->second.silent) --silent_count_;
  streams_.erase(it);
}

// ---- dialling -----------------------------------------------------------------------------------------------------

void transport::impl::fail_later(std::uint64_t id, const char* reason) {
  asio::post(io_, [self = shared_from_this(), id, reason] {
    if (!self->stopped_) self->on_.down(id, false, reason);
  });
}

void transport::impl::dial(std::uint64_t id, const address& to) {
  if (stopped_) return;
  if (streams_.size() + dials_.size() >= opt_.max_streams) {
    stats_.add("net.too_many");
    return fail_later(id, "too many streams");
  }
  auto a = std::make_shared<attempt>(io_, id, to);
  dials_[id] = a;
  a->timer.expires_after(opt_.dial_timeout);
  a->timer.async_wait([self = shared_from_this(), a](const std::error_code& ec) {
    if (!ec && !a->over && !a->race) self->give_up(a, no_answer, false);
  });
  // Posted, so that no handler is called from in here, whatever the resolver and the socket know at once.
  asio::post(io_, [self = shared_from_this(), a] {
    if (a->over || self->stopped_) return;
    const auto connect = [self, a](const resolver::addresses& found) {
      if (a->over || self->stopped_) return;
      self->contain_dial(a->id, [&] { self->on_resolved(a, found); });
    };
    // A known address is refreshed in the background, so that a slow name server does not look like a broken link.
    const auto known = self->resolver_->known(a->to.host);
    known.empty() ? self->resolver_->resolve(a->to.host, connect) : connect(known);
  });
}

void transport::impl::on_resolved(const std::shared_ptr<attempt>& a, const resolver::addresses& found) {
  a->hosts = texts_of(found);
  auto routes = routes_.prefer_proven(routes_to(a->hosts, a->to.port, bound_host_.to_string()));
  if (routes.empty()) return give_up(a, found.empty() ? "the name does not resolve" : other_family, false);
  start_race(a, std::move(routes));
}

void transport::impl::start_race(const std::shared_ptr<attempt>& a, std::vector<route> routes) {
  // A race calls its handlers only while its dial is in dials_, because whatever ends a dial cancels the race.
  const auto id = a->id;
  const auto won = [this, id](connection_race::winner w) { connected(std::shared_ptr(dials_.at(id)), std::move(w)); };
  const auto lost = [this, id, routes](std::error_code error, bool refused) {
    const auto failed = dials_.at(id);
    if (error == asio::error::connection_refused) probe_other_sources(routes);
    give_up(failed, error == asio::error::timed_out ? no_answer : error.message(), refused && !failed->has_connected);
  };
  const auto run = [this, id](const std::function<void()>& step) { shared_from_this()->contain_dial(id, step); };
  a->race = std::make_shared<connection_race>(io_, std::move(routes), opt_.dial_timeout,
                                              connection_race::handlers{won, lost, run});
  a->race->start();
}

// A refusal on a proven route ends a dial at once, but a new firewall rule may have caused it. If the other route
// connects, the next dial takes that one.
void transport::impl::probe_other_sources(const std::vector<route>& routes) {
  for (std::size_t i = 1; i < routes.size(); ++i) {
    const auto& to = routes[i].to;
    if (!routes[i - 1].is_proven || routes[i - 1].to != to || probes_.contains(to)) continue;
    const auto won = [this](const connection_race::winner& w) {
      probes_.erase(w.taken.to);
      routes_.remember(w.taken);
    };
    const auto lost = [this, to](std::error_code, bool) { probes_.erase(to); };
    const auto run = [this](const std::function<void()>& step) { group_->contain(step); };
    const auto race = probes_[to] = std::make_shared<connection_race>(io_, std::vector{routes[i]}, opt_.dial_timeout,
                                                                      connection_race::handlers{won, lost, run});
    race->start();
  }
}

void transport::impl::connected(const std::shared_ptr<attempt>& a, connection_race::winner w) {
  a->plainly = a->plainly && w.taken.to == a->taken.to;
  a->has_connected = true;
  a->taken = std::move(w.taken);
  a->others = std::move(w.others);
  if (const auto ec = watch_anew(w.socket)) return try_others(a, ec.message());
  const bool encrypted = tls_ && !a->plainly;
  const auto owner = owners_ && !encrypted ? owners_->check_connection(w.socket.native_handle(), true) : owner_check();
  if (!owner.is_admitted()) {
    note_refusal(a->to.str(), owner);
    std::erase_if(a->others, [&](const route& r) { return r.to == a->taken.to; });
    return try_others(a, owner.is_refused() ? owner.text() : "closed by the other side");
  }
  a->stream = make_stream(a->id, std::move(w.socket), true, encrypted);
  if (encrypted) {
    a->timer.expires_at(w.deadline);
    a->timer.async_wait([self = shared_from_this(), a, stream = a->stream](const std::error_code& ec) {
      if (ec || a->over || a->stream != stream) return;
      stream->abort();
      a->stream.reset();
      self->contain_dial(a->id, [&] { self->try_others(a, no_answer); });
    });
  } else {
    dialled(a);
  }
  a->stream->start();
}

void transport::impl::dialled(const std::shared_ptr<attempt>& a) {
  routes_.remember(a->taken);
  streams_[a->id] = {.stream = a->stream, .to = a->to};  // If this throws, the dial is still open and can fail.
  a->over = true;
  a->timer.cancel();
  dials_.erase(a->id);
  on_.up(a->id, {.dialled = true,
                 .remote = a->to,
                 .encrypted = a->stream->encrypted(),
                 .names = a->stream->names(),
                 .channel = a->stream->channel(),
                 .ambiguous = ambiguous_addresses(a->to.host, a->hosts, bound_.host)});
}

/// Who ends a handshake without a word may know of no encryption, or has just died.
void transport::impl::handshake_failed(const std::shared_ptr<attempt>& a, const stream_end& end) {
  a->stream.reset();
  if (end.why != stream_end::cause::not_trusted && opt_.plain_too) {
    a->plainly = true;
    a->others.insert(a->others.begin(), a->taken);
  } else if (end.why == stream_end::cause::not_trusted || end.why == stream_end::cause::unencrypted) {
    stats_.add(counter_of(end.why));
    note_stranger(a->to.str(), "failed the handshake: " + end.reason);
    // The same peer would refuse a connection from another source too, and report a second stranger.
    std::erase_if(a->others, [&](const route& r) { return r.to == a->taken.to; });
  }
  contain_dial(a->id, [&] { try_others(a, end.reason); });
}

void transport::impl::try_others(const std::shared_ptr<attempt>& a, const std::string& reason) {
  if (a->others.empty()) return give_up(a, reason, false);
  start_race(a, std::exchange(a->others, {}));
}

void transport::impl::give_up(const std::shared_ptr<attempt>& a, const std::string& reason, bool refused) {
  a->cancel();
  dials_.erase(a->id);
  stats_.add(refused ? "net.dial_refused" : "net.dial_failed");
  on_.down(a->id, refused, reason);
}

void transport::impl::resolve_seeds() {
  for (const auto& seed : opt_.seeds) {
    if (numeric(seed.host)) continue;
    resolver_->resolve(seed.host, [self = shared_from_this(), seed](const resolver::addresses& found) {
      if (found.empty() || self->stopped_) return;
      const auto several = expand_seed(seed, texts_of(found), self->bound_.host);
      const auto [it, first] = self->expanded_.try_emplace(seed, several);
      if (first || std::exchange(it->second, several) != several) self->on_.seed_resolved(seed, several);
    });
  }
}

// ---- datagrams ----------------------------------------------------------------------------------------------------

void transport::impl::send_datagram(const address& to, byte_view data) {
  if (stopped_) return;
  const auto plain = numeric(to.host);
  const auto found = plain ? resolver::addresses{*plain} : resolver_->known(to.host);
  std::vector<udp::endpoint> all;
  for (const auto& host : found)
    if (const auto usable = usable_from(bound_host_, host)) all.emplace_back(*usable, to.port);
  if (all.empty()) return stats_.add(found.empty() ? "net.unresolved" : "net.other_family");
  if (!plain) all = named_.choose(to, std::move(all), clock::now());
  for (const auto& e : all) datagrams_.send(e, data);
}

void transport::impl::on_datagram(const udp::endpoint& from, byte_view data) {
  named_.on_datagram(from);
  datagrams_.came(from, data);
}

void transport::impl::note_stranger(const std::string& host, std::string what) {
  if (strangers_.add(host, what, clock::now()) && on_.stranger) on_.stranger(host + " " + what);
}

void transport::impl::use(std::shared_ptr<const secure::keyring> keys, secure::certified by) {
  if (!tls_) return;
  datagrams_.use(keys);
  tls_ = setup_of(std::move(keys), std::move(by));
  std::vector<std::uint64_t> over;
  for (const auto& [id, s] : streams_)
    if (!s.stream->trusted_by(tls_.get())) over.push_back(id);
  for (const auto id : over) {
    const bool known = streams_.at(id).known;
    close(id);
    if (known) fail_later(id, out_of_use);
  }
}

void transport::impl::on_unreachable(const udp::endpoint& to) {
  if (const auto destination = named_.on_refused(to)) on_.unreachable(*destination);
}

// ---- the end ------------------------------------------------------------------------------------------------------

void transport::impl::drain(const std::shared_ptr<frame_stream>& s) {
  s->close();
  if (s->ended()) return;
  if (draining_.size() >= max_draining) {
    draining_.front().second->abort();
    draining_.pop_front();
  }
  draining_.emplace_back(clock::now() + drain_timeout, s);
}

void transport::impl::close(std::uint64_t id) {
  if (const auto d = dials_.find(id); d != dials_.end()) {
    d->second->cancel();
    dials_.erase(d);
    return;
  }
  const auto it = streams_.find(id);
  if (it == streams_.end()) return;
  const auto s = it->second.stream;
  remove(it);
  drain(s);
}

void transport::impl::end_silent(std::uint64_t id) {
  const auto it = streams_.find(id);
  if (it == streams_.end() || !it->second.silent) return;
  it->second.stream->abort();
  stats_.add("net.silent");
  const bool known = it->second.known;
  remove(it);
  if (known) on_.down(id, false, "the peer sent no data in time");
}

void transport::impl::end_oldest_silent() {
  for (const auto before = silent_count_; !silent_.empty() && silent_count_ == before; silent_.pop_front())
    end_silent(silent_.front().second);
}

void transport::impl::sweep() {
  const auto now = clock::now();
  for (; !silent_.empty() && silent_.front().first <= now; silent_.pop_front()) {
    end_silent(silent_.front().second);
    if (stopped_) return;
  }
  for (; !draining_.empty() && draining_.front().first <= now; draining_.pop_front()) draining_.front().second->abort();
  resolve_seeds();
  sweep_timer_.expires_after(std::min<clock::duration>(sweep_period, opt_.silent_timeout));
  sweep_timer_.async_wait([self = shared_from_this()](const std::error_code& ec) {
    if (!ec && !self->stopped_) self->sweep();
  });
}

void transport::impl::stop(bool politely) {
  if (stopped_) return;
  stopped_ = true;
  std::error_code ec;
  acceptor_.close(ec);
  if (udp_) udp_->close();
  resolver_->stop();
  sweep_timer_.cancel();
  accept_timer_.cancel();
  for (auto& [id, a] : dials_) a->cancel();
  dials_.clear();
  for (auto& [to, race] : probes_) race->cancel();
  probes_.clear();
  for (auto& [id, s] : streams_) {
    if (politely) {
      s.stream->close();
    } else {
      s.stream->abort();
    }
  }
  if (!politely)
    for (auto& [deadline, s] : draining_) s->abort();
  streams_.clear();
  draining_.clear();
}

// ---- transport ----------------------------------------------------------------------------------------------------

result<std::unique_ptr<transport>> transport::open(asio::io_context& io, const transport_options& o, handlers h) {
  auto i = std::make_shared<impl>(io, o, std::move(h));
  if (auto done = i->bind(); !done) return tl::unexpected(done.error());
  return std::unique_ptr<transport>(new transport(std::move(i)));
}

transport::transport(std::shared_ptr<impl> i) : impl_(std::move(i)) {}
transport::~transport() {
  impl_->stop(false);
  flush();
}
void transport::start() { impl_->start(); }
address transport::bound() const { return impl_->bound_; }
void transport::send_datagram(const address& to, byte_view data) { impl_->send_datagram(to, data); }
void transport::dial(std::uint64_t id, const address& to) {
  impl_->contain_dial(id, [&] { impl_->dial(id, to); });
}
void transport::send(std::uint64_t id, bytes frame, bool bulk) {
  const auto it = impl_->streams_.find(id);
  if (it == impl_->streams_.end()) return impl_->stats_.add("net.no_stream");
  if (!it->second.stream->send(std::move(frame), bulk)) impl_->stats_.add("net.bulk_dropped");
}
void transport::close(std::uint64_t id) { impl_->close(id); }
void transport::use(std::shared_ptr<const secure::keyring> keys, secure::certified by) {
  impl_->use(std::move(keys), std::move(by));
}
std::vector<std::string> transport::strangers() const { return impl_->strangers_.lately(impl::clock::now()); }
void transport::flush() { impl_->group_->flush(); }
void transport::stop(bool politely) { impl_->stop(politely); }
std::size_t transport::streams() const { return impl_->streams_.size(); }
counters transport::stats() const {
  counters r = impl_->stats_;
  for (const auto& all : {impl_->udp_->stats(), impl_->datagrams_.stats()})
    for (const auto& [name, n] : all.all()) r.add(name.data(), n);
  return r;
}

}  // namespace coterie::net
