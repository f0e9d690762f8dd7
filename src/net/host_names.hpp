// Decides which of a host's addresses a listener uses, and whether a name identifies one node. The CLI applies the same
// rules as a node.
#pragma once

#include <string>
#include <vector>

#include "base/address.hpp"
#include "base/result.hpp"

namespace coterie::net {

/// Returns the numeric address that a listener on `host` binds to, and blocks while it resolves a name. On a kernel
/// without IPv6, `::` becomes 0.0.0.0 and a name's IPv4 address is chosen. Fails if the name does not resolve.
result<std::string> host_to_bind(const std::string& host);

/// Returns the sorted addresses that make the name `host` ambiguous: there are several of one family in `resolved`, so
/// it can lead to several nodes. Returns none otherwise, and for `localhost`.
///
/// Addresses that a node bound to `bound` cannot dial do not count. Neither do those that a machine adds to its own
/// name: 127.0.1.1, link-local IPv6 addresses, and loopback addresses beside other ones.
std::vector<std::string> ambiguous_addresses(const std::string& host, const std::vector<std::string>& resolved,
                                             const std::string& bound);

/// Returns the numeric addresses of a host, or none if it does not resolve. Blocks as long as the resolver does.
std::vector<std::string> addresses_of(const std::string& host);

/// Returns the ambiguous_addresses() of a seed at which a node bound to `bound` looks for other nodes, at most 64. A
/// node that is bound to one IPv6 address prefers IPv6, because peers that are configured alike do not listen on IPv4.
std::vector<address> expand_seed(const address& seed, const std::vector<std::string>& resolved,
                                 const std::string& bound);

}  // namespace coterie::net
