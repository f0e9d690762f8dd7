// Finds out who answers at the address of a seed. A node sends its hello to whoever connects, so the probe only listens
// on TCP, and then pings the node over UDP.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/address.hpp"
#include "connection/client.hpp"
#include "doctor/datagram_probe.hpp"
#include "net/socket_owners.hpp"
#include "secure/tls.hpp"
#include "wire/peer.hpp"

namespace coterie::command {

struct seed_answer {
  address at;
  std::vector<std::string> addresses;  ///< numeric ones of the host
  bool resolved = false, connected = false;
  std::string why;                   ///< nobody answers, or not a node
  std::optional<swim::hello> hello;  ///< of a node
  ms took{};                         ///< until it was connected
  datagram_report datagrams{};
  net::owner_check owner{};  ///< It is a refusal if the node would not admit the seed's user.
};

/// Returns the numeric addresses of a host, or none if it does not resolve. Blocks as long as the resolver does.
std::vector<std::string> addresses_of(const std::string& host);

struct probe_options {
  std::shared_ptr<const secure::keyring> keys{};  ///< Without keys, only nodes that do not encrypt answer.
  std::shared_ptr<const secure::tls_setup> tls{};
  std::string bound{};        ///< The numeric address that the node listens on, and from which it connects.
  bool each_address = false;  ///< A name that leads to several nodes gets an answer for each address.
  bool own_user_only = false;
  /// For the lookup and the first route of a seed. Each later route gets as much time, within twice that time in all.
  /// The UDP probes may take datagram_probe_time longer.
  deadline until{};
};

/// Probes all seeds at once, and returns in time whatever name servers and networks do.
std::vector<seed_answer> probe(const std::vector<address>& seeds, const probe_options&);

}  // namespace coterie::command
