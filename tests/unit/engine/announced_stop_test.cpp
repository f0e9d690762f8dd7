// What a managed node asks of the engine: a stop that is announced and reversed, and the tags for status and reaping.
#include "catch.hpp"
#include "services/journals/protocol.hpp"
#include "services/locks/protocol.hpp"
#include "services/messages/protocol.hpp"
#include "unit/engine/client_session.hpp"
#include "unit/engine/expect.hpp"
#include "unit/engine/nodes.hpp"

namespace {

using namespace coterie;
using namespace coterie::test;

struct reloading_nodes : active_nodes {
  using active_nodes::active_nodes;
  void announce(std::size_t i, bool is_stopping) { REQUIRE(is<wire::done>(ask(i, wire::announce_stop{is_stopping}))); }
  bool writes(std::size_t i) { return is<wire::appended>(ask(i, wire::append_journal{"orders", "", {{"t", "m"}}})); }
  bool sees(std::size_t i, node_id other, swim::member_state state) {
    return run_until([&] { return (*this)[i].look().members->find(other)->state == state; });
  }
  wire::status_info status(std::size_t i) { return expect<wire::status_info>(ask(i, wire::get_status{})); }
  std::vector<std::string> warnings(std::size_t i) {
    auto all = status(i).warnings;
    std::erase_if(all, [](const std::string& text) { return text.find("--insecure") != std::string::npos; });
    return all;
  }
};

}  // namespace

TEST_CASE("a node that has announced its stop no longer leads, and may be killed, stopped or resumed") {
  reloading_nodes w(3);
  const auto first = *w.leader(), other = (first + 1) % 3;
  const auto id = w.id(first);
  w.announce(first, true);
  REQUIRE(w.sees(other, id, swim::member_state::stopping));
  w.run(3s);
  REQUIRE(!w.end_of(first));
  REQUIRE(w.leader().value_or(first) != first);
  const auto term = w.status(other).term;
  const auto* machine = w[other].look().machine;
  REQUIRE(machine->member(id)->stopped);
  REQUIRE(refusal(w.ask(first, wire::poll_cache{"c"})) == errc::closed);
  SECTION("killed") {
    w.kill(first);
    w.run(20s);
    CHECK(!machine->member(id)->failed);
  }
  SECTION("stopped") {
    CHECK(is<wire::done>(w.ask(first, wire::stop_node{})));
    CHECK(w.end_of(first)->how == engine::node_end::stopped);
  }
  SECTION("resumed") {
    w.announce(first, false);
    REQUIRE(w.sees(other, id, swim::member_state::alive));
    CHECK(is<wire::lock_granted>(w.ask(first, wire::acquire_lock{"l", "", {}})));
    w.run(2s);
    CHECK(!machine->member(id)->stopped);
    CHECK(w.warnings(other).empty());
    CHECK(expect<wire::replaceable_info>(w.ask(first, wire::get_replaceable{})).is);
  }
  CHECK(w.writes(other));
  CHECK(w.status(other).term == term);
}

TEST_CASE("voters that have all announced their stops keep a quorum, and one that resumes takes the lead") {
  reloading_nodes w(3);
  std::vector<engine::call_id> calls;
  for (std::size_t i = 0; i < 3; ++i) calls.push_back(w.call(i, wire::announce_stop{true}));
  w.run(1s);
  for (const auto call : calls) REQUIRE(is<wire::done>(w.answers(call).list.at(0)));
  const auto term = w.status(0).term;
  w.run(5s);
  REQUIRE(w.status(0).term == term);
  REQUIRE(w.status(0).quorum);
  const auto back = (*w.leader() + 1) % 3;
  w.announce(back, false);
  CHECK(w.writes(back));
  CHECK(w.run_until([&] { return w.leader() == back; }));
}

TEST_CASE("a node that has resumed detects failures again") {
  reloading_nodes w(2);
  const auto other = w.id(1);
  for (const bool is_stopping : {true, false}) w.announce(0, is_stopping);
  w.cut(1);
  CHECK(w.sees(0, other, swim::member_state::unreachable));
}

TEST_CASE("the session of a process that has exited ends at once, even after an announcement") {
  reloading_nodes w(3);
  const client_session client(w);
  const auto local = (*w.leader() + 1) % 3;
  w.announce(local, GENERATE(false, true));
  auto forged = client.own(wire::client_exited{});
  forged.client.credential = {2, 0};
  for (const auto& [request, remaining] : {std::pair(forged, 1u), {client.own(wire::client_exited{}), 0u}}) {
    w.call(local, request);
    w.run(200ms);
    CHECK(w[local].look().machine->client_sessions().size() == remaining);
  }
}

TEST_CASE("a node that holds a lock keeps it, and only hands over the lead") {
  reloading_nodes w(3);
  const auto first = *w.leader();
  const auto held = w.call(first, wire::acquire_lock{"l", "", {}});
  REQUIRE(w.run_until([&] { return !w.answers(held).list.empty(); }));
  w.announce(first, true);
  w.run(20s);
  CHECK(w.leader().value_or(first) != first);
  CHECK(w.status(first).ready);
  CHECK(!w.answers(held).over);
  CHECK(refusal(w.answers(held).list.back()) == std::nullopt);
}

TEST_CASE("a node that is asked to keep serving answers once it no longer leads") {
  reloading_nodes w(3);
  const auto first = *w.leader();
  const wire::announce_stop announcement{.is_stopping = true, .keeps_serving = true};
  const auto calls = {w.call(first, announcement), w.call(first, announcement)};
  for (const auto call : calls) {
    REQUIRE(w.run_until([&] { return !w.answers(call).list.empty(); }));
    CHECK(w.leader() != first);
  }
  CHECK(w.writes(first));
  CHECK(w.status(first).ready);
}

TEST_CASE("a node that keeps serving stays the leader if all other voters are stopping") {
  reloading_nodes w(3);
  const auto first = *w.leader();
  for (const std::size_t i : {1, 2}) w.announce((first + i) % 3, true);
  w.run(1s);
  const auto term = w.status(first).term;
  REQUIRE(is<wire::done>(w.ask(first, wire::announce_stop{.is_stopping = true, .keeps_serving = true})));
  w.run(1s);
  CHECK(w.status(first).term == term);
}

TEST_CASE("a node without peers keeps serving after an announcement") {
  reloading_nodes w(1);
  w.announce(0, true);
  CHECK(w.writes(0));
}

TEST_CASE("a real stop can be neither reversed nor repeated") {
  reloading_nodes w(3);
  REQUIRE(is<wire::lock_granted>(w.ask(0, wire::acquire_lock{"l", "", {}})));
  w.call(0, wire::stop_node{});
  CHECK(refusal(w.ask(0, wire::announce_stop{false})) == errc::unavailable);
  CHECK(refusal(w.ask(0, wire::stop_node{})) == errc::unavailable);
}

TEST_CASE("only a transient member that has stopped gracefully is removed after a minute") {
  engine::options o;
  o.voters.max_voters = 3;
  o.voters.standbys = 0;
  reloading_nodes w(3, o);
  const auto d = w.add("d");
  REQUIRE(w.run_until_active());
  const auto id = w.id(d);
  const bool is_transient = GENERATE(false, true), is_graceful = GENERATE(false, true);
  CAPTURE(is_transient, is_graceful);
  REQUIRE(is<wire::done>(w.ask(d, wire::set_tags{{{wire::transient_tag, is_transient ? "true" : "false"}}, {}})));
  w.run(1s);
  if (is_graceful) w.announce(d, true);
  w.kill(d);
  w.run(50s);
  CHECK(!w[0].look().machine->member(id)->removed);
  w.run(30s);
  CHECK(expect<wire::member_list>(w.ask(0, wire::get_members{})).members.size() ==
        (is_transient && is_graceful ? 3 : 4));
}

TEST_CASE("status names every outdated node, and how long a node has lacked a quorum") {
  reloading_nodes w(3);
  for (const auto& [i, obstacle] : {std::pair(0, "x"), {1, "y"}, {2, "x"}})
    REQUIRE(is<wire::done>(w.ask(i, wire::set_tags{{{wire::outdated_tag, obstacle}}, {}})));
  w.run(1s);
  CHECK(w.warnings(1) == std::vector<std::string>{"a, c are outdated, and wait for x: let the deploy finish",
                                                  "b is outdated, and waits for y: let the deploy finish"});
  CHECK(w.status(1).without_quorum_ms == 0);
  w.cut(1);
  w.run(20s);
  CHECK(w.status(1).without_quorum_ms / 5'000 == 3);
}

TEST_CASE("repeated announcements of a stop are not mistaken for packet loss") {
  reloading_nodes w(3);
  const auto leader = *w.leader(), reloading = (leader + 1) % 3;
  for (int i = 0; i < 5; ++i) {
    w.announce(reloading, true);
    w.run(1500ms);
    w.announce(reloading, false);
    w.run(3s);
  }
  CHECK(w.warnings(leader).empty());
  CHECK(w.status(leader).may_fail == 1u);
}
