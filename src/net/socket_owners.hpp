// Asks the kernel (sock_diag) which user owns a peer's socket, so that a node without a key admits only its own user. A
// running node and `coterie doctor` share this rule. It must not know what peers send. It is not thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include <sys/types.h>

#include <asio/ip/udp.hpp>

namespace coterie::net {

struct owner_check {
  /// `closed` means that the peer's socket has no owner any more.
  enum class result : std::uint8_t { admitted, closed, refused } found = result::admitted;
  std::string reason{}, remedy{};  ///< They are set for a refusal. The reason calls the peer "it".

  bool is_admitted() const { return found == result::admitted; }
  bool is_refused() const { return found == result::refused; }
  std::string text() const { return reason + ": " + remedy; }
};

/// The own users are the effective user at construction, who owns the node's listeners, and the current one.
class socket_owners {
 public:
  using clock = std::chrono::steady_clock;
  /// A node sends its last datagrams just before it closes its socket. They are admitted for this long after the first
  /// check that misses the socket.
  static constexpr std::chrono::seconds closed_port_grace{5};

  socket_owners();
  ~socket_owners();
  socket_owners(const socket_owners&) = delete;
  socket_owners& operator=(const socket_owners&) = delete;

  /// Returns why this process cannot tell users apart, or an empty string. If it cannot, every check refuses.
  const std::string& problem() const { return problem_; }

  /// Checks the other end of a connected TCP socket.
  owner_check check_connection(int fd, bool dialled);
  /// Checks the UDP socket that receives what `own` sends to `peer`.
  owner_check check_port(const asio::ip::udp::endpoint& own, const asio::ip::udp::endpoint& peer,
                         clock::time_point now = clock::now());

 private:
  using endpoint = asio::ip::udp::endpoint;  // It holds TCP addresses too.
  struct socket_info {
    int error = 0;  ///< It is ENOENT if there is no such socket.
    int state = 0;
    uid_t user = 0;
    bool is_held = false;  ///< A process has the socket open. Otherwise, `user` may be 0 for any user's socket.
  };
  socket_info look_up(int protocol, const endpoint& at, const endpoint& from);
  int test_lookup(int protocol);
  owner_check check_user(uid_t) const;

  const uid_t first_user_;
  const std::optional<uid_t> unmapped_user_;
  int netlink_ = -1;
  std::uint32_t sequence_ = 0;
  std::string problem_;
  std::map<endpoint, std::optional<clock::time_point>> own_ports_;  // The value is when the socket was first missed.
};

}  // namespace coterie::net
