// A transport of a test, turned by hand, and what is sent over it.
#pragma once

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <asio/ip/tcp.hpp>

#include "net/transport.hpp"
#include "services/messages/protocol.hpp"
#include "support/catch.hpp"
#include "unit/net/loop.hpp"
#include "wire/codec.hpp"

namespace coterie::test {

inline constexpr std::uint64_t dialled = 1ull << 63;

/// A transport that notes everything it is told.
struct endpoint {
  struct end {
    std::uint64_t id;
    bool refused;
    std::string reason;
  };
  std::vector<std::pair<address, bytes>> datagrams;
  std::vector<std::pair<std::uint64_t, address>> ups;
  std::vector<std::vector<std::string>> names;  ///< of those who are up
  std::vector<end> downs;
  std::vector<std::pair<std::uint64_t, bytes>> frames;
  std::vector<address> unreachable;
  std::vector<std::string> strangers, refused_frames;
  std::uint64_t dropped = 0;
  std::unique_ptr<net::transport> net;
  static inline std::vector<endpoint*> all{};

  ~endpoint() { std::erase(all, this); }
  explicit endpoint(asio::io_context& io, net::transport_options o = {}) {
    if (!o.bind) o.bind = {"127.0.0.1", 0};
    using options = net::transport_options;
    for (const auto timer : {&options::silent_timeout, &options::dial_timeout, &options::stall_timeout})
      if (o.*timer == options().*timer) o.*timer = 2 * patience;
    auto opened = net::transport::open(
        io, o,
        {.datagram = [this](const address& from, byte_view b) { datagrams.emplace_back(from, copy(b)); },
         .up =
             [this](std::uint64_t id, const net::transport::arrival& who) {
               ups.emplace_back(id, who.remote);
               names.push_back(who.names);
             },
         .down =
             [this](std::uint64_t id, bool refused, const std::string& why) {
               downs.push_back({id, refused, why});
             },
         .frame = [this](std::uint64_t id, bytes b) { frames.emplace_back(id, std::move(b)); },
         .unreachable = [this](const address& to) { unreachable.push_back(to); },
         .dropped = [this](std::uint32_t n) { dropped += n; },
         .stranger = [this](const std::string& why) { strangers.push_back(why); },
         .frame_refused = [this](const std::string& why) { refused_frames.push_back(why); }});
    REQUIRE(opened);
    net = std::move(*opened);
    net->start();
    all.push_back(this);
  }
  address at() const { return net->bound(); }
  /// Forgets what it was told.
  void clear() {
    datagrams.clear();
    ups.clear();
    names.clear();
    downs.clear();
    frames.clear();
  }
};

/// As a loop does it: after each turn what was queued is flushed.
template <class Expected, class Read>
bool turn_until_equal(asio::io_context& io, const Expected& expected, Read read,
                      std::source_location caller = std::source_location::current()) {
  const auto flushed = [&] {
    for (auto* e : endpoint::all) e->net->flush();
    return read();
  };
  return run_until(io, flushed, expected, caller);
}

template <class Condition>
bool turn_until(asio::io_context& io, Condition holds, std::source_location caller = std::source_location::current()) {
  return turn_until_equal(io, true, holds, caller);
}

inline bytes frame(const std::string& text) {
  return wire::encode(wire::peer_frame{{}, wire::user_message{"c", text, boot_epoch(1), 1}});
}
inline std::string text_of(const bytes& body) {
  const auto e = wire::decode_peer(body);
  REQUIRE(e);
  return get<wire::user_message>(e->body).body;
}

/// Whether frames and datagrams get through both ways. Who dials speaks first, as nodes do.
inline bool talk(asio::io_context& io, endpoint& a, endpoint& b, std::uint64_t number = 1) {
  a.clear();
  b.clear();
  a.net->dial(dialled | number, b.at());
  turn_until(io, [&] { return !a.downs.empty() || !a.ups.empty(); });
  if (a.ups.empty()) return false;
  a.net->send(dialled | number, frame("to b"));
  a.net->send_datagram(b.at(), as_bytes("datagram"));
  turn_until(io, [&] { return !b.frames.empty() || !a.downs.empty(); });
  if (b.frames.empty()) return false;
  b.net->send(b.frames[0].first, frame("to a"));
  const auto said = std::pair(a.at(), to_bytes("datagram"));  // who knows of no keys hears something else as well
  return turn_until(io, [&] { return !a.frames.empty() && std::ranges::count(b.datagrams, said) > 0; }) &&
         text_of(b.frames[0].second) == "to b" && text_of(a.frames[0].second) == "to a";
}

inline asio::ip::tcp::socket stranger(asio::io_context& io, const endpoint& e) {
  asio::ip::tcp::socket s(io);
  s.connect({asio::ip::make_address(e.at().host), e.at().port});
  return s;
}

}  // namespace coterie::test
