// A node's datagrams: sealed and opened where there are keys, as they are where there are none. It counts whom it does
// not believe. On the loop thread only.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include <asio/ip/udp.hpp>

#include "base/address.hpp"
#include "base/counters.hpp"
#include "net/datagram_port.hpp"
#include "net/socket_owners.hpp"
#include "secure/datagram_guard.hpp"

namespace coterie::net {

class sealed_port {
 public:
  struct handlers {
    std::function<void(const address& from, byte_view)> datagram;
    /// `what`: the end of a sentence that begins with the host.
    std::function<void(const std::string& host, std::string what)> stranger;
  };
  /// Without keys nothing is sealed.
  sealed_port(std::shared_ptr<const secure::keyring>, bool plain_too, handlers);

  /// The port must be bound. If `owners` is set, it decides with whom unencrypted datagrams are exchanged.
  void attach(std::shared_ptr<datagram_port>, std::shared_ptr<socket_owners> owners);
  void use(std::shared_ptr<const secure::keyring>);
  void send(const asio::ip::udp::endpoint&, byte_view);
  void came(const asio::ip::udp::endpoint& from, byte_view);
  const counters& stats() const { return stats_; }

 private:
  void send_plain(const asio::ip::udp::endpoint&, byte_view);
  bool admits_plain(const asio::ip::udp::endpoint& from);

  const handlers on_;
  std::shared_ptr<datagram_port> port_;
  std::shared_ptr<socket_owners> owners_;
  asio::ip::udp::endpoint local_;
  std::optional<secure::datagram_guard> guard_;
  counters stats_;
};

}  // namespace coterie::net
