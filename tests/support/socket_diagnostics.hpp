// Nodes without a key need the kernel's socket diagnostics to admit each other, and qemu does not pass those on.
#pragma once

#include <linux/netlink.h>
#include <sys/socket.h>
#include <unistd.h>

namespace coterie::test {

inline bool has_socket_diagnostics() {
  const int fd = ::socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
  if (fd >= 0) ::close(fd);
  return fd >= 0;
}

}  // namespace coterie::test
