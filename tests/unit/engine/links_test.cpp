// Which of the streams to a peer a node sends on, and what waits for one.
#include "kernel/links.hpp"
#include "catch.hpp"
#include "services/messages/protocol.hpp"
#include "wire/codec.hpp"

namespace {

using namespace coterie;
using namespace coterie::engine;

/// A node with a stream that it dialled to `peer`, and one that the peer dialled.
struct two_streams {
  options opt;
  std::vector<action> out;
  context ctx;
  links mine{ctx};
  node_id peer;
  stream_id dialled, accepted{1};

  two_streams(std::uint64_t self, std::uint64_t other) : peer{0, other} {
    ctx.opt = &opt;
    ctx.out = &out;
    ctx.self = {0, self};
    mine.dial({"10.0.0.2", 7400});
    dialled = std::get<dial>(out.front()).id;
    for (const auto id : {dialled, accepted}) {
      mine.on_up({id, id == dialled, {"10.0.0.2", 7400}});
      mine.bind(id, peer, boot_epoch{1});
    }
  }
  stream_id sends_on() {
    out.clear();
    REQUIRE(mine.send(peer, swim::stream_ping{}));
    return std::get<send_frame>(out.front()).id;
  }
};

/// A node that knows where `peer` is, and has no stream to it.
struct no_stream {
  options opt;
  std::vector<action> out;
  context ctx;
  links mine{ctx};
  const node_id peer{0, 2};
  const address at{"10.0.0.2", 7400};

  no_stream() {
    ctx.opt = &opt;
    ctx.out = &out;
    ctx.self = {0, 1};
    mine.learn(peer, at);
  }
  void publish(std::uint64_t seq, std::size_t size = 1) {
    mine.send(peer, wire::user_message{"c", std::string(size, 'x'), boot_epoch{1}, seq});
  }
  stream_id dialled() const { return std::get<dial>(out.front()).id; }
  /// The numbers of the messages that leave when that node says hello on that stream.
  std::vector<std::uint64_t> hello(stream_id id, node_id who) {
    mine.on_up({id, id == dialled(), at});
    const auto before = out.size();
    mine.bind(id, who, boot_epoch{1});
    std::vector<std::uint64_t> sent;
    for (auto i = before; i < out.size(); ++i) {
      const auto body = byte_view(std::get<send_frame>(out[i]).frame).subspan(wire::header_size);
      sent.push_back(get<wire::user_message>(wire::decode_peer(body)->body).seq);
    }
    return sent;
  }
};

}  // namespace

TEST_CASE("of two streams both ends send on the one that the lesser id dialled") {
  two_streams lesser(1, 2), greater(2, 1);
  CHECK(lesser.sends_on() == lesser.dialled);
  CHECK(greater.sends_on() == greater.accepted);
  // While that one is gone each has the other left.
  lesser.mine.on_down({lesser.dialled, false, "closed"});
  greater.mine.on_down({greater.accepted, false, "closed"});
  CHECK(lesser.sends_on() == lesser.accepted);
  CHECK(greater.sends_on() == greater.dialled);
}

TEST_CASE("messages of hosts wait for the dial that they cause, and no longer") {
  using numbers = std::vector<std::uint64_t>;
  const stream_id accepted{1};
  no_stream n;
  n.publish(1);
  n.mine.send(n.peer, swim::stream_ping{});
  n.publish(2);
  SECTION("they leave once, in order") {
    CHECK(n.hello(n.dialled(), n.peer) == numbers{1, 2});
    CHECK(n.hello(accepted, n.peer).empty());
  }
  SECTION("the other side was quicker") { CHECK(n.hello(accepted, n.peer) == numbers{1, 2}); }
  SECTION("the dial fails") {
    n.mine.on_down({n.dialled(), true, "refused"});
    CHECK(n.hello(accepted, n.peer).empty());
  }
  SECTION("the dial is given up") {
    n.mine.hang_up(n.dialled());
    CHECK(n.hello(accepted, n.peer).empty());
  }
  SECTION("another node is at that address") {
    CHECK(n.hello(n.dialled(), {0, 3}).empty());
    n.publish(3);
    CHECK(n.hello(accepted, n.peer).empty());
  }
  SECTION("16 MiB wait at most") {
    for (std::uint64_t seq = 3; seq < 30; ++seq) n.publish(seq, 1'000'000);
    CHECK(n.hello(n.dialled(), n.peer).size() == 2 + 16);
  }
}

TEST_CASE("events that were queued before a node hung up do not revive the stream") {
  no_stream n;
  n.publish(1);
  n.mine.hang_up(n.dialled());
  n.hello(n.dialled(), n.peer);
  CHECK(!n.mine.up(n.peer));
}
