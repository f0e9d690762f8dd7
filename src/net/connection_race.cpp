#include "net/connection_race.hpp"

#include <algorithm>
#include <utility>

#include <netinet/in.h>
#include <sys/socket.h>

#include "net/sockets.hpp"

namespace coterie::net {

using asio::ip::tcp;

namespace {
constexpr auto attempt_delay = std::chrono::milliseconds(250);
// A short timeout shortens the delay, so that this many attempts start within it.
constexpr int attempts_per_timeout = 8;

std::error_code bind_source(tcp::socket& s, const std::string& from) {
  // Otherwise, bind() would reserve a port for all destinations, and could run out of ports where connect() does not.
  const int on = 1;
  ::setsockopt(s.native_handle(), IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, &on, sizeof on);
  std::error_code ec;
  s.bind({asio::ip::make_address(from), 0}, ec);
  return ec;
}

tcp::endpoint destination_of(const route& r) { return {asio::ip::make_address(r.to.host), r.to.port}; }
}  // namespace

connection_race::connection_race(asio::io_context& io, std::vector<route> routes, clock::duration timeout, handlers h)
    : timeout_(timeout), on_(std::move(h)), stagger_(io) {
  attempts_.reserve(routes.size());
  for (auto& r : routes) attempts_.push_back({std::move(r), tcp::socket(io), asio::steady_timer(io)});
}

/// Returns a completion handler that calls `step` unless the operation or the race was cancelled.
template <class Step>
auto connection_race::resume(Step step) {
  return [self = shared_from_this(), step](const std::error_code& ec) {
    if (!self->is_over_ && ec != asio::error::operation_aborted) self->on_.run([&] { step(ec); });
  };
}

void connection_race::start_next() {
  const bool is_waiting = std::ranges::any_of(attempts_, [](const attempt& a) { return a.socket.is_open(); });
  for (; next_ < attempts_.size(); ++next_) {
    auto& a = attempts_[next_];
    if (a.error) continue;
    auto ec = open_socket(a.socket, destination_of(a.by).protocol());
    // While descriptors are scarce, the attempts run one after the other.
    if (is_waiting && (ec ? ec == std::errc::too_many_files_open
                          : few_descriptors_left(a.socket.native_handle(), descriptors_kept))) {
      a.socket.close(ec);
      return;
    }
    if (!ec && !a.by.from.empty()) ec = bind_source(a.socket, a.by.from);
    if (!ec) return connect(attempts_[next_++]);
    fail(a, ec);
  }
  if (!is_waiting) lose();
}

void connection_race::connect(attempt& a) {
  a.socket.async_connect(destination_of(a.by), resume([this, &a](std::error_code ec) { on_connect(a, ec); }));
  a.timer.expires_after(timeout_);
  a.timer.async_wait(resume([this, &a](std::error_code) { on_connect(a, asio::error::timed_out); }));
  if (next_ == attempts_.size()) return;
  stagger_.expires_after(std::min<clock::duration>(attempt_delay, timeout_ / attempts_per_timeout));
  stagger_.async_wait(resume([this](std::error_code) { start_next(); }));
}

void connection_race::on_connect(attempt& a, std::error_code ec) {
  if (a.error) return;
  std::error_code ignored;
  // On loopback, a connection to a free port can reach itself (a simultaneous open).
  const bool is_itself = !ec && a.socket.local_endpoint(ignored) == a.socket.remote_endpoint(ignored);
  if (is_itself || ec == asio::error::connection_reset) ec = asio::error::connection_refused;
  if (ec) {
    fail(a, ec);
    // A firewall can refuse one source, but a refusal on the route that worked before means that the process is gone.
    if (ec == asio::error::connection_refused && a.by.is_proven)
      for (auto& other : attempts_)
        if (other.by.to == a.by.to) fail(other, ec);
    return start_next();
  }
  winner w{std::move(a.socket), a.by, a.timer.expiry(), {}};
  for (const auto& other : attempts_)
    if (&other != &a && !other.error) w.others.push_back(other.by);
  cancel();
  on_.won(std::move(w));
}

void connection_race::fail(attempt& a, std::error_code ec) {
  a.error = ec;
  if (error_ != asio::error::connection_refused) error_ = ec;
  a.socket.close(ec);
  a.timer.cancel();
}

void connection_race::lose() {
  const auto is_refused = [&](const attempt& a) {
    return a.error != asio::error::timed_out && std::ranges::any_of(attempts_, [&](const attempt& other) {
             return other.by.to == a.by.to && other.error == asio::error::connection_refused;
           });
  };
  cancel();
  on_.lost(error_, !attempts_.empty() && std::ranges::all_of(attempts_, is_refused));
}

void connection_race::cancel() {
  is_over_ = true;
  stagger_.cancel();
  std::error_code ignored;
  for (auto& a : attempts_) {
    a.socket.close(ignored);
    a.timer.cancel();
  }
}

}  // namespace coterie::net
