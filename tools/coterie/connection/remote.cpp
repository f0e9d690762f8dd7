#include "connection/remote.hpp"

#include <array>
#include <cerrno>
#include <memory>
#include <optional>
#include <utility>

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <fmt/format.h>

#include "base/address.hpp"
#include "connection/client.hpp"
#include "connection/tcp.hpp"
#include "net/connect_now.hpp"
#include "net/listening.hpp"
#include "secure/key_file.hpp"
#include "secure/tls.hpp"
#include "shell/background_thread.hpp"

namespace coterie::command {

namespace {

std::shared_ptr<const secure::tls_setup> own_keys;  // of this process

constexpr ms remote_stall{10'000};
constexpr ms remote_patience{5'000};  // to connect, and for each write

bool send_all(int fd, byte_view b) {
  while (!b.empty()) {
    const auto n = ::send(fd, b.data(), b.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
    if (n > 0) {
      b = b.subspan(static_cast<std::size_t>(n));
    } else if (n == 0 || (errno != EAGAIN && errno != EINTR) || !wait_for(fd, POLLOUT, in(remote_patience))) {
      return false;
    }
  }
  return true;
}

/// As much as the other side takes now.
bool send_some(int fd, bytes& b) {
  if (b.empty()) return true;
  const auto n = ::send(fd, b.data(), b.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
  if (n < 0) return errno == EAGAIN || errno == EINTR;
  b.erase(b.begin(), b.begin() + n);
  return true;
}

owned_socket connect_by_tcp(const address& at) {
  const auto found = look_up_host(at.host);
  if (found.all.empty())
    throw command_error(
        no_node, fmt::format("{}: {}: with --cluster-key, --node must be the HOST:PORT of a node's --control listener",
                             at.host, found.error));
  const auto c = net::connect_now(net::routes_to(found.all, at.port), remote_patience);
  if (c.fd < 0)
    throw command_error(
        no_node, fmt::format("no node answers at {} ({}): check that the node runs with --control on that address",
                             at.str(), reason(c.error)));
  const int on = 1;
  ::setsockopt(c.fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  net::expect_answers(c.fd, remote_stall);
  return owned_socket(c.fd);
}

/// Between a client and a node elsewhere.
class line {
 public:
  line(owned_socket node, owned_socket client) : node_(std::move(node)), client_(std::move(client)) {}

  /// Until both sides have shown their key; what is wrong, or nothing.
  std::string open() {
    tls_.take({});
    const auto until = in(remote_patience);
    while (tls_.now() == secure::tls_end::state::shaking_hands) {
      if (!send_out()) return "the connection ended";
      if (!wait_for(node_.fd, POLLIN, until))
        return "it does not answer: check that this is the node's --control address";
      if (!from_node() && tls_.now() == secure::tls_end::state::shaking_hands)
        return "it closed the connection: check that this is the node's --control address";
    }
    return tls_.reason();
  }

  /// Until either side ends. What one does not read yet holds up only what is for it.
  void run() {
    constexpr std::size_t most = 1u << 20;
    for (;;) {
      auto& to_node = tls_.outgoing();
      const auto events = [&](const bytes& for_it, const bytes& for_other) {
        return static_cast<short>((for_other.size() < most ? POLLIN : 0) | (for_it.empty() ? 0 : POLLOUT));
      };
      std::array<pollfd, 2> p{pollfd{node_.fd, events(to_node, to_client_), 0},
                              pollfd{client_.fd, events(to_client_, to_node), 0}};
      ::poll(p.data(), p.size(), -1);
      if ((p[0].revents & ~POLLOUT) != 0 && !from_node()) break;
      if ((p[1].revents & ~POLLOUT) != 0 && !from_client()) return;
      if (!send_some(node_.fd, to_node) || !send_some(client_.fd, to_client_)) return;
    }
    send_all(client_.fd, to_client_);  // the node's last words
  }

 private:
  bool send_out() { return send_all(node_.fd, std::exchange(tls_.outgoing(), {})); }
  /// What has come: nothing when there is none yet, nullopt when none will.
  std::optional<byte_view> receive(int fd) {
    const auto n = ::recv(fd, part_.data(), part_.size(), MSG_DONTWAIT);
    if (n > 0) return byte_view(part_).first(static_cast<std::size_t>(n));
    return n < 0 && (errno == EAGAIN || errno == EINTR) ? std::optional(byte_view()) : std::nullopt;
  }
  bool from_node() {
    const auto come = receive(node_.fd);
    if (!come || come->empty()) return come.has_value();
    tls_.take(*come);
    std::array<std::byte, secure::tls_end::most_at_once> plain;
    while (const auto size = tls_.read(plain)) to_client_.insert(to_client_.end(), plain.begin(), plain.begin() + size);
    return tls_.now() == secure::tls_end::state::open || tls_.now() == secure::tls_end::state::shaking_hands;
  }
  bool from_client() {
    const auto come = receive(client_.fd);
    if (come && !come->empty()) tls_.write(*come);
    return come.has_value();
  }

  std::array<std::byte, 64u << 10> part_;
  owned_socket node_, client_;
  bytes to_client_;
  secure::tls_end tls_{*own_keys, secure::tls_end::role::dials};
};

}  // namespace

void use_cluster_key(const std::string& file) {
  auto loaded = secure::load_keys(file, "");
  if (!loaded) throw command_error(failed, loaded.error().message, loaded.error().code);
  own_keys = std::make_shared<const secure::tls_setup>(std::move(*loaded), secure::tls_setup::purpose::control);
}

bool is_remote() { return own_keys != nullptr; }

int connect_remotely(const std::string& where) {
  const auto at = address::parse(where, default_control_port);
  if (!at) throw command_error(wrong_usage, at.error().message, at.error().code);
  std::array<int, 2> ends{};
  auto node = connect_by_tcp(*at);
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0)
    throw command_error(failed, reason(errno));
  owned_socket ours(ends[0]);
  const auto l = std::make_shared<line>(std::move(node), owned_socket(ends[1]));
  if (const auto wrong = l->open(); !wrong.empty())
    throw command_error(
        no_node,
        fmt::format("{}: {}; check that this is the node's --control port and not one of its other ports", at->str(),
                    wrong),
        errc::bad_argument);
  start_background_thread([l] { l->run(); });  // it ends with either side
  return std::exchange(ours.fd, -1);
}

}  // namespace coterie::command
