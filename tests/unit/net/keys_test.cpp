// Two transports with keys, with others, and with none.
#include <optional>

#include <asio/ip/tcp.hpp>
#include <asio/read.hpp>
#include <asio/write.hpp>

#include "secure/keyring.hpp"
#include "secure/tls.hpp"
#include "support/catch.hpp"
#include "unit/net/endpoint.hpp"

using namespace coterie;
using namespace coterie::test;
using namespace std::chrono_literals;

namespace {

const std::string one = secure::new_key(), two = secure::new_key();

net::transport_options with(const std::string& keys, bool plain_too = false) {
  auto ring = secure::keyring::parse(keys, "c");
  REQUIRE(ring);
  return {.keys = *ring, .plain_too = plain_too};
}

}  // namespace

TEST_CASE("with a key in common all gets through") {
  asio::io_context io;
  endpoint a(io, with(one + "\n" + two)), b(io, with(two + "\n" + one));
  CHECK(talk(io, a, b));
  CHECK(talk(io, b, a));
  REQUIRE(talk(io, a, b, 2));
  std::string big(9'000'000, 'x');
  for (std::size_t i = 0; i < big.size(); i += 997) big[i] = static_cast<char>('a' + i % 26);
  a.net->send(dialled | 2, frame(big));
  for (int i = 0; i < 1000; ++i) a.net->send(dialled | 2, frame(std::to_string(i)));
  REQUIRE(turn_until_equal(io, 1002, [&] { return b.frames.size(); }));
  CHECK(text_of(b.frames[1].second) == big);
  CHECK(text_of(b.frames.back().second) == "999");
  a.net->close(dialled | 2);
  REQUIRE(turn_until(io, [&] { return !b.downs.empty(); }));
  CHECK(b.downs[0].reason == "closed by the other side");
}

TEST_CASE("who has another key or none is refused, and both sides can say why") {
  asio::io_context io;
  endpoint a(io, with(one)), stranger(io, with(two)), plain(io);
  CHECK_FALSE(talk(io, stranger, a));
  CHECK(stranger.downs[0].reason.starts_with("it does not accept our key "));
  CHECK_FALSE(stranger.downs[0].refused);
  stranger.net->send_datagram(a.at(), as_bytes("let me in"));
  REQUIRE(turn_until_equal(io, 1, [&] { return a.net->stats().get("secure.unknown_key"); }));
  CHECK_FALSE(talk(io, a, plain));
  CHECK_FALSE(a.downs[0].refused);  // somebody is there
  plain.clear();
  plain.net->dial(dialled | 9, a.at());
  REQUIRE(turn_until(io, [&] { return !plain.ups.empty(); }));
  plain.net->send(dialled | 9, frame("hello"));
  plain.net->send_datagram(a.at(), as_bytes("hello, too"));
  REQUIRE(turn_until(
      io, [&] { return a.net->stats().get("secure.plain") == 1 && a.net->stats().get("secure.stream_refused") == 2; }));
  CHECK(a.ups.empty());
  CHECK(a.frames.empty());
  CHECK(a.datagrams.empty());
  const auto told = a.net->strangers();
  REQUIRE(told.size() == 2);
  CHECK(told[0].find("127.0.0.1 is refused: it ") == 0);
  CHECK(a.strangers.size() == 2);
}

TEST_CASE("for a while plain nodes are talked to plainly, and others are not") {
  asio::io_context io;
  endpoint old(io), both(io, with(one, true)), other(io, with(one, true)), strict(io, with(one));
  CHECK(talk(io, old, both, 1));
  CHECK(talk(io, both, old, 2));
  CHECK(talk(io, both, other, 3));
  CHECK(talk(io, both, strict, 4));
  CHECK(talk(io, strict, both, 5));
  CHECK_FALSE(talk(io, old, strict, 6));
  const auto named = both.net->strangers();
  REQUIRE(named.size() == 1);
  CHECK(named[0].starts_with("127.0.0.1 communicates without encryption: give it the cluster's key ("));
}

TEST_CASE("a node without a key that says who it is at once is known for what it is") {
  asio::io_context io;
  asio::ip::tcp::acceptor old(io, {asio::ip::make_address("127.0.0.1"), 0});
  const address at{"127.0.0.1", old.local_endpoint().port()};
  old.non_blocking(true);
  std::vector<asio::ip::tcp::socket> came;
  const auto greets_next = [&] {
    return turn_until(io, [&, before = came.size()] {
      std::error_code ec;
      if (auto s = old.accept(ec); !ec) came.push_back(std::move(s));
      if (came.size() == before) return false;
      asio::write(came.back(), asio::buffer(frame("I am old")));
      return true;
    });
  };
  endpoint both(io, with(one, true)), strict(io, with(one)), plain(io);
  both.net->dial(dialled | 1, at);
  REQUIRE(greets_next());
  REQUIRE(greets_next());  // plainly now
  REQUIRE(turn_until_equal(io, 1, [&] { return both.frames.size(); }));
  strict.net->dial(dialled | 1, at);
  REQUIRE(greets_next());
  REQUIRE(turn_until_equal(io, 1, [&] { return strict.downs.size(); }));
  CHECK(strict.downs[0].reason.starts_with("it communicates without encryption"));
  plain.net->dial(dialled | 1, strict.at());
  REQUIRE(turn_until_equal(io, 1, [&] { return plain.ups.size(); }));
  plain.net->send(dialled | 1, frame("hello"));
  REQUIRE(turn_until_equal(io, 1, [&] { return plain.downs.size(); }));
  CHECK(plain.downs[0].reason.starts_with("it uses encryption: start this node with --key"));
}

TEST_CASE("other keys leave streams alone until theirs is gone") {
  asio::io_context io;
  endpoint a(io, with(one)), b(io, with(one));
  REQUIRE(talk(io, a, b));
  for (auto* e : {&a, &b}) e->net->use(with(two + "\n" + one).keys);
  a.net->send(dialled | 1, frame("still"));
  REQUIRE(turn_until_equal(io, 2, [&] { return b.frames.size(); }));
  b.net->use(with(two).keys);
  REQUIRE(turn_until(io, [&] { return !a.downs.empty() && !b.downs.empty(); }));
  CHECK(b.downs[0].reason == "its key or CA is no longer trusted");
  CHECK(talk(io, a, b, 2));
}

TEST_CASE("who began to connect by a key that is gone meanwhile does not get in") {
  asio::io_context io;
  endpoint a(io, with(one + "\n" + two));
  auto guest = stranger(io, a);
  REQUIRE(turn_until_equal(io, 1, [&] { return a.net->streams(); }));
  a.net->use(with(two).keys);
  const secure::tls_setup old(with(one).keys);
  secure::tls_end tls(old, secure::tls_end::role::dials);
  tls.take({});
  asio::write(guest, asio::buffer(std::exchange(tls.outgoing(), {})));
  REQUIRE(turn_until(io, [&] { return guest.available() > 0; }));
  bytes answer(guest.available());
  asio::read(guest, asio::buffer(answer));
  tls.take(answer);
  asio::write(guest, asio::buffer(std::exchange(tls.outgoing(), {})));
  REQUIRE(turn_until_equal(io, 0, [&] { return a.net->streams(); }));
  CHECK(a.ups.empty());
}

TEST_CASE("strangers who say nothing, or something else, are gone before anybody hears of them") {
  asio::io_context io;
  auto o = with(one);
  o.silent_timeout = 50ms;
  endpoint a(io, o);
  std::vector<asio::ip::tcp::socket> guests;
  for (const std::string word : {"", "\x16", "\x16\x03\x01\x02\x01 and more", "GET / HTTP/1.1\r\n\r\n"}) {
    guests.push_back(stranger(io, a));
    asio::write(guests.back(), asio::buffer(word));
  }
  REQUIRE(turn_until(io, [&] {
    const auto s = a.net->stats();
    return s.get("net.silent") + s.get("secure.stream_refused") == 4;
  }));
  CHECK(a.net->streams() == 0);
  CHECK(a.ups.empty());
  CHECK(a.downs.empty());
}
