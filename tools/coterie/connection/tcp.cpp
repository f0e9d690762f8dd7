#include "connection/tcp.hpp"

#include <cerrno>

#include <poll.h>
#include <sys/socket.h>

namespace coterie::command {

tcp_connection connect_tcp(const addrinfo& where, deadline until) {
  tcp_connection c{owned_socket(::socket(where.ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0))};
  if (c.socket.fd < 0) return {owned_socket(), errno};
  c.error = ::connect(c.socket.fd, where.ai_addr, where.ai_addrlen) == 0 ? 0 : errno;
  if (c.error == EINPROGRESS) {
    c.error = ETIMEDOUT;
    socklen_t size = sizeof c.error;
    if (wait_for(c.socket.fd, POLLOUT, until)) ::getsockopt(c.socket.fd, SOL_SOCKET, SO_ERROR, &c.error, &size);
  }
  return c;
}

}  // namespace coterie::command
