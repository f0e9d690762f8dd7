// From which addresses, and to which addresses of a name, a transport connects and sends datagrams.
#include "net/routes.hpp"

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <iterator>
#include <memory>
#include <string>
#include <vector>

#include <sys/resource.h>
#include <unistd.h>

#include <asio/ip/tcp.hpp>
#include <asio/post.hpp>

#include "net/connect_now.hpp"
#include "net/connection_race.hpp"
#include "net/named_destinations.hpp"
#include "secure/keyring.hpp"
#include "support/catch.hpp"
#include "unit/net/endpoint.hpp"

namespace {

using namespace coterie;
using namespace coterie::test;
using asio::ip::make_address;
using asio::ip::tcp;
using namespace std::chrono_literals;

/// An address that ignores new connections, because its backlog is full.
struct silent_address {
  tcp::acceptor acceptor;
  tcp::socket filler;

  silent_address(asio::io_context& io, const address& where) : acceptor(io, tcp::v4()), filler(io) {
    acceptor.bind({make_address(where.host), where.port});
    acceptor.listen(0);
    filler.connect(acceptor.local_endpoint());
    acceptor.wait(tcp::acceptor::wait_read);
  }
  address at() const { return {acceptor.local_endpoint().address().to_string(), acceptor.local_endpoint().port()}; }
};

/// Every name resolves to 127.0.0.3 and then 127.0.0.1.
net::resolver::options two_addresses(asio::io_context& io) {
  return {.ask = [&io](const std::string&, net::resolver::handler done) {
    asio::post(io, [done = std::move(done)] { done({make_address("127.0.0.3"), make_address("127.0.0.1")}); });
  }};
}

std::vector<std::string> texts(const std::vector<net::route>& routes) {
  std::vector<std::string> all;
  all.reserve(routes.size());
  for (const auto& r : routes) all.push_back(r.from + ">" + r.to.host + (r.is_proven ? "!" : ""));
  return all;
}

/// Runs a race that no route can win, and returns whether it counts as refused.
bool is_refused(asio::io_context& io, std::vector<net::route> routes, std::chrono::milliseconds timeout) {
  std::vector<bool> losses;
  const net::connection_race::handlers on{[](auto) { FAIL("a route has connected"); },
                                          [&](std::error_code, bool refused) { losses.push_back(refused); }};
  std::make_shared<net::connection_race>(io, std::move(routes), timeout, on)->start();
  REQUIRE(turn_until_equal(io, 1, [&] { return losses.size(); }));
  return losses.front();
}

auto open_descriptors() { return std::distance(std::filesystem::directory_iterator("/proc/self/fd"), {}); }

}  // namespace

TEST_CASE("a bound route comes first, and exists only where it differs from the unbound one") {
  using list = std::vector<std::string>;
  const auto routes = [](const list& hosts, const std::string& bound) {
    return texts(net::routes_to(hosts, 7400, bound));
  };
  CHECK(routes({"127.0.0.1", "127.0.0.3"}, "127.0.0.2") ==
        list{"127.0.0.2>127.0.0.1", ">127.0.0.1", "127.0.0.2>127.0.0.3", ">127.0.0.3"});
  CHECK(routes({"127.0.0.1"}, "127.0.0.1") == list{">127.0.0.1"});
  CHECK(routes({"::1", "127.0.0.1"}, "0.0.0.0") == list{">127.0.0.1"});
  for (const auto* wildcard : {"::", ""}) CHECK(routes({"::1", "127.0.0.1"}, wildcard) == list{">::1", ">127.0.0.1"});
  CHECK(routes({"127.0.0.1"}, "fd00::1") == list{">127.0.0.1"});
  CHECK(routes({"192.0.2.1"}, "127.0.0.2") == list{">192.0.2.1"});

  net::route_memory memory;
  const auto both = net::routes_to({"127.0.0.1"}, 7400, "127.0.0.2");
  memory.remember(both.back());
  CHECK(texts(memory.prefer_proven(both)) == list{">127.0.0.1!", "127.0.0.2>127.0.0.1"});
  memory.remember(both.front());
  CHECK(texts(memory.prefer_proven(both)) == list{"127.0.0.2>127.0.0.1!", ">127.0.0.1"});
}

TEST_CASE("a node connects from its bind address") {
  asio::io_context io;
  endpoint a(io, {.bind = {"127.0.0.2", 0}}), b(io);
  a.net->dial(dialled | 1, b.at());
  REQUIRE(turn_until(io, [&] { return !b.ups.empty(); }));
  CHECK(b.ups.front().second.host == "127.0.0.2");
}

TEST_CASE("a dial reaches the second address of a name") {
  asio::io_context io;
  endpoint a(io, {.names = two_addresses(io)}), b(io);
  std::unique_ptr<silent_address> first;
  if (GENERATE(true, false)) first = std::make_unique<silent_address>(io, address{"127.0.0.3", b.at().port});
  const auto before = open_descriptors();
  a.net->dial(dialled | 1, {"node.test", b.at().port});
  REQUIRE(turn_until(io, [&] { return a.ups.size() == 1 && b.ups.size() == 1; }));
  CHECK(a.downs.empty());
  CHECK(open_descriptors() == before + 2);
}

TEST_CASE("a dial goes on after an address that accepts but never answers the handshake", "[timing]") {
  asio::io_context io;
  const auto keys = secure::keyring::parse(secure::new_key(), "c").value();
  endpoint a(io, {.dial_timeout = 500ms, .names = two_addresses(io), .keys = keys}), b(io, {.keys = keys});
  const tcp::acceptor mute(io, {make_address("127.0.0.3"), b.at().port});
  a.net->dial(dialled | 1, {"node.test", b.at().port});
  REQUIRE(turn_until(io, [&] { return !a.ups.empty() || !a.downs.empty(); }));
  CHECK(a.downs.empty());
}

TEST_CASE("the first address of a name keeps the whole timeout", "[timing]") {
  asio::io_context io;
  silent_address slow(io, {"127.0.0.3", 0});
  const silent_address second(io, {"127.0.0.1", slow.at().port});
  endpoint a(io, {.dial_timeout = 1'800ms, .names = two_addresses(io)});
  a.net->dial(dialled | 1, {"node.test", slow.at().port});
  io.run_for(400ms);
  slow.acceptor.accept();  // The kernel repeats the SYN after a second, and then finds room.
  REQUIRE(turn_until(io, [&] { return !a.ups.empty() || !a.downs.empty(); }));
  CHECK(a.downs.empty());
}

TEST_CASE("attempts do not overlap while descriptors are scarce") {
  asio::io_context io;
  const silent_address silent(io, {"127.0.0.3", 0});
  bool has_lost = false;
  const net::connection_race::handlers on{[](auto) {}, [&](std::error_code, bool) { has_lost = true; }};
  const auto before = open_descriptors();
  auto most = before;
  rlimit usual{};
  REQUIRE(::getrlimit(RLIMIT_NOFILE, &usual) == 0);
  const rlimit scarce{static_cast<rlim_t>(before) + 8, usual.rlim_max};
  REQUIRE(::setrlimit(RLIMIT_NOFILE, &scarce) == 0);
  std::make_shared<net::connection_race>(io, std::vector<net::route>(3, {silent.at()}), 40ms, on)->start();
  while (io.run_one() > 0) most = std::max(most, open_descriptors());
  ::setrlimit(RLIMIT_NOFILE, &usual);
  CHECK(has_lost);
  CHECK(most == before + 1);
}

TEST_CASE("a dial is refused only if no route may still lead to a process") {
  asio::io_context io;
  const silent_address silent(io, {"127.0.0.3", 0});
  const address closed{"127.0.0.4", silent.at().port};
  CHECK(is_refused(io, {{closed, "127.0.0.2"}, {closed}}, patience));
  CHECK(is_refused(io, {{closed, "192.0.2.1"}, {closed}}, patience));
  CHECK_FALSE(is_refused(io, {{closed}, {silent.at()}}, 100ms));
  CHECK_FALSE(is_refused(io, {}, patience));
}

TEST_CASE("a blocking connection skips a silent address and a source that this machine lacks") {
  asio::io_context io;
  const endpoint b(io);
  const silent_address silent(io, {"127.0.0.3", 0});
  const auto c = net::connect_now({{silent.at()}, {b.at(), "192.0.2.1"}, {b.at()}}, patience);
  REQUIRE(c.fd >= 0);
  ::close(c.fd);
  CHECK(texts({c.taken}) == std::vector<std::string>{">127.0.0.1"});
  CHECK(texts(c.others) == std::vector<std::string>{">127.0.0.3"});
  CHECK(net::connect_now({{silent.at()}}, 1h, std::chrono::steady_clock::now() + 50ms).error == ETIMEDOUT);
}

TEST_CASE("datagrams reach the second address of a name") {
  asio::io_context io;
  endpoint a(io, {.names = two_addresses(io)}), b(io);
  REQUIRE(turn_until(io, [&] {
    a.net->send_datagram({"node.test", b.at().port}, as_bytes("hi"));
    return !b.datagrams.empty();
  }));
}

TEST_CASE("datagrams go to the addresses of a name up to the first one that responds") {
  net::named_destinations named;
  const address name{"node.test", 7400};
  const asio::ip::udp::endpoint first(make_address("fd00::1"), 7400), second(make_address("10.0.0.1"), 7400),
      third(make_address("10.0.0.2"), 7400);
  auto now = net::named_destinations::clock::time_point();
  const auto copies = [&] { return named.choose(name, {first, second, third}, now).size(); };
  CHECK(copies() == 3);
  CHECK_FALSE(named.on_refused(second));
  CHECK(named.on_refused(first) == name);

  named.on_datagram(second);
  CHECK(copies() == 2);
  CHECK_FALSE(named.on_refused(first));
  now += 1s;
  CHECK(copies() == 3);
  CHECK(named.on_refused(second) == name);

  named.on_datagram(first);
  now += 1h;
  CHECK(copies() == 1);
}
