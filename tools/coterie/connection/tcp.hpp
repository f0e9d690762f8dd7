// A TCP connection within a deadline, and a descriptor that closes itself.
#pragma once

#include <utility>

#include <netdb.h>
#include <unistd.h>

#include "connection/client.hpp"

namespace coterie::command {

struct owned_socket {
  int fd = -1;
  explicit owned_socket(int f = -1) : fd(f) {}
  owned_socket(owned_socket&& o) noexcept : fd(std::exchange(o.fd, -1)) {}
  ~owned_socket() {
    if (fd >= 0) ::close(fd);
  }
};

struct tcp_connection {
  owned_socket socket;  ///< never blocks
  int error = 0;        ///< why there is none: an errno
};
tcp_connection connect_tcp(const addrinfo&, deadline);

}  // namespace coterie::command
