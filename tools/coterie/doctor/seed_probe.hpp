// Who answers at an address that is said to be a seed: a node says who it is to whoever connects, before anything is
// said to it. Listens to that, and says nothing. Knows sockets and names.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/address.hpp"
#include "connection/client.hpp"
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
};

/// All of them at once. Returns by the deadline, whatever name servers and networks do. Without TLS it listens to
/// nodes that don't encrypt.
std::vector<seed_answer> probe(const std::vector<address>& seeds, std::shared_ptr<const secure::tls_setup>,
                               deadline until);

}  // namespace coterie::command
