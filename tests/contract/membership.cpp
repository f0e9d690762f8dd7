// Tests the membership watch of the C++ API.
#include <stdexcept>
#include <string>

#include "contract/hosts.hpp"

using namespace coterie;
using namespace coterie::test;

namespace {

member await_member_event(mailbox<member_event>& events, member_event_kind kind, const std::string& name) {
  for (;;)
    if (auto e = events.take(); e.kind == kind && e.member.name == name) return std::move(e.member);
}

}  // namespace

TEST_CASE("a membership watch reports the members and then their changes") {
  const bool gossip_only = GENERATE(false, true);
  hosts nodes(1, {.gossip_only = gossip_only});
  mailbox<member_event> events;
  const auto watch = nodes[0].watch_members([&](const member_event& e) { events.put(e); });
  const auto first = events.take();
  REQUIRE(first.kind == member_event_kind::snapshot);
  REQUIRE(first.members.size() == 1);
  CHECK(first.members[0].self);
  CHECK(first.members[0].leader == !gossip_only);
  CHECK(first.members[0].typed_state() == member_state::alive);
  CHECK(first.members[0].typed_role() == (gossip_only ? member_role::none : member_role::voter));

  const auto start_b = [&] { return start_node("b", nodes.home, {nodes[0].address()}, {.gossip_only = gossip_only}); };
  auto b = start_b();
  await_member_event(events, member_event_kind::joined, "b");
  REQUIRE(b.wait_ready(patience));
  b.set_tags({{"rack", "7"}});
  CHECK(await_member_event(events, member_event_kind::tags_changed, "b").tags.at("rack") == "7");
  b.stop();
  await_member_event(events, member_event_kind::failed, "b");
  b = start_b();
  await_member_event(events, member_event_kind::recovered, "b");
  REQUIRE(b.wait_ready(patience));
  if (!gossip_only) {  // Leaving needs the replicated log.
    std::error_code ec;
    // After a pause, the node refuses to leave until it hears from the leader again.
    eventually([&] { return b.leave(patience, ec), ec; }, other_than(errc::no_quorum));
    REQUIRE_FALSE(ec);
    CHECK(await_member_event(events, member_event_kind::left, "b").typed_state() == member_state::left);
  }

  nodes[0].stop();
  CHECK(code_of([&] { nodes[0].watch_members([](const member_event&) {}).detach(); }) == errc::closed);
}

TEST_CASE("a slow membership callback receives a snapshot in place of its backlog") {
  hosts nodes(1, {.gossip_only = true});
  mailbox<member_event> events;
  mailbox<bool> permits;
  const auto watch = nodes[0].watch_members([&](const member_event& e) {
    events.put(e);
    if (e.kind == member_event_kind::snapshot) permits.take();
    throw std::runtime_error("an exception does not end the subscription");
  });
  events.take();
  for (int i = 1; i <= 1'025; ++i) nodes[0].set_tags({{"n", std::to_string(i)}});
  nodes[0].members();  // The last change has been published when this returns.
  permits.put(true);
  const auto snapshot = events.take();
  CHECK(snapshot.members.at(0).tags.at("n") == "1025");
  for (const auto* value : {"x", "y"}) nodes[0].set_tags({{"n", value}});
  permits.put(true);
  for (const auto* value : {"x", "y"}) CHECK(events.take().member.tags.at("n") == value);
}

TEST_CASE("a callback may start a membership watch, and a watch may end itself") {
  hosts nodes(1, {.gossip_only = true});
  mailbox<std::string> calls;
  subscription inner;
  const auto outer = nodes[0].watch_members([&](const member_event& e) {
    if (e.kind != member_event_kind::snapshot) return calls.put(to_string(e.kind));
    inner = nodes[0].watch_members([&](const member_event&) {
      calls.put("inner");
      inner = {};
    });
  });
  CHECK(calls.take() == "inner");
  for (const auto* value : {"x", "y"}) {
    nodes[0].set_tags({{"n", value}});
    CHECK(calls.take() == "tags_changed");
  }
}
