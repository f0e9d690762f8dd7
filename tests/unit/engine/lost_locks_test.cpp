// Holds that end without their holder's request.
#include "catch.hpp"
#include "services/journals/protocol.hpp"
#include "services/locks/protocol.hpp"
#include "unit/engine/client_session.hpp"

namespace {

using namespace coterie;
using namespace coterie::test;

struct locking_nodes : active_nodes {
  locking_nodes() : active_nodes(3) {}

  std::size_t leading = leader().value(), holder = (leading + 1) % 3, other = (leading + 2) % 3;
  engine::call_id hold;

  std::uint64_t acquire(const wire::acquire_lock& request = {"import", "nightly", {}}) {
    hold = call(holder, request);
    REQUIRE(run_until([&] { return !answers(hold).list.empty(); }));
    return expect<wire::lock_granted>(answers(hold).list.front()).fence;
  }
  std::size_t lines(std::string_view text) const { return logged(0, text) + logged(1, text) + logged(2, text); }
};

}  // namespace

TEST_CASE("one node logs and counts a lost lock, with its holder and the cause") {
  locking_nodes w;
  wire::acquire_lock request{"import", "nightly", {}};
  request.shared = GENERATE(false, true);
  request.delay = GENERATE(0s, 2s);
  const auto fence = w.acquire(request);
  auto reporter = w.leading;
  std::string holder = "the node " + nodes::name(w.holder), cause;
  SECTION("its node is partitioned") {
    w.cut(w.holder);
    cause = "its session expired";
  }
  SECTION("it is broken") {
    expect<wire::done>(w.ask(w.other, wire::break_lock{"import", fence}));
    cause = "an operator broke it";
  }
  SECTION("an operator releases it") {
    expect<wire::done>(w.ask(w.holder, wire::release_lock{.name = "import", .fence = fence, .by_operator = true}));
    reporter = w.holder;
    holder = "a caller on this node";
    cause = "an operator broke it";
  }
  SECTION("its node stops") {
    w.call(w.holder, wire::stop_node{});
    REQUIRE(w.run_until([&] { return w.answers(w.hold).over; }));
    w.call(w.holder, wire::release_lock{"import", fence});
    reporter = w.holder;
    holder = "a caller on this node";
    cause = "the node is stopping or passive";
  }
  SECTION("its caller is gone") {
    w.cancel(w.holder, w.hold);
    REQUIRE(w.run_until([&] { return w.counted(w.holder, "locks.lost") > 0; }));
    // An operator who ends the lock delay causes no second loss.
    const auto released = w.ask(w.holder, wire::release_lock{.name = "import", .fence = fence, .by_operator = true});
    CHECK(is<wire::done>(released) == (request.delay > 0s));
    reporter = w.holder;
    holder = "a caller on this node";
    cause = "it disconnected without a release";
  }
  w.run(12s);
  CHECK(w.logged(reporter, holder + " lost the lock 'import' (label 'nightly'), because " + cause) == 1);
  CHECK(w.lines("[lock_lost]") == 1);
  for (std::size_t i = 0; i < w.size(); ++i) CHECK(w.counted(i, "locks.lost") == (i == reporter ? 1 : 0));
}

TEST_CASE("a client's locks are lost at every end of its session, except a deliberate close") {
  locking_nodes w;
  client_session client(w);
  for (const auto* name : {"a", "b"}) expect<wire::client_lock>(client.write(w, 0, wire::client_acquire{name, ""}));
  client.header.seq = client.header.ack = {};
  std::string cause = "its session expired";
  SECTION("it falls silent") {}
  SECTION("it closes its lapsed session") { w.call(0, client.own(wire::client_close{{.lapsed = true}})); }
  SECTION("it exits") {
    w.call(0, client.own(wire::client_exited{}));
    cause = "its process exited";
  }
  SECTION("it closes") {
    w.call(0, client.own(wire::client_close{}));
    cause.clear();
  }
  w.run(20s);
  CHECK(w.lines("the instance 'web' of 'shop' lost the locks 'a', 'b', because " + cause) == (cause.empty() ? 0 : 1));
  CHECK(w.counted(w.leading, "locks.lost") == (cause.empty() ? 0 : 2));
}

TEST_CASE("a lock that was lost in an outage is logged when the quorum returns") {
  locking_nodes w;
  w.acquire();
  for (const bool is_cut : {true, false}) {
    for (std::size_t i = 0; i < w.size(); ++i) w.cut(i, is_cut);
    w.run(12s);
  }
  CHECK(w.lines("lost the lock 'import' (label 'nightly'), because its session expired") == 1);
}

TEST_CASE("a released lock is not lost, even if its node stops with the cached grant") {
  locking_nodes w;
  expect<wire::done>(w.ask(w.holder, wire::release_lock{"import", w.acquire()}));
  w.way = [](std::size_t, std::size_t) { return 1h; };  // Gossip does not announce the stop.
  expect<wire::done>(w.ask(w.holder, wire::stop_node{}));
  w.run(12s);
  CHECK(w.lines("[lock_lost]") == 0);
}

TEST_CASE("the lines about lost locks are limited, and the metric counts all of them") {
  locking_nodes w;
  for (int i = 0; i < 30; ++i) expect<wire::done>(w.ask(w.other, wire::break_lock{"import", w.acquire()}));
  CHECK(w.lines("[lock_lost]") == 10);
  CHECK(w.counted(w.leading, "locks.lost") == 30);
}

TEST_CASE("a node whose disk hangs keeps a held lock, and does not block one that it never learns of") {
  locking_nodes w;
  const bool holds = GENERATE(true, false);
  if (holds) w.acquire();
  w.hold_disk(w.holder);
  for (int i = 0; i < 100; ++i) expect<wire::appended>(w.ask(w.other, wire::append_journal{"j", "", {{"t", "m"}}}));
  if (!holds) w.hold = w.call(w.holder, wire::acquire_lock{"import", "", {}});
  w.run(1s);
  CHECK(is<wire::lock_granted>(w.ask(w.other, wire::acquire_lock{"import", "", {}}, 60s)) == !holds);
  if (holds) CHECK(!w.answers(w.hold).over);
  w.release_disk(w.holder);
  CHECK(w.run_until([&] { return w.active(w.holder); }));
}
