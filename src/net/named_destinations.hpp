// Decides which addresses of a host name get a datagram, and whose refusal counts for that name. It knows no sockets,
// and does not resolve names.
#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <vector>

#include <asio/ip/udp.hpp>

#include "base/address.hpp"

namespace coterie::net {

class named_destinations {
 public:
  using clock = std::chrono::steady_clock;
  using endpoint = asio::ip::udp::endpoint;

  /// Returns the addresses that get the next datagram for `name`: those of `all`, up to the first one that responds. An
  /// address responds once a datagram has come from it, until it leaves one unanswered for 250 ms.
  std::vector<endpoint> choose(const address& name, std::vector<endpoint> all, clock::time_point now);
  void on_datagram(const endpoint& from);
  /// Returns the destination that has no process if `to` refuses datagrams: its name, or `to` itself if it has none.
  /// Returns nothing if that name's node is expected at another address.
  std::optional<address> on_refused(const endpoint& to);

 private:
  struct destination {
    address name;
    bool was_heard = false;
    bool stands_for_name = false;  ///< It is the name's first address that was heard, or the first one if none was.
    std::optional<clock::time_point> unanswered_since;
  };
  std::map<endpoint, destination> known_;
};

}  // namespace coterie::net
