// Client sessions on whole nodes: cached lock grants, deliveries, renewals and feature levels.
#include "services/clients/clients.hpp"
#include "catch.hpp"
#include "services/kv/protocol.hpp"
#include "services/locks/locks.hpp"
#include "services/locks/protocol.hpp"
#include "services/queues/queues.hpp"
#include "services/tokens/protocol.hpp"
#include "unit/engine/client_session.hpp"

using namespace coterie;
using namespace coterie::test;

TEST_CASE("clients: a node's grant refuses a client only while the node uses it") {
  const bool is_semaphore = GENERATE(false, true);
  const wire::client_acquire request{"l", "", true, is_semaphore, is_semaphore ? 2u : 0u};
  active_nodes w(3);
  client_session c(w);
  const auto fence = expect<wire::lock_granted>(w.ask(1, wire::acquire_lock{"l", "", {}})).fence;
  SECTION("it is in use") {
    CHECK(refusal(c.write(w, 2, request)) == (is_semaphore ? errc::bad_argument : errc::held));
  }
  SECTION("it is only cached") {
    expect<wire::done>(w.ask(1, wire::release_lock{"l", fence}));
    w.run(500ms);
    REQUIRE(caching_node(*w[2].look().machine, "l") == w.id(1));
    expect<wire::client_lock>(c.write(w, 2, request));
    w.run(1s);
    CHECK(c.renew(w, 0).locks.at(0).fence > fence);
  }
}

TEST_CASE("clients: a client's hold refuses the try-lock of every node, including the one that opened the session") {
  active_nodes w(3);
  client_session c(w);
  const auto held = expect<wire::client_lock>(c.write(w, 0, wire::client_acquire{"l", ""}));
  for (std::size_t i = 0; i < w.size(); ++i)
    for (const bool shared : {false, true})
      CHECK(refusal(w.ask(i, wire::acquire_lock{"l", "", 0ms, false, shared})) == errc::held);
  CHECK(expect<wire::client_lock>(c.write(w, 1, wire::client_release{"l", held.request})).fence == held.fence);
  CHECK(expect<wire::lock_granted>(w.ask(1, wire::acquire_lock{"l", "", 0ms})).fence > held.fence);
}

TEST_CASE("clients: a poll reads entries from the disk, and no node delivers known entries again") {
  active_nodes w(3);
  const std::vector<machine::queue_item> items{{"t", std::string(200'000, 'a')}, {"t", std::string(200'000, 'b')}};
  const auto ids = expect<wire::appended>(w.ask(0, wire::add_entries{"q", items})).ids;
  w.run(5s);
  REQUIRE(!queues_in(*w[1].look().machine).all().at("q").unsaved_text(ids.front()));
  client_session c(w);
  expect<wire::done>(c.write(w, 1, wire::client_work{{"q", 2}}));
  const auto first = expect<wire::client_state>(w.ask(1, c.own(wire::client_poll{})));
  REQUIRE(first.entries.size() == items.size());
  for (std::size_t i = 0; i < items.size(); ++i) CHECK(first.entries[i].entry.item.message == items[i].message);
  const auto second = expect<wire::client_state>(w.ask(2, c.own(wire::client_poll{first.index, first.deliveries, 1s})));
  CHECK(second.entries.empty());
  CHECK(second.deliveries == first.deliveries);
}

TEST_CASE("clients: renewals write nothing to the log, and keep a lock across a leader change") {
  active_nodes w(3);
  client_session c(w);
  const auto leader = *w.leader(), other = (leader + 1) % 3;
  const auto fence = expect<wire::client_lock>(c.write(w, leader, wire::client_acquire{"l", ""})).fence;
  const auto stay_idle = [&] {
    for (int i = 0; i < 6; ++i) {
      w.run(client_session::ttl / 3);
      CHECK(c.renew(w, other).locks.at(0).fence == fence);
    }
    return w[other].look().raft->last_index();
  };
  const auto settled = stay_idle();
  CHECK(stay_idle() == settled);
  w.kill(leader);
  stay_idle();

  const auto sent = w.now().steady;
  const auto valid = c.renew(w, other).valid;
  REQUIRE(w.run_until([&] { return locks_in(*w[other].look().machine).all().empty(); }));
  CHECK(w.now().steady > sent + valid);
  CHECK(is<wire::client_gone>(w.ask(other, c.own(wire::client_renew{}))));
}

TEST_CASE("clients: a session keeps its lock, work and fencing tokens through an outage of half its TTL") {
  constexpr auto outage = client_session::ttl / 2;
  active_nodes w(3);
  client_session c(w);
  const auto leader = *w.leader(), other = (leader + 1) % 3;
  const auto fence = expect<wire::client_lock>(c.write(w, leader, wire::client_acquire{"l", ""})).fence;
  expect<wire::appended>(w.ask(leader, wire::add_entries{"q", {{"t", "m"}}}));
  expect<wire::done>(c.write(w, leader, wire::client_work{{"q", 1}}));
  const auto polled = expect<wire::client_state>(w.ask(leader, c.own(wire::client_poll{})));
  REQUIRE(polled.deliveries.size() == 1);

  // In the worst case, the outage begins just before a renewal.
  const auto renewed = w.now().steady;
  const auto valid = c.renew(w, leader).valid;
  w.run(client_session::ttl / 3);
  SECTION("the client reaches no node") { w.run(outage); }
  SECTION("the leader fails") {
    w.kill(leader);
    w.run(outage);
  }
  SECTION("no node has a quorum") {
    for (const auto i : {leader, other}) w.cut(i);
    w.run(outage / 2);
    for (const auto i : {leader, other}) w.cut(i, false);
    w.run(outage / 2);
  }
  const auto state = c.renew(w, other);
  CHECK(w.now().steady < renewed + valid);  // The client's lease has not lapsed either.
  CHECK(state.locks.at(0).fence == fence);
  CHECK(state.stop.empty());
  CHECK(expect<wire::client_state>(w.ask(other, c.own(wire::client_poll{}))).deliveries == polled.deliveries);
}

TEST_CASE("a token's sessions are revoked when it is narrowed or expires, but not when it is widened") {
  active_nodes w(3);
  machine::token_record token{"web", std::string(64, 'a'), machine::role::write, {"shop", "bank"}, w.now().wall + 5s};
  REQUIRE(is<wire::done>(w.ask(0, wire::add_token{token})));
  auto opening = client_session::opening();
  opening.open.credential.token = machine::credential_of(token);
  const auto epoch = expect<wire::client_opened>(w.ask(1, opening)).session;
  const auto is_revoked = [&] { return clients_in(*w[2].look().machine).find(epoch)->revoked; };
  const auto change_to = [&](std::vector<std::string> prefixes) {
    token.names = std::move(prefixes);
    REQUIRE(is<wire::done>(w.ask(2, wire::add_token{token})));
  };
  change_to({"sh", "bank", "wiki"});
  change_to({});
  w.run(3s);
  CHECK(!is_revoked());

  SECTION("narrowed") { change_to({"shop"}); }
  SECTION("expired") { w.run(3s); }
  CHECK(is_revoked());
}
