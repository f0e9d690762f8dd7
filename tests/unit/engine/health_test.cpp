// Broken links, lag and the problems of other machines, as any node reports them.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "catch.hpp"
#include "services/journals/protocol.hpp"
#include "unit/engine/expect.hpp"
#include "unit/engine/nodes.hpp"

namespace {

using namespace coterie;
using namespace coterie::test;
using Catch::Matchers::ContainsSubstring;

/// `one` and `other` are followers, in the order of their names.
struct health_world : active_nodes {
  using active_nodes::active_nodes;
  const std::size_t lead = *leader(), one = lead == 0 ? 1 : 0, other = lead == 2 ? 1 : 2;

  wire::status_info status(std::size_t i) { return expect<wire::status_info>(ask(i, wire::get_status{})); }
  std::string warnings(std::size_t i) {
    auto all = status(i).warnings;
    std::erase_if(all, [](const std::string& w) { return w.find("--insecure") != std::string::npos; });
    return fmt::format("{}", fmt::join(all, "\n"));
  }
  wire::member_info member(std::size_t asked, std::size_t i) {
    return expect<wire::member_list>(ask(asked, wire::get_members{})).members.at(i);
  }
  void block_datagrams(std::function<bool(std::size_t from, std::size_t to)> is_blocked) {
    way = [is_blocked](std::size_t from, std::size_t to) -> duration { return is_blocked(from, to) ? 1h : 0s; };
  }
  void repair() {
    way = nullptr;
    lose = nullptr;
    run(30s);
    for (std::size_t i = 0; i < size(); ++i) CHECK(warnings(i).empty());
  }
};

}  // namespace

TEST_CASE("a healthy cluster has no warnings, broken links or lag, even across a restart") {
  health_world w(3);
  for (int second = 0; second < 60; ++second) {
    if (second == 20) w.restart(w.one);
    w.call(w.lead, wire::append_journal{"j", "", {{"t", "x"}}});
    w.run(1s);
    REQUIRE(w.warnings(w.other).empty());
  }
  for (std::size_t i = 0; i < 3; ++i) {
    CHECK(w.member(w.other, i).lag == 0u);
    CHECK(w.member(w.other, i).broken_links.empty());
  }
}

TEST_CASE("every node names UDP that is blocked in one direction") {
  health_world w(3);
  w.block_datagrams([&](auto from, auto to) { return from == w.one && to == w.other; });
  w.run(15s);
  const auto phrase = fmt::format("UDP from {} to {} is blocked", w.name(w.one), w.name(w.other));
  for (std::size_t i = 0; i < 3; ++i) {
    CHECK(w.warnings(i) == phrase + ": check that firewalls and routes pass UDP to " + w.address_of(w.other).str());
    const auto links = w.member(i, w.one).broken_links;
    REQUIRE(links.size() == 1);
    CHECK((links[0].to == w.name(w.other) && links[0].tcp && !links[0].udp && links[0].one_way));
    CHECK(links[0].text == phrase);
    CHECK(w.member(i, w.other).broken_links.empty());
  }
  CHECK(w.status(w.lead).may_fail == 1u);
  w.repair();
}

TEST_CASE("a cluster without any UDP gossips its broken links over TCP") {
  health_world w(3);
  w.block_datagrams([](auto, auto) { return true; });
  w.run(30s);
  CHECK_THAT(w.warnings(2), ContainsSubstring("UDP between a and b, c is blocked") &&
                                ContainsSubstring("UDP between b and c is blocked"));
}

TEST_CASE("a path that drops large packets is named, and its test does not disturb the cluster") {
  health_world w(3);
  const auto term = w.status(w.lead).term;
  w.lose = [&](auto, auto to, const wire::peer_message& m) {
    return to == w.one && wire::encode(wire::peer_frame{{}, m}).size() > 9'000;
  };
  w.run(25s);
  CHECK_THAT(w.warnings(w.other), ContainsSubstring(fmt::format(" to {} are lost (an MTU black hole)", w.name(w.one))));
  CHECK(w.status(w.lead).term == term);
  w.repair();
}

TEST_CASE("packet loss is named, but a short outage is not") {
  health_world w(3);
  w.block_datagrams([&](auto from, auto to) { return from == w.one && to == w.other; });
  w.run(5s);
  w.way = nullptr;
  w.run(5s);
  CHECK(w.warnings(w.lead).empty());
  rng random(1);
  w.block_datagrams([&](auto, auto to) { return to == w.one && random.chance(0.35); });
  w.run(30s);
  CHECK_THAT(w.warnings(w.lead), ContainsSubstring("many packets between " + w.name(w.one) + " and "));
  w.repair();
}

TEST_CASE("no voter is replaceable while the other two cannot reach each other") {
  const auto voters = GENERATE(3u, 5u);
  health_world w(voters);
  const auto is_cut = [&](auto from, auto to) {
    return (from == w.one && to == w.other) || (from == w.other && to == w.one);
  };
  w.block_datagrams(is_cut);
  w.lose = [&](auto from, auto to, const auto&) { return is_cut(from, to); };
  const auto at_once = expect<wire::replaceable_info>(w.ask(w.one, wire::get_replaceable{}));
  const auto pair = fmt::format("{} and {}", w.name(w.one), w.name(w.other));
  const auto spare = voters == 3 ? 0u : 1u;
  CHECK(at_once.may_fail == spare);
  CHECK(at_once.is == (spare > 0));
  if (spare == 0) CHECK_THAT(at_once.why, ContainsSubstring("cannot reach each other"));
  w.run(25s);
  CHECK(w.status(w.lead).may_fail == spare);
  CHECK_THAT(w.warnings(w.lead), Catch::Matchers::StartsWith("TCP and UDP between " + pair + " are blocked"));
  w.repair();
  CHECK(expect<wire::replaceable_info>(w.ask(w.one, wire::get_replaceable{})).may_fail == voters / 2);
}

TEST_CASE("a follower shows the lag of another member, whether that is slow or down") {
  health_world w(3);
  const bool is_down = GENERATE(false, true);
  w.run(2s);
  const auto before = w.status(w.one).applied;
  is_down ? w.kill(w.one) : w.hold_disk(w.one);
  for (int i = 0; i < 50; ++i) w.call(w.lead, wire::append_journal{"j", "", {{"t", "x"}}});
  w.run(15s);
  CHECK(w.member(w.other, w.one).lag == w.status(w.other).commit - before);
  CHECK(w.member(w.other, w.lead).lag == 0u);
  CHECK_THAT(w.warnings(w.other),
             ContainsSubstring(is_down ? w.name(w.one) + " cannot be reached"
                                       : "replication to " + w.name(w.one) + " is more than 10 s"));
  is_down ? w.restart(w.one) : w.release_disk(w.one);
  w.run(1min);  // The warning about a slow disk covers this long.
  w.repair();
  CHECK(w.member(w.other, w.one).lag == 0u);
}

TEST_CASE("other nodes repeat a machine's warnings with its name") {
  health_world w(3);
  for (const auto i : {0u, 1u}) w.tell(i, engine::local_warnings{{"x.pem expires soon"}});
  w.tell(w.one, engine::disk_space{true});
  w.run(3s);
  CHECK_THAT(w.warnings(2), ContainsSubstring("on a, b, x.pem expires soon"));
  CHECK_THAT(w.warnings(w.lead), ContainsSubstring("on " + w.name(w.one) + ", the disk is nearly full"));
  w.tell(1, engine::local_warnings{});
  w.tell(w.one, engine::disk_space{false});
  w.restart(0);
  w.repair();
}
