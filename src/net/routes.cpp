#include "net/routes.hpp"

#include <cstddef>
#include <utility>

#include <sys/socket.h>
#include <unistd.h>

#include "net/endpoint.hpp"

namespace coterie::net {

namespace {
constexpr std::size_t max_remembered_routes = 4'096;

/// Returns the source address that the kernel gives an unbound socket, or an empty string if it has no route.
/// Connecting a UDP socket sends nothing.
std::string default_source(const asio::ip::udp::endpoint& to) {
  const int fd = ::socket(to.protocol().family(), SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (fd < 0) return {};
  asio::ip::udp::endpoint local;
  auto size = static_cast<socklen_t>(local.capacity());
  const bool is_known =
      ::connect(fd, to.data(), static_cast<socklen_t>(to.size())) == 0 && ::getsockname(fd, local.data(), &size) == 0;
  ::close(fd);
  return is_known ? to_address(local).host : "";
}
}  // namespace

std::string source_for(const std::string& host, const std::string& bound) {
  const auto to = numeric(host), own = numeric(bound);
  if (!to || !own) return {};
  const auto from = unmapped(*own), peer = unmapped(*to);
  const bool can_send = from.is_v4() == peer.is_v4() && (!from.is_loopback() || peer.is_loopback());
  return can_send && !from.is_unspecified() ? from.to_string() : "";
}

std::vector<route> routes_to(const std::vector<std::string>& hosts, std::uint16_t port, const std::string& bound) {
  const auto local = numeric(bound).value_or(asio::ip::address_v6::any());
  std::vector<route> routes;
  for (const auto& text : hosts) {
    const auto host = numeric(text);
    if (!host || !usable_from(local, *host)) continue;
    const auto to = to_address(*host, port);
    if (auto from = source_for(text, bound); !from.empty() && from != default_source({unmapped(*host), port}))
      routes.push_back({to, std::move(from)});
    routes.push_back({to});
  }
  return routes;
}

std::vector<route> route_memory::prefer_proven(std::vector<route> routes) const {
  for (std::size_t i = 0; i < routes.size(); ++i) {
    const auto last = sources_.find(routes[i].to);
    if (last == sources_.end() || last->second != routes[i].from) continue;
    routes[i].is_proven = true;
    if (i > 0 && routes[i - 1].to == routes[i].to) std::swap(routes[i - 1], routes[i]);
  }
  return routes;
}

void route_memory::remember(const route& r) {
  if (sources_.size() >= max_remembered_routes && !sources_.contains(r.to)) sources_.clear();
  sources_[r.to] = r.from;
}

}  // namespace coterie::net
