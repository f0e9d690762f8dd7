// Without a key, a transport communicates only with the sockets of its own user.
#include "net/socket_owners.hpp"

#include <optional>

#include <unistd.h>

#include <asio/ip/tcp.hpp>

#include "secure/keyring.hpp"
#include "support/catch.hpp"
#include "unit/net/endpoint.hpp"

using namespace coterie;
using namespace coterie::test;

namespace {

using owner_result = net::owner_check::result;
constexpr uid_t second_user = 54'321;

/// The sockets that are opened or accepted during this object's lifetime belong to the second user.
struct as_second_user {
  as_second_user() { REQUIRE(::seteuid(second_user) == 0); }
  ~as_second_user() { CHECK(::seteuid(0) == 0); }
};

bool has_second_user() {
  if (::geteuid() == 0 && ::seteuid(second_user) == 0) return ::seteuid(0) == 0;
  WARN("skipped: only root can open sockets as two users");
  return false;
}

asio::ip::udp::endpoint loopback_port(std::uint16_t port = 0) { return {asio::ip::address_v4::loopback(), port}; }

}  // namespace

TEST_CASE("the own user is admitted with every kind of address", "[native]") {
  asio::io_context io;
  const auto [own, peer] = GENERATE(table<std::string, std::string>({{"127.0.0.1", "127.0.0.2"},
                                                                     {"::1", "::1"},
                                                                     {"127.0.0.1", "0.0.0.0"},
                                                                     {"127.0.0.1", "::"},
                                                                     {"::ffff:127.0.0.1", "127.0.0.1"}}));
  CAPTURE(own, peer);
  if ((own + peer).find(':') != std::string::npos && !net::transport::open(io, {.bind = {"::1", 0}}, {})) {
    WARN("skipped: this machine has no IPv6");
    return;
  }
  endpoint a(io, {.bind = {own, 0}, .own_user_only = true}), b(io, {.bind = {peer, 0}});
  const address at{asio::ip::make_address(peer).is_unspecified() ? "127.0.0.1" : peer, b.at().port};
  a.net->dial(dialled | 1, at);
  a.net->send_datagram(at, as_bytes("to b"));
  b.net->dial(dialled | 1, a.at());
  b.net->send_datagram(a.at(), as_bytes("to a"));
  CHECK(turn_until(io, [&] { return a.ups.size() == 2 && !a.datagrams.empty() && !b.datagrams.empty(); }));
  CHECK(a.strangers.empty());
}

TEST_CASE("a connection has its listener's owner until it is accepted, and none once it is closed", "[native]") {
  using asio::ip::tcp;
  asio::io_context io;
  net::socket_owners owners;
  tcp::acceptor listener(io, {asio::ip::address_v4::loopback(), 0});
  tcp::socket client(io);
  client.connect(listener.local_endpoint());
  CHECK(owners.check_connection(client.native_handle(), true).is_admitted());
  auto server = listener.accept();
  CHECK(owners.check_connection(client.native_handle(), true).is_admitted());
  CHECK(owners.check_connection(server.native_handle(), false).is_admitted());
  client.close();
  CHECK(owners.check_connection(server.native_handle(), false).found == owner_result::closed);

  if (!has_second_user()) return;
  std::optional<tcp::acceptor> foreign;
  {
    const as_second_user other;
    foreign.emplace(io, tcp::endpoint(asio::ip::address_v4::loopback(), 0));
    client.connect(listener.local_endpoint());
  }
  server = listener.accept();
  CHECK(owners.check_connection(server.native_handle(), false).is_refused());
  client.close();  // The kernel may now report root as its owner.
  CHECK(owners.check_connection(server.native_handle(), false).found == owner_result::closed);
  client.connect(foreign->local_endpoint());
  CHECK(owners.check_connection(client.native_handle(), true).is_refused());
  foreign->accept().close();  // A node that refuses this one does so.
  CHECK(owners.check_connection(client.native_handle(), true).is_refused());
}

TEST_CASE("a closed port keeps its owner for a moment, unless another user binds it", "[native]") {
  asio::io_context io;
  net::socket_owners owners;
  const asio::ip::udp::socket own(io, loopback_port());
  std::optional<asio::ip::udp::socket> peer(std::in_place, io, loopback_port());
  const auto at = peer->local_endpoint();
  const auto start = net::socket_owners::clock::now();
  const auto check = [&](std::chrono::seconds later) {
    return owners.check_port(own.local_endpoint(), at, start + later).found;
  };
  CHECK(check(0s) == owner_result::admitted);
  peer.reset();
  CHECK(net::socket_owners().check_port(own.local_endpoint(), at).found == owner_result::closed);
  CHECK(check(60s) == owner_result::admitted);
  SECTION("time passes") { CHECK(check(60s + net::socket_owners::closed_port_grace) == owner_result::closed); }
  SECTION("another user binds it") {
    if (!has_second_user()) return;
    {
      const as_second_user other;
      peer.emplace(io, at);
    }
    CHECK(check(60s) == owner_result::refused);
    peer.reset();
    CHECK(check(60s) == owner_result::closed);
  }
}

TEST_CASE("another user needs the key on loopback, even where unencrypted traffic is accepted", "[native]") {
  if (!has_second_user()) return;
  asio::io_context io;
  const bool has_key = GENERATE(false, true);
  const auto keys = has_key ? secure::keyring::parse(secure::new_key(), "c").value() : nullptr;
  endpoint a(io, {.keys = keys, .plain_too = has_key, .own_user_only = true});
  std::optional<endpoint> plain, keyed;
  std::optional<asio::ip::tcp::socket> client;
  {
    const as_second_user other;
    plain.emplace(io);
    keyed.emplace(io, net::transport_options{.keys = keys});
    client = stranger(io, a);
  }
  client->write_some(asio::buffer(frame("hello")));
  plain->net->send_datagram(a.at(), as_bytes("hello"));
  a.net->send_datagram(plain->at(), as_bytes("secret"));
  REQUIRE(turn_until_equal(io, 2, [&] { return a.net->stats().get("secure.other_user"); }));
  REQUIRE(turn_until_equal(io, 1, [&] { return a.net->stats().get("secure.stream_refused"); }));
  CHECK(a.ups.empty());
  CHECK(a.frames.empty());
  CHECK(a.datagrams.empty());
  CHECK(std::ranges::count(plain->datagrams, std::pair(a.at(), to_bytes("secret"))) == 0);
  REQUIRE(a.strangers.size() == 1);
  CHECK_THAT(a.strangers[0], Catch::Matches("127.0.0.1 is refused: it belongs to uid 54321.*--key or --insecure"));
  if (!has_key) return;
  keyed->net->send_datagram(a.at(), as_bytes("sealed"));
  CHECK(turn_until(io, [&] { return !a.datagrams.empty(); }));
}

TEST_CASE("a process that changes its user after the start admits both users", "[native]") {
  if (!has_second_user()) return;
  asio::io_context io;
  endpoint a(io, {.own_user_only = true}), b(io, {.own_user_only = true});
  const as_second_user other;
  CHECK(talk(io, a, b));
}
