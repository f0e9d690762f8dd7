#include "net/socket_owners.hpp"

#include <cerrno>
#include <cstring>
#include <fstream>
#include <limits>
#include <system_error>

#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <fmt/format.h>

#include "net/endpoint.hpp"
#include "net/sockets.hpp"

namespace coterie::net {

namespace {
constexpr std::size_t max_own_ports = 4'096;
constexpr std::uint32_t loopback_interface = 1;  // It has this index in every network namespace.

/// Returns the id that the kernel reports for all users that this user namespace does not map, if there are any.
std::optional<uid_t> find_unmapped_user() {
  std::ifstream ranges("/proc/self/uid_map");
  std::uint64_t mapped = 0;
  for (std::uint64_t inside = 0, outside = 0, count = 0; ranges >> inside >> outside >> count;) mapped += count;
  if (mapped == std::numeric_limits<uid_t>::max()) return std::nullopt;
  uid_t overflow = 0;
  return std::ifstream("/proc/sys/kernel/overflowuid") >> overflow ? overflow : 65'534;
}

/// `get` is getsockname or getpeername.
template <class Get>
std::optional<asio::ip::udp::endpoint> socket_name(int fd, Get get) {
  asio::ip::udp::endpoint name;
  auto size = static_cast<socklen_t>(name.capacity());
  return get(fd, name.data(), &size) == 0 ? std::optional(name) : std::nullopt;
}

void copy_host(const asio::ip::address& host, void* to) {
  if (host.is_v4())
    std::memcpy(to, host.to_v4().to_bytes().data(), sizeof(in_addr));
  else
    std::memcpy(to, host.to_v6().to_bytes().data(), sizeof(in6_addr));
}

std::string lookup_failure(int error) {
  return fmt::format("the kernel's socket diagnostics (sock_diag) are not available ({})",
                     std::generic_category().message(error));
}

owner_check refuse_peer(std::string_view fact) {
  return {owner_check::result::refused, fmt::format("{}, and a node admits only its own user without a key", fact),
          "nodes of different users, or behind tunnels, must all set --key or --insecure"};
}

owner_check refuse_unknown_user(std::string_view problem) {
  return {owner_check::result::refused, fmt::format("its user cannot be checked, because {}", problem),
          "set --key or --insecure on all nodes"};
}
}  // namespace

socket_owners::socket_owners() : first_user_(::geteuid()), unmapped_user_(find_unmapped_user()) {
  netlink_ = ::socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_SOCK_DIAG);
  int error = netlink_ < 0 ? errno : 0;
  if (error == 0) mark(netlink_);
  for (const int protocol : {IPPROTO_TCP, IPPROTO_UDP})
    if (error == 0) error = test_lookup(protocol);
  if (error != 0)
    problem_ = lookup_failure(error);
  else if (first_user_ == unmapped_user_)
    problem_ = fmt::format("this user namespace shows other users with the node's own uid {}", first_user_);
}

socket_owners::~socket_owners() {
  if (netlink_ >= 0) ::close(netlink_);
}

/// A kernel without the module for a protocol responds as if the socket did not exist, so this asks for one that does.
int socket_owners::test_lookup(int protocol) {
  const int fd = ::socket(AF_INET, (protocol == IPPROTO_TCP ? SOCK_STREAM : SOCK_DGRAM) | SOCK_CLOEXEC, 0);
  if (fd < 0) return 0;
  const endpoint any(asio::ip::address_v4::loopback(), 0);
  const bool is_open = ::bind(fd, any.data(), static_cast<socklen_t>(any.size())) == 0 &&
                       (protocol != IPPROTO_TCP || ::listen(fd, 0) == 0);
  const int error = is_open ? look_up(protocol, socket_name(fd, ::getsockname).value_or(any), any).error : 0;
  ::close(fd);
  return error;
}

/// Returns the socket that would receive a packet for `at` from `from`. That can be a listener, or have a wildcard
/// address. A lookup for IPv4 also finds the IPv6 sockets that accept IPv4.
socket_owners::socket_info socket_owners::look_up(int protocol, const endpoint& at, const endpoint& from) {
  // The kernel swaps the two ends for UDP.
  const auto& source = protocol == IPPROTO_TCP ? at : from;
  const auto& destination = protocol == IPPROTO_TCP ? from : at;
  const auto source_host = unmapped(source.address()), destination_host = unmapped(destination.address());
  if (source_host.is_v4() != destination_host.is_v4()) return {.error = ENOENT};

  struct {
    nlmsghdr header;
    inet_diag_req_v2 body;
  } request{};
  request.header = {sizeof request, SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST, ++sequence_, 0};
  request.body.sdiag_family = source_host.is_v4() ? AF_INET : AF_INET6;
  request.body.sdiag_protocol = static_cast<std::uint8_t>(protocol);
  auto& id = request.body.id;
  id.idiag_sport = htons(source.port());
  id.idiag_dport = htons(destination.port());
  copy_host(source_host, id.idiag_src);
  copy_host(destination_host, id.idiag_dst);
  id.idiag_if = loopback_interface;
  id.idiag_cookie[0] = id.idiag_cookie[1] = INET_DIAG_NOCOOKIE;
  if (::send(netlink_, &request, sizeof request, 0) < 0) return {.error = errno};

  // The kernel has responded when send() returns. The attributes that follow the message are discarded.
  struct {
    nlmsghdr header;
    union {
      nlmsgerr failure;
      inet_diag_msg found;
    };
  } response{};
  do {
    if (::recv(netlink_, &response, sizeof response, 0) < 0) return {.error = errno};
  } while (response.header.nlmsg_seq != sequence_);
  if (response.header.nlmsg_type == SOCK_DIAG_BY_FAMILY)
    return {0, response.found.idiag_state, response.found.idiag_uid, response.found.idiag_inode != 0};
  const bool is_error = response.header.nlmsg_type == NLMSG_ERROR && response.failure.error < 0;
  return {.error = is_error ? -response.failure.error : EPROTO};
}

owner_check socket_owners::check_user(uid_t user) const {
  if (user != unmapped_user_ && (user == first_user_ || user == ::geteuid())) return {};
  return refuse_peer(fmt::format("it belongs to uid {}", user));
}

owner_check socket_owners::check_connection(int fd, bool dialled) {
  if (!problem_.empty()) return refuse_unknown_user(problem_);
  const auto own = socket_name(fd, ::getsockname), peer = socket_name(fd, ::getpeername);
  if (!own || !peer) return {owner_check::result::closed};
  // A connection that has not been accepted belongs to its listener's owner. It ends with that listener, so if the
  // second lookup finds it waiting, the first has seen the right listener.
  const auto listener = dialled ? look_up(IPPROTO_TCP, *peer, {own->address(), 0}) : socket_info{.error = ENOENT};
  const auto other_end = look_up(IPPROTO_TCP, *peer, *own);
  // After a reset, the addresses may already be those of another connection.
  if (!socket_name(fd, ::getpeername)) return {owner_check::result::closed};
  if (other_end.error != 0 && other_end.error != ENOENT) return refuse_unknown_user(lookup_failure(other_end.error));

  const bool is_listener = other_end.state == TCP_LISTEN;
  if (other_end.error == ENOENT || (is_listener && !unmapped(peer->address()).is_loopback()))
    return refuse_peer("its socket is not on this machine");
  if (other_end.is_held && !is_listener) return check_user(other_end.user);
  if (!listener.is_held) return {owner_check::result::closed};
  // Another user's node may have closed the connection already, because it refuses this one.
  const auto check = check_user(listener.user);
  const bool is_waiting = other_end.state == TCP_ESTABLISHED || other_end.state == TCP_SYN_RECV;
  return is_waiting || check.is_refused() ? check : owner_check{owner_check::result::closed};
}

owner_check socket_owners::check_port(const endpoint& own, const endpoint& peer, clock::time_point now) {
  if (!problem_.empty()) return refuse_unknown_user(problem_);
  const auto port = look_up(IPPROTO_UDP, peer, own);
  if (port.error != 0 && port.error != ENOENT) return refuse_unknown_user(lookup_failure(port.error));
  const auto known = own_ports_.find(peer);
  if (!port.is_held) {
    if (known == own_ports_.end()) return {owner_check::result::closed};
    known->second = known->second.value_or(now);
    return {now < *known->second + closed_port_grace ? owner_check::result::admitted : owner_check::result::closed};
  }
  auto check = check_user(port.user);
  if (known == own_ports_.end() && own_ports_.size() >= max_own_ports) own_ports_.clear();
  if (check.is_admitted())
    own_ports_[peer] = std::nullopt;
  else
    own_ports_.erase(peer);
  return check;
}

}  // namespace coterie::net
