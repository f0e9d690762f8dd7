// What the CLI needs around net/connect_now: the addresses of a host, and a descriptor that closes itself.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include <unistd.h>

namespace coterie::command {

struct owned_socket {
  int fd = -1;
  explicit owned_socket(int f = -1) : fd(f) {}
  owned_socket(owned_socket&& o) noexcept : fd(std::exchange(o.fd, -1)) {}
  ~owned_socket() {
    if (fd >= 0) ::close(fd);
  }
};

struct host_addresses {
  std::vector<std::string> all{};  ///< The numeric addresses, in the resolver's order.
  std::string error{};             ///< If the host does not resolve, this says why.
};

/// Resolves a host, and blocks as long as the resolver does.
host_addresses look_up_host(const std::string& host);

}  // namespace coterie::command
