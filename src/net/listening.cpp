#include "net/listening.hpp"

#include <fmt/format.h>
#include <algorithm>

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/ip/v6_only.hpp>

#include "net/endpoint.hpp"
#include "net/host_names.hpp"
#include "net/sockets.hpp"

namespace coterie::net {

using asio::ip::tcp;

namespace {
constexpr std::chrono::seconds client_stall{10};
}

result<void> bind_failed(const address& at, const std::error_code& ec) {
  if (ec == asio::error::address_in_use)
    return fail(errc::exists,
                fmt::format("{} is in use by another process: stop it or bind to another port", at.str()));
  if (ec == std::errc::address_not_available)
    return fail(errc::bad_argument,
                fmt::format("{} is not an address of this machine: bind to one of its own addresses", at.host));
  if (ec == asio::error::access_denied)
    return fail(errc::bad_argument,
                fmt::format("this user is not permitted to listen on {}: choose a port from 1024 up", at.str()));
  return fail(errc::bad_argument, fmt::format("cannot bind to {} ({}): check the address", at.str(), ec.message()));
}

void expect_answers(int fd, std::chrono::milliseconds stall) {
  const auto set = [fd](int level, int name, int value) { ::setsockopt(fd, level, name, &value, sizeof value); };
  set(IPPROTO_TCP, TCP_USER_TIMEOUT, static_cast<int>(stall.count()));
  set(SOL_SOCKET, SO_KEEPALIVE, 1);
  set(IPPROTO_TCP, TCP_KEEPIDLE, std::max(1, static_cast<int>(stall.count() / 1'000)));
  set(IPPROTO_TCP, TCP_KEEPINTVL, 1);
  set(IPPROTO_TCP, TCP_KEEPCNT, 3);
}

void tolerate_full_window(int fd) {
  // Window probes back off to two minutes, unless TCP_RTO_MAX_MS (Linux 6.15) caps their interval.
  constexpr int rto_max_option = 44, rto_max_ms = 5'000, no_timeout = 0;
  ::setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &no_timeout, sizeof no_timeout);
  ::setsockopt(fd, IPPROTO_TCP, rto_max_option, &rto_max_ms, sizeof rto_max_ms);
}

delivery delivery_of(int fd) {
  int queued = 0;
  tcp_info info{};
  socklen_t size = sizeof info;
  if (::ioctl(fd, TIOCOUTQ, &queued) != 0 || queued == 0 || ::getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0)
    return delivery::complete;
  // Both times are ages in milliseconds. A single unanswered probe may just have been lost.
  const bool awaits_ack = info.tcpi_unacked > 0 && info.tcpi_last_data_sent < info.tcpi_last_ack_recv;
  const bool is_silent = info.tcpi_last_ack_recv >= 1'000;
  return is_silent && (awaits_ack || info.tcpi_probes > 1) ? delivery::unanswered : delivery::responsive;
}

result<listening> listen_at(const address& where) {
  const auto host = host_to_bind(where.host);
  if (!host) return tl::unexpected(host.error());
  asio::io_context io;
  tcp::acceptor a(io);
  const tcp::endpoint at(asio::ip::make_address(*host), where.port);
  std::error_code ec = open_socket(a, at.protocol());
  if (!ec) a.set_option(tcp::acceptor::reuse_address(true), ec);
  if (!ec) a.set_option(tcp::no_delay(true), ec);
  if (!ec && at.address().is_v6()) a.set_option(asio::ip::v6_only(false), ec);
  if (!ec) a.bind(at, ec);
  if (!ec) expect_answers(a.native_handle(), client_stall);
  if (!ec) a.listen(asio::socket_base::max_listen_connections, ec);
  if (!ec) a.non_blocking(true, ec);
  if (ec) return tl::unexpected(bind_failed(where, ec).error());
  const auto bound = to_address(a.local_endpoint(ec));
  return listening{a.release(ec), bound};
}

}  // namespace coterie::net
