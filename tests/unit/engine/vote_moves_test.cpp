// Whole nodes hand their votes on when they stop together, or when they are non-voters
// (docs/internals/consensus.md 1.4).
#include "catch.hpp"
#include "kernel/members/non_voters.hpp"
#include "services/journals/protocol.hpp"
#include "unit/engine/expect.hpp"

namespace {

using namespace coterie;
using namespace coterie::test;

engine::options with_voters(std::size_t count) {
  engine::options o;
  o.voters.max_voters = count;
  o.voters.stable_after = 1s;
  return o;
}

void make_non_voter(nodes& w, std::size_t i) {
  REQUIRE(is<wire::done>(w.ask(i, wire::set_tags{{{engine::non_voter_tag, "true"}}, {}})));
}

bool writes(nodes& w, std::size_t i) {
  return is<wire::appended>(w.ask(i, wire::append_journal{"orders", "", {{"t", "m"}}}));
}

}  // namespace

TEST_CASE("voters that stop together leave the quorum to the nodes that keep running") {
  using sizes = std::tuple<std::size_t, std::size_t, std::size_t>;
  const auto [members, voters, stopping] = GENERATE(sizes{7, 5, 4}, sizes{8, 5, 5}, sizes{7, 7, 4}, sizes{5, 3, 3});
  CAPTURE(members, voters, stopping);
  active_nodes w(members, with_voters(voters));
  w.run(3s);
  const auto conf = w[*w.leader()].look().raft->conf();
  REQUIRE(conf.voters.size() == voters);
  std::vector<std::size_t> going{*w.leader()}, staying;
  for (std::size_t i = 0; i < members; ++i)
    if (i != going[0]) (going.size() < stopping && conf.is_voter(w.id(i)) ? going : staying).push_back(i);
  for (const auto i : going) w.call(i, wire::stop_node{});
  for (const auto i : going) REQUIRE(w.run_until([&] { return w.end_of(i).has_value(); }, 2s));
  CHECK(writes(w, staying[0]));
}

TEST_CASE("non-voters give up their votes and the leadership, and may then crash together") {
  active_nodes w(3, with_voters(GENERATE(1u, 3u)));
  w.run(2s);
  const auto leader = *w.leader(), worker = (leader + 1) % 3, server = (leader + 2) % 3;
  make_non_voter(w, worker);
  make_non_voter(w, leader);
  w.run(4s);
  REQUIRE(w[server].look().raft->conf().members() == std::vector{w.id(server)});
  CHECK(writes(w, leader));
  CHECK(refusal(w.ask(server, wire::leave_cluster{})) == errc::unavailable);
  w.kill(leader);
  w.kill(worker);
  CHECK(writes(w, server));
}

TEST_CASE("a non-voter keeps its vote, with a warning, until a member can take it") {
  active_nodes w(1, with_voters(3));
  make_non_voter(w, 0);
  w.run(2s);
  CHECK(writes(w, 0));
  CHECK_THAT(expect<wire::status_info>(w.ask(0, wire::get_status{})).warnings.at(0),
             Catch::Matchers::ContainsSubstring("a is a non-voter but still has a vote"));
  const auto server = w.add("server");
  CHECK(w.run_until([&] { return w.leader() == server; }));
}

TEST_CASE("a stopping voter does not wait for a stalled standby that the quorum does not need") {
  active_nodes w(4, with_voters(3));
  w.run(3s);
  const auto leader = *w.leader();
  const auto conf = w[leader].look().raft->conf();
  std::size_t stopping = 0;
  for (std::size_t i = 0; i < w.size(); ++i) {
    if (conf.is_learner(w.id(i))) w.hold_disk(i);
    if (conf.is_voter(w.id(i)) && i != leader) stopping = i;
  }
  REQUIRE(writes(w, leader));
  w.run(2s);
  w.call(stopping, wire::stop_node{});
  CHECK(w.run_until([&] { return !w[leader].look().raft->conf().is_voter(w.id(stopping)); }, 1s));
}

TEST_CASE("a stopping voter does not wait for a standby whose disk is failing") {
  active_nodes w(4, with_voters(3));
  w.run(3s);
  const auto leader = *w.leader();
  const auto conf = w[leader].look().raft->conf();
  std::size_t stopping = 0;
  for (std::size_t i = 0; i < w.size(); ++i) {
    if (conf.is_learner(w.id(i))) w.fail_probes(i, "Input/output error");
    if (conf.is_voter(w.id(i)) && i != leader) stopping = i;
  }
  REQUIRE(w.run_until([&] {
    const auto status = expect<wire::status_info>(w.ask(stopping, wire::get_status{}));
    return std::ranges::any_of(status.conditions, [](const auto& c) { return c.is("disk_failing"); });
  }));
  w.call(stopping, wire::stop_node{}, 20s);
  CHECK(w.run_until([&] { return w.end_of(stopping).has_value(); }, 2s));
  CHECK(w[leader].look().raft->conf().voters == conf.voters);
}

TEST_CASE("a member that accepts no connections does not become a standby again and again") {
  auto options = with_voters(3);
  options.voters.standbys = 1;
  options.voters.dead_grace = 2s;
  active_nodes w(4, options);
  const std::size_t hidden = 4;
  w.behind_firewall = hidden;
  w.add("hidden");
  w.run_until_active();
  // Only this member is in a third zone, so a vote waits for it.
  for (std::size_t i = 0; i < w.size(); ++i)
    REQUIRE(is<wire::done>(w.ask(i, wire::set_tags{{{"zone", std::string(1, "xxyyz"[i])}}, {}})));
  const auto conf = [&] { return w[*w.leader()].look().raft->conf(); };
  w.run(20s);
  CHECK(!w.run_until([&] { return conf().contains(w.id(hidden)); }, 15s));
  w.behind_firewall.reset();
  CHECK(w.run_until([&] { return conf().is_voter(w.id(hidden)); }));
}

TEST_CASE("a standby whose disk has just hung does not replace a voter that the quorum needs") {
  auto options = with_voters(3);
  options.voters.dead_grace = 2s;
  active_nodes w(4, options);
  w.run(3s);
  const auto leader = *w.leader();
  const auto conf = w[leader].look().raft->conf();
  REQUIRE(conf.learners.size() == 1);
  std::vector<std::size_t> followers;
  for (std::size_t i = 0; i < w.size(); ++i) {
    if (conf.is_learner(w.id(i))) w.hold_disk(i);
    if (conf.is_voter(w.id(i)) && i != leader) followers.push_back(i);
  }
  w.hold_disk(followers[0]);
  REQUIRE(writes(w, leader));
  w.kill(followers[1]);
  w.run(6s);
  CHECK(w[leader].look().raft->conf() == conf);
  w.restart(followers[1]);
  CHECK(w.run_until([&] { return writes(w, leader); }));
}

TEST_CASE("the healthy standby gets the vote of a stopping voter, whichever condition impairs the other one") {
  const auto impaired_standby = GENERATE(0u, 1u);
  const bool is_disk_full = GENERATE(true, false), stops_leader = GENERATE(true, false);
  active_nodes w(5, with_voters(3));
  w.run(3s);
  const auto leader = *w.leader();
  std::vector<std::size_t> standbys, followers;
  for (std::size_t i = 0; i < w.size(); ++i)
    if (i != leader) (w[leader].look().raft->conf().is_voter(w.id(i)) ? followers : standbys).push_back(i);
  REQUIRE(standbys.size() == 2);
  const auto impaired = standbys[impaired_standby], healthy = standbys[1 - impaired_standby];
  if (is_disk_full)
    w.tell(impaired, engine::disk_space{true});
  else
    w.tell(impaired,
           engine::local_conditions{{{"newer_condition", wire::severity::critical, "node", {}, 0, "x", "y"}}});
  w.run(3s);
  w.call(stops_leader ? leader : followers[0], wire::stop_node{});
  w.run(5s);
  CHECK(w[healthy].look().raft->conf().is_voter(w.id(healthy)));
  CHECK(!w[healthy].look().raft->conf().is_voter(w.id(impaired)));
  CHECK(expect<wire::replaceable_info>(w.ask(healthy, wire::get_replaceable{})).is);
}
