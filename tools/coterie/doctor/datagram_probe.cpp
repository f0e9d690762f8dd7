#include "doctor/datagram_probe.hpp"

#include <algorithm>
#include <cerrno>
#include <set>
#include <span>
#include <tuple>

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>

#include "connection/tcp.hpp"
#include "net/endpoint.hpp"
#include "secure/datagram_guard.hpp"
#include "wire/codec.hpp"

namespace coterie::command {

namespace {

constexpr int ping_attempts = 5;
constexpr int max_series = 3;
constexpr ms ping_interval = datagram_probe_time / (max_series * ping_attempts);
constexpr std::size_t udp_header = 8, tcp_header = 20;
constexpr std::size_t largest_ping = 8'952;  // fits into a jumbo frame, and into a node's receive buffer

/// Returns a ping of nearly `size` bytes, or the smallest one. Its padding claims to be gossip that the receiver itself
/// has published, which a node ignores.
bytes ping_of_size(const datagram_target& to, std::size_t size) {
  swim::datagram d;
  d.of = {to.hello.cluster, to.hello.cluster_known, to.hello.digest};
  secure::fill_random(std::as_writable_bytes(std::span(&d.from, 1)));
  d.body = swim::ping{1, to.hello.id};
  d.user.emplace_back().origin = to.hello.id;
  const auto least = wire::encode(d).size() + (to.keys ? secure::datagram_guard::overhead : 0);
  if (size > least) d.user.back().value = shared_bytes(bytes((size - least) / 8 * 8));
  const auto plain = wire::encode(d);
  if (!to.keys) return plain;
  // A node that has the key answers an unknown sender's first datagram with its salt, which is answer enough.
  return copy(secure::datagram_guard(to.keys, false, &secure::fill_random).seal({}, plain).front());
}

/// Returns true if no attempt is answered. Each series has its own socket, so a late answer cannot count for the next.
bool vanishes(const address& to, const std::string& bound, const bytes& ping) {
  const auto host = net::numeric(to.host);
  if (!host) return false;
  const asio::ip::udp::endpoint where(*host, to.port);
  const owned_socket s(::socket(where.protocol().family(), SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (s.fd < 0) return false;
  // If this machine lacks the address, which the check of the port reports, the socket stays unbound.
  if (const auto source = net::numeric(net::source_for(to.host, bound))) {
    const asio::ip::udp::endpoint from(*source, 0);
    std::ignore = ::bind(s.fd, from.data(), static_cast<socklen_t>(from.size()));
  }
  const int never_fragment = IP_PMTUDISC_DO;
  const bool v6 = host->is_v6();
  ::setsockopt(s.fd, v6 ? IPPROTO_IPV6 : IPPROTO_IP, v6 ? IPV6_MTU_DISCOVER : IP_MTU_DISCOVER, &never_fragment,
               sizeof never_fragment);
  for (int i = 0; i < ping_attempts; ++i) {
    // If the kernel has learned of a smaller path MTU, so does TCP, and there is no black hole.
    if (::sendto(s.fd, ping.data(), ping.size(), 0, where.data(), static_cast<socklen_t>(where.size())) < 0 &&
        errno == EMSGSIZE)
      return false;
    if (wait_for(s.fd, POLLIN, in(ping_interval))) return false;
  }
  return true;
}

}  // namespace

datagram_report probe_datagrams(const datagram_target& to) {
  const auto small_vanishes = [&](const address& at) { return vanishes(at, to.bound, ping_of_size(to, 0)); };
  if (small_vanishes(to.where)) {
    std::set<address> others;
    for (const auto& r : to.routes)
      if (r.to != to.where && others.size() + 1 < max_series) others.insert(r.to);
    return {.blocked = std::ranges::all_of(others, small_vanishes)};
  }
  // The segment size reflects both ends' MTUs and any clamping on the way, so packets of that size have to arrive.
  int segment = 0;
  socklen_t size = sizeof segment;
  if (::getsockopt(to.connection, IPPROTO_TCP, TCP_MAXSEG, &segment, &size) != 0 || segment <= 0) return {};
  const auto large =
      ping_of_size(to, std::min(static_cast<std::size_t>(segment) + tcp_header - udp_header, largest_ping));
  if (!vanishes(to.where, to.bound, large) || small_vanishes(to.where)) return {};
  return {.lost_packet_bytes = large.size() + udp_header + (to.where.host.find(':') != std::string::npos ? 40 : 20)};
}

}  // namespace coterie::command
