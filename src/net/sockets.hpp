// Sockets that no program inherits which the host or a job starts, and that a forked child can tell from those of the
// host: Asio's own would be open there for as long as it runs.
#pragma once

#include <cerrno>
#include <cstddef>
#include <system_error>
#include <utility>

#include <fcntl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <asio/error.hpp>

#include "base/descriptor_mark.hpp"

namespace coterie::net {

/// For a child that is forked off.
inline void mark(int fd) noexcept { ::fcntl(fd, F_SETSIG, mark_of_nodes); }

/// In place of open().
template <class Socket>
std::error_code open_socket(Socket& s, const typename Socket::protocol_type& p) {
  const int fd = ::socket(p.family(), p.type() | SOCK_CLOEXEC, p.protocol());
  if (fd < 0) return {errno, std::system_category()};
  mark(fd);
  std::error_code ec;
  s.assign(p, fd, ec);
  if (ec) ::close(fd);
  return ec;
}

/// The connections between nodes leave this many descriptors to the store.
inline constexpr std::size_t descriptors_kept = 24;

/// Fewer than so many can still be opened: the store needs them.
inline bool few_descriptors_left(int newest, std::size_t kept) {
  rlimit limit{};
  return ::getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY &&
         static_cast<std::size_t>(newest) + kept >= limit.rlim_cur;
}

/// In place of async_accept: calls f(error, socket) once. The acceptor has to live until then.
template <class Acceptor, class F>
void accept_one(Acceptor& a, F f) {
  a.async_wait(Acceptor::wait_read, [&a, f = std::move(f)](std::error_code ec) mutable {
    typename Acceptor::protocol_type::socket s(a.get_executor());
    if (!ec && !a.is_open()) ec = asio::error::operation_aborted;
    if (ec) return f(ec, std::move(s));
    const int fd = ::accept4(a.native_handle(), nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (fd < 0 && (errno == EAGAIN || errno == EINTR)) return accept_one(a, std::move(f));
    if (fd >= 0) mark(fd);
    if (fd < 0)
      ec = {errno, std::system_category()};
    else if (s.assign(a.local_endpoint(ec).protocol(), fd, ec))
      ::close(fd);
    f(ec, std::move(s));
  });
}

}  // namespace coterie::net
