// The envelope of messages between nodes. wire/peer.hpp has the kernel's messages, and a service's protocol.hpp its
// own.
#pragma once

#include <cstdint>
#include <type_traits>

#include "base/envelope.hpp"
#include "base/ids.hpp"

namespace coterie::wire {

/// A message may declare one of these as `sent_as`.
enum class delivery : std::uint8_t {
  normal,
  bulk,                ///< It carries an application's data. All normal messages overtake it, and it may be dropped.
  bulk_awaiting_dial,  ///< The same, but it waits for a connection that is being opened instead of being dropped.
};

template <class T>
struct peer_list {};

struct peer_descriptor : descriptor<peer_list> {
  template <class T>
  constexpr explicit peer_descriptor(std::type_identity<T> type) : descriptor(type) {
    if constexpr (requires { T::sent_as; }) sent_as = T::sent_as;
  }

  delivery sent_as = delivery::normal;
};

using peer_message = envelope<peer_descriptor>;

/// Every frame between peers names the cluster that it is meant for, or zero before the cluster has formed.
struct peer_frame {
  cluster_id cluster;
  peer_message body;
};

}  // namespace coterie::wire
