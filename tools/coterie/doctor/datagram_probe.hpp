// Finds out whether UDP reaches a node that answers over TCP, and whether full-sized packets do. It sends pings that
// the node answers without taking the sender for a member.
#pragma once

#include <cstddef>
#include <memory>

#include <netdb.h>

#include "connection/client.hpp"
#include "secure/keyring.hpp"
#include "wire/peer.hpp"

namespace coterie::command {

struct datagram_report {
  bool blocked = false;
  std::size_t lost_packet_bytes = 0;  ///< If not 0, small packets arrive, but IP packets of this size vanish.
};

struct datagram_target {
  const addrinfo& where;
  int connection;  ///< The TCP connection over which the hello came. Its segment size sets the size of the large probe.
  const swim::hello& hello;
  std::shared_ptr<const secure::keyring> keys;  ///< Null without encryption.
};

/// The longest time that probe_datagrams() takes.
inline constexpr ms datagram_probe_time{4'500};

datagram_report probe_datagrams(const datagram_target&);

}  // namespace coterie::command
