// Finds out whether UDP reaches a node that answers over TCP, and whether full-sized packets do. It sends pings that
// the node answers without taking the sender for a member.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "base/address.hpp"
#include "connection/client.hpp"
#include "net/routes.hpp"
#include "secure/keyring.hpp"
#include "wire/peer.hpp"

namespace coterie::command {

struct datagram_report {
  bool blocked = false;
  std::size_t lost_packet_bytes = 0;  ///< If not 0, small packets arrive, but IP packets of this size vanish.
};

struct datagram_target {
  const address& where;  ///< The numeric address that answered over TCP.
  const std::vector<net::route>&
      routes;                ///< To all addresses of the seed, at any of which a node may find it over UDP.
  const std::string& bound;  ///< The address from which the node sends its datagrams.
  int connection;  ///< The TCP connection over which the hello came. Its segment size sets the size of the large probe.
  const swim::hello& hello;
  std::shared_ptr<const secure::keyring> keys;  ///< Null without encryption.
};

/// The longest time that probe_datagrams() takes.
inline constexpr ms datagram_probe_time{4'500};

datagram_report probe_datagrams(const datagram_target&);

}  // namespace coterie::command
