// Decides from which addresses, and in which order, the addresses of a host are dialled. The CLI applies the same
// rules as a node.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/address.hpp"

namespace coterie::net {

/// One way to connect to a host.
struct route {
  address to;              ///< The host is numeric.
  std::string from{};      ///< If this is empty, the socket is unbound, and the kernel chooses the source address.
  bool is_proven = false;  ///< The last connection to `to` took this route.
};

/// The reason why routes_to() returns nothing for a host that has addresses.
inline constexpr const char* other_family = "it has only IPv6 addresses, but this node is bound to an IPv4 address";

/// Returns `bound` if a socket that is bound to it can send to the numeric `host`. Returns an empty string for a
/// wildcard, for the other address family, and for a loopback address unless `host` is one too.
std::string source_for(const std::string& host, const std::string& bound);

/// Returns the routes to the numeric `hosts`, in their order, for a node that listens on `bound`. Each host has a route
/// from `bound` and then an unbound one, or only the latter if source_for() is empty or the kernel's own choice. A node
/// on an IPv4 address has no routes to IPv6. A program that is no node passes an empty `bound`.
std::vector<route> routes_to(const std::vector<std::string>& hosts, std::uint16_t port, const std::string& bound = {});

/// Remembers from which source each address was last reached, so that only the first dial waits for a silent route.
class route_memory {
 public:
  /// Marks each remembered route as proven, and moves it before the other route to the same address.
  std::vector<route> prefer_proven(std::vector<route>) const;
  void remember(const route&);

 private:
  std::map<address, std::string> sources_;
};

}  // namespace coterie::net
