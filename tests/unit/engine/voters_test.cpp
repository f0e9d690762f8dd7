// Which members vote (docs/internals/consensus.md 1.4), rule by rule, and that no sequence of choices ever loses a
// quorum.
#include <algorithm>
#include <map>

#include "catch.hpp"

#include "base/random.hpp"
#include "kernel/leader/succession.hpp"
#include "kernel/leader/voters.hpp"

using namespace coterie;
using namespace coterie::engine;

namespace {

node_id n(std::uint64_t i) { return {1, i}; }

std::vector<node_id> ids(std::initializer_list<std::uint64_t> list) {
  std::vector<node_id> r;
  for (const auto i : list) r.push_back(n(i));
  return r;
}

raft::configuration conf(std::initializer_list<std::uint64_t> voters,
                         std::initializer_list<std::uint64_t> learners = {}) {
  return {ids(voters), {}, ids(learners)};
}

/// A short form of a registered member's row.
struct voter_candidate {
  node_id id;
  std::string zone;
  bool living = false;
  duration alive_for{}, silent_for{};
  bool caught_up = false, follows = false, stopping = false;
  duration behind_for{}, distance{};
  bool active = true, reached = true, lead_zone = false, non_voter = false, is_impaired = false;
};

health_table table_of(const raft::configuration& now, node_id self, const std::vector<voter_candidate>& members) {
  health_table table{self, now};
  for (const auto id : now.members()) table.members[id].id = id;
  for (const auto& m : members) {
    auto& row = table.members[m.id] = {.id = m.id, .alive_for = m.alive_for, .zone = m.zone};
    row.state = m.living ? swim::member_state::alive : swim::member_state::unreachable;
    row.gossip_round_trip = m.distance;
    row.is_non_voter = m.non_voter;
    row.is_registered = true;
    row.has_session = m.follows;
    row.is_active = m.active;
    (m.living ? row.is_stopping : row.has_stopped) = m.stopping;
    row.responds = m.living;
    row.backlog = m.caught_up ? 1'000 : 1'001;
    row.silent_for = m.silent_for;
    row.behind_for = m.behind_for;
    if (m.is_impaired) row.impairment = "its disk is nearly full";
    if (m.reached) row.address = address_state::reached;
    if (m.lead_zone) table.lead_zone = m.zone;
  }
  return table;
}

voter_candidate fit(std::uint64_t i, std::string zone = {}) {
  return {n(i), std::move(zone), true, 1h, 0s, true, true};
}
voter_candidate dead(std::uint64_t i, duration silent, std::string zone = {}) {
  return {n(i), std::move(zone), false, 0s, silent, false};
}

std::vector<voter_candidate> fit_up_to(std::uint64_t count) {
  std::vector<voter_candidate> r;
  for (std::uint64_t i = 1; i <= count; ++i) r.push_back(fit(i));
  return r;
}

std::optional<raft::configuration> choose(const raft::configuration& now, const std::vector<voter_candidate>& members,
                                          bool may_swap = true, const voter_rules& rules = {}) {
  return choose_voters(table_of(now, n(1), members), {n(1), may_swap}, rules);
}

/// Applies choices until none is due.
raft::configuration settled(raft::configuration now, const std::vector<voter_candidate>& members,
                            const voter_rules& rules = {}) {
  for (int changes = 0; const auto next = choose(now, members, true, rules); ++changes) {
    REQUIRE(changes < 20);
    REQUIRE(next->well_formed());
    now = *next;
  }
  return now;
}

}  // namespace

TEST_CASE("voters are odd, five at most, and one of two") {
  const voter_rules rules;
  const std::vector<std::size_t> wanted = {1, 1, 1, 3, 3, 5, 5, 5, 5};
  for (std::size_t members = 0; members < wanted.size(); ++members) {
    CAPTURE(members);
    CHECK(wanted_voters(members, rules) == wanted[members]);
  }
  CHECK(wanted_voters(9, {7, 10s, 30s}) == 7);
}

TEST_CASE("a right configuration is left alone") {
  CHECK(!choose(conf({1, 2, 3}), fit_up_to(3)));
  CHECK(!choose(conf({1, 2, 3}, {4}), fit_up_to(4)));
  CHECK(!choose(conf({1, 2, 3, 4, 5}, {6, 7}), fit_up_to(7)));
}

TEST_CASE("distance decides between equals when all have a zone, and takes no vote away") {
  std::vector members{fit(1, "x"), fit(2, "y"), dead(3, 1min, "z"), fit(4, "z"), fit(5, "z"), fit(6, "x")};
  members[3].distance = 40ms;
  members[4].distance = 20ms;
  const auto now = conf({1, 2, 3}, {4, 5, 6});
  CHECK(choose(now, members, true, {3})->voters == ids({1, 2, 5}));  // 6 is nearest, in a zone that has a vote
  members[5].zone.clear();
  members[5].active = false;
  CHECK(choose(now, members, true, {3})->voters == ids({1, 2, 4}));
  members = {fit(1, "x"), fit(2, "y"), fit(3, "z"), fit(4, "z")};
  members[2].distance = 300ms;
  CHECK(!choose(conf({1, 2, 3}, {4}), members));
}

TEST_CASE("the zone that is to lead gets a standby, then one vote, of the zone with the most") {
  std::vector members{fit(1, "x"), fit(2, "y"), fit(3, "y"), fit(4, "x"), fit(5, "x"), fit(6, "z"), fit(7, "z")};
  members[5].lead_zone = members[6].lead_zone = true;
  const voter_rules rules{.max_voters = 3, .standbys = 1};
  CHECK(choose(conf({1, 2, 3}, {4}), members, false, rules) == conf({1, 2, 3}, {6}));
  CHECK(choose(conf({1, 2, 3}, {6}), members, true, rules)->voters == ids({1, 2, 6}));
  CHECK(!choose(conf({1, 2, 6}, {3}), members, true, rules));
}

TEST_CASE("a new member learns first, and votes when it is stable and has the log") {
  CHECK(choose(conf({1}), fit_up_to(2)) == conf({1}, {2}));
  // Growing from one to three takes both in one joint change.
  CHECK(choose(conf({1}, {2, 3}), fit_up_to(3)) == conf({1, 2, 3}));
  auto members = fit_up_to(3);
  members[1].alive_for = 9s;
  CHECK(!choose(conf({1}, {2, 3}), members));  // never two
  members[1] = fit(2);
  members[1].caught_up = false;
  CHECK(!choose(conf({1, 3}, {2}), members));
  members[1] = dead(2, 1s);
  CHECK(!choose(conf({1, 3}, {2}), members));
}

TEST_CASE("whoever still gets its first state is no standby yet: the leader would begin that anew") {
  auto members = fit_up_to(4);
  members[3].follows = false;
  CHECK(!choose(conf({1, 2, 3}), members));
  members[3].follows = true;
  CHECK(choose(conf({1, 2, 3}), members) == conf({1, 2, 3}, {4}));
  // One that is a standby stays it while its session is renewed.
  members[3].follows = false;
  CHECK(!choose(conf({1, 2, 3}, {4}), members));
}

TEST_CASE("a voter that left is made up for at once, in one change") {
  auto members = fit_up_to(6);
  members.erase(members.begin() + 2);
  CHECK(choose(conf({1, 2, 3, 4, 5}, {6}), members) == conf({1, 2, 4, 5, 6}));
}

TEST_CASE("shrinking members shrink the voters: the dead first, the leader never") {
  auto members = fit_up_to(4);
  CHECK(choose(conf({1, 2, 3, 4}), members) == conf({1, 2, 3}, {4}));
  members[1] = dead(2, 1s);
  CHECK(choose(conf({1, 2, 3, 4}), members) == conf({1, 3, 4}, {2}));
  CHECK(choose(conf({1, 2}), fit_up_to(2)) == conf({1}, {2}));
  // Of five one left: four stay, one of which goes in the same change.
  members = fit_up_to(4);
  CHECK(choose(conf({1, 2, 3, 4, 5}), members) == conf({1, 2, 3}, {4}));
}

TEST_CASE("a last voter that left gives its vote to whoever is made ready for it") {
  const auto members = std::vector{fit(2), fit(3)};
  const auto ready = choose(conf({1}), members);
  REQUIRE(ready);
  REQUIRE(ready->voters == ids({1}));
  REQUIRE(!ready->learners.empty());
  const auto given = choose(*ready, members);
  REQUIRE(given);
  REQUIRE(given->voters.size() == 1);
  REQUIRE(given->voters.front() != n(1));
}

TEST_CASE("a dead voter is exchanged when its grace is over") {
  auto members = fit_up_to(4);
  members[2] = dead(3, 29s);
  CHECK(!choose(conf({1, 2, 3}, {4}), members));
  members[2] = dead(3, 30s);
  CHECK(choose(conf({1, 2, 3}, {4}), members) == conf({1, 2, 4}, {3}));
  SECTION("not when gossip still sees it: only its word to the leader is lost") {
    members[2].living = true;
    CHECK(!choose(conf({1, 2, 3}, {4}), members));
  }
  SECTION("not when the leader still hears it: gossip is wrong") {
    members[2].silent_for = 0s;
    CHECK(!choose(conf({1, 2, 3}, {4}), members));
  }
  SECTION("not by one that is not fit") {
    members[3].alive_for = 1s;
    CHECK(!choose(conf({1, 2, 3}, {4}), members));
  }
  SECTION("not when a majority is gone: a minority changes nothing") {
    members[1] = dead(2, 60s);
    CHECK(!choose(conf({1, 2, 3}, {4}), members));
  }
}

TEST_CASE("one at a time of several dead ones") {
  auto members = fit_up_to(7);
  members[3] = dead(4, 60s);
  members[4] = dead(5, 60s);
  CHECK(choose(conf({1, 2, 3, 4, 5}, {6, 7}), members) == conf({1, 2, 3, 4, 6}, {5, 7}));
}

TEST_CASE("the number of voters follows who lives") {
  auto members = fit_up_to(5);
  members[3] = dead(4, 29s);
  CHECK(!choose(conf({1, 2, 3, 4, 5}), members));
  members[3] = dead(4, 60s);
  members[4] = dead(5, 29s);
  CHECK(!choose(conf({1, 2, 3, 4, 5}), members));
  SECTION("the only dead one of five goes with a living one, who is ready to vote again") {
    members[4] = fit(5);
    members[2].caught_up = false;
    CHECK(choose(conf({1, 2, 3, 4, 5}), members) == conf({1, 2, 5}, {3, 4}));
    CHECK(!choose(conf({1, 2, 5}, {3, 4}), members));
    // Unless somebody is about to take its vote.
    members.push_back(fit(6));
    members.back().alive_for = 1s;
    CHECK(!choose(conf({1, 2, 3, 4, 5}), members));
  }
  SECTION("two dead ones go together") {
    members[4] = dead(5, 30s);
    CHECK(choose(conf({1, 2, 3, 4, 5}), members) == conf({1, 2, 3}, {4, 5}));
    // They get their votes back together, too.
    CHECK(!choose(conf({1, 2, 3}, {4, 5}), members));
    members[3] = fit(4);
    CHECK(!choose(conf({1, 2, 3}, {4, 5}), members));
    members[4] = fit(5);
    CHECK(choose(conf({1, 2, 3}, {4, 5}), members) == conf({1, 2, 3, 4, 5}));
  }
  SECTION("never below three") {
    members = fit_up_to(3);
    members[2] = dead(3, 60s);
    CHECK(!choose(conf({1, 2, 3}), members));
  }
  SECTION("of an even number, as older versions made it, one") {
    CHECK(choose(conf({1, 2, 3, 4}), members) == conf({1, 2, 3}, {4}));
  }
  SECTION("four that live are made three, though a fifth is still a member") {
    members = fit_up_to(5);
    members[4] = dead(5, 60s);
    CHECK(choose(conf({1, 2, 3, 4}, {5}), members) == conf({1, 2, 3}, {4, 5}));
    // Unless that one is about to vote.
    members[4] = fit(5);
    members[4].alive_for = 1s;
    CHECK(!choose(conf({1, 2, 3, 4}, {5}), members));
  }
  SECTION("who is dead makes no room for more") {
    members = fit_up_to(7);
    for (const auto i : {3, 4, 5}) members[i] = dead(i + 1, 60s);
    CHECK(!choose(conf({1, 2, 3}, {4, 7}), members));
  }
}

TEST_CASE("who stops in order gives its vote to whoever keeps up") {
  auto members = fit_up_to(4);
  members[2].stopping = true;
  CHECK(choose(conf({1, 2, 3}, {4}), members, false) == conf({1, 2, 4}, {3}));
  SECTION("however young that is") {
    members[3].alive_for = 100ms;
    CHECK(choose(conf({1, 2, 3}), members) == conf({1, 2, 3}, {4}));
    CHECK(choose(conf({1, 2, 3}, {4}), members) == conf({1, 2, 4}, {3}));
  }
  SECTION("also when another one has died") {
    members[1] = dead(2, 3s);
    CHECK(choose(conf({1, 2, 3}, {4}), members) == conf({1, 2, 4}, {3}));
  }
  SECTION("it is fed until it has ended, beside two standbys") {
    members = fit_up_to(6);
    members[2].stopping = true;
    CHECK(choose(conf({1, 2, 4}, {3, 5}), members, false, {3}) == conf({1, 2, 4}, {3, 5, 6}));
  }
  SECTION("one that has ended waits for nobody: who takes its vote is to be stable") {
    members[2].living = false;
    CHECK(choose(conf({1, 2, 3}, {4}), members) == conf({1, 2, 4}, {3}));
    members[3].alive_for = 9s;
    CHECK(!choose(conf({1, 2, 3}, {4}), members));
  }
  SECTION("without anybody else it keeps it") {
    members.pop_back();
    CHECK(!choose(conf({1, 2, 3}), members));
  }
}

TEST_CASE("a voter that is far behind for long is exchanged") {
  auto members = fit_up_to(4);
  members[2].caught_up = false;
  members[2].behind_for = 29s;
  CHECK(!choose(conf({1, 2, 3}, {4}), members));
  members[2].behind_for = 30s;
  CHECK(choose(conf({1, 2, 3}, {4}), members) == conf({1, 2, 4}, {3}));
}

TEST_CASE("a vote needs an address where the leader gets an answer, and goes to active nodes first") {
  auto members = fit_up_to(5);
  members[2] = dead(3, 30s);
  members[3].reached = false;
  CHECK(!choose(conf({1, 2, 3}, {4}), {members.begin(), members.begin() + 4}));
  CHECK(choose(conf({1, 2, 3}, {4, 5}), members) == conf({1, 2, 5}, {3, 4}));
  members[3] = fit(4);
  members[3].active = false;
  CHECK(choose(conf({1, 2, 3}, {4, 5}), members) == conf({1, 2, 5}, {3, 4}));
}

TEST_CASE("an impaired member ranks last for a vote, but is neither excluded nor demoted") {
  auto members = fit_up_to(5);
  const voter_rules rules{.max_voters = 3};
  const auto next_voters = [&] { return choose(conf({1, 2, 3}, {4, 5}), members, true, rules).value().voters; };
  members[1].is_impaired = members[3].is_impaired = true;
  members.push_back(fit(6));
  CHECK(!choose(conf({1, 2, 3}, {4, 5}), members, true, rules));
  CHECK(choose(conf({1, 2, 3}), members, true, rules) == conf({1, 2, 3}, {5, 6}));
  members[2].stopping = true;
  members[4].active = false;
  members[4].alive_for = 1s;
  CHECK(next_voters() == ids({1, 2, 5}));
  members[4].is_impaired = true;
  CHECK(next_voters() == ids({1, 2, 4}));

  members = {fit(1, "x"), fit(2, "x"), fit(3, "y"), fit(4, "z"), fit(5, "z")};
  members[3].is_impaired = true;
  CHECK(next_voters() == ids({1, 3, 5}));
  members[4].is_impaired = true;
  CHECK(next_voters() == ids({1, 3, 4}));

  // The healthy standby must not give its zone the majority.
  members = {fit(1, "x"), fit(2, "y"), dead(3, 1min, "z"), fit(4, "z"), fit(5, "x")};
  members[3].is_impaired = true;
  CHECK(next_voters() == ids({1, 2, 4}));
  members[4].zone = "w";
  CHECK(next_voters() == ids({1, 2, 5}));
}

TEST_CASE("a demotion keeps the placement, and then the healthy and the near voters") {
  const auto now = conf({1, 2, 3, 4, 5});
  auto members = fit_up_to(4);
  members[1].is_impaired = true;
  CHECK(choose(now, members) == conf({1, 3, 4}, {2}));
  members = {fit(1, "x"), fit(2, "y"), fit(3, "z"), fit(4, "z")};
  members[1].is_impaired = true;
  members[2].distance = 40ms;
  CHECK(choose(now, members) == conf({1, 2, 4}, {3}));
  // Two votes go at once, and each zone keeps one.
  members = {fit(1, "x"), fit(2, "y"), fit(3, "y"), fit(4, "z"), fit(5, "z")};
  CHECK(choose(now, members, true, {3})->voters == ids({1, 2, 4}));
  // The preferred one of two zones needs only the majority.
  members = {fit(1, "x"), fit(2, "x"), fit(3, "x"), fit(4, "y"), fit(5, "y")};
  members[0].lead_zone = true;
  CHECK(choose(now, members, true, {3})->voters == ids({1, 2, 4}));
}

TEST_CASE("a passive or new standby gets a vote before one that would crowd a zone") {
  std::vector members{fit(1, "x"), fit(2, "y"), fit(3, "z"), fit(4, "x"), fit(5, "z")};
  members[2].stopping = true;
  SECTION("passive") { members[4].active = false; }
  SECTION("new") { members[4].alive_for = 1s; }
  CHECK(choose(conf({1, 2, 3}, {4, 5}), members, true, {3})->voters == ids({1, 2, 5}));
}

TEST_CASE("a move takes the vote of a voter that is down, behind or impaired before that of a healthy one") {
  std::vector members{fit(1, "x"), fit(2, "y"), fit(3, "y"), fit(4, "z")};
  const std::uint64_t weak = GENERATE(2, 3);
  SECTION("down") { members[weak - 1] = dead(weak, 1s, "y"); }
  SECTION("behind") { members[weak - 1].caught_up = false; }
  SECTION("impaired") { members[weak - 1].is_impaired = true; }
  CHECK(choose(conf({1, 2, 3}, {4}), members) == conf({1, 5 - weak, 4}, {weak}));
}

TEST_CASE("in a hurry, a stable member becomes a standby before a new one") {
  auto members = fit_up_to(5);
  members[2].stopping = true;
  members[3].alive_for = 1s;
  members[4].active = false;
  CHECK(choose(conf({1, 2, 3}), members, true, {.max_voters = 3, .standbys = 1}) == conf({1, 2, 3}, {5}));
}

TEST_CASE("the only vote passes to a healthy successor before an impaired one") {
  auto members = fit_up_to(3);
  members[1].is_impaired = true;
  const vote_plans plans{.best_leader = n(1), .successors = ids({2, 3})};
  CHECK(choose_voters(table_of(conf({1}, {2, 3}), n(1), members), plans, {1}) == conf({3}, {1, 2}));
}

TEST_CASE("a demotion keeps a voter that is behind before one that is stopping") {
  auto members = fit_up_to(4);
  members[1].stopping = true;
  members[2].caught_up = false;
  members[2].is_impaired = true;
  CHECK(choose(conf({1, 2, 3, 4, 5}), members)->voters == ids({1, 3, 4}));
}

TEST_CASE("of two voters that are far behind, the order decides which one is replaced") {
  std::vector members{fit(1, "x"), fit(2, "y"), fit(3, "z"), fit(4, "w")};
  for (const auto i : {1, 2}) {
    members[i].caught_up = false;
    members[i].behind_for = 1min;
  }
  const std::uint64_t weak = GENERATE(2, 3);
  SECTION("impaired") { members[weak - 1].is_impaired = true; }
  SECTION("in the standby's zone") { members[3].zone = members[weak - 1].zone; }
  CHECK(choose(conf({1, 2, 3}, {4}), members) == conf({1, 5 - weak, 4}, {weak}));
}

TEST_CASE("a third zone that joins late gets a vote") {
  std::vector members{fit(1, "x"), fit(2, "x"), fit(3, "x"), fit(4, "y"),
                      fit(5, "y"), fit(6, "y"), fit(7, "y"), fit(8, "z")};
  members.back().active = GENERATE(true, false);
  CHECK(settled(conf({1, 2, 3, 4, 5}, {6, 7}), members).voters == ids({1, 2, 4, 5, 8}));
}

TEST_CASE("standbys that cannot take a vote leave room for one that can") {
  auto members = fit_up_to(6);
  members[2] = dead(3, 1min);
  auto table = table_of(conf({1, 2, 3}, {4, 5}), n(1), members);
  const bool has_faulty_links = GENERATE(true, false);
  for (const auto id : ids({4, 5})) {
    if (has_faulty_links) {
      for (const auto voter : table.conf.voters) table.unreliable_links.push_back({{id, voter}, "", true});
    } else {
      table.members[id].backlog = 5'000;
      table.members[id].behind_for = 1min;
    }
  }
  const voter_rules rules{.max_voters = 3};
  table.conf = choose_voters(table, {n(1)}, rules).value();
  CHECK(table.conf == conf({1, 2, 3}, {4, 5, 6}));
  CHECK(choose_voters(table, {n(1)}, rules).value().voters == ids({1, 2, 6}));
}

TEST_CASE("a stopping voter does not count on a standby that cannot carry the log") {
  auto table = table_of(conf({1, 2, 3}, {4}), n(2), fit_up_to(4));
  CHECK(votes_can_move(table));
  for (const auto voter : table.conf.voters) table.unreliable_links.push_back({{n(4), voter}, "", true});
  CHECK(!votes_can_move(table));
}

TEST_CASE("two are kept ready, the others observe") {
  CHECK(choose(conf({1, 2, 3, 4, 5}), fit_up_to(9)) == conf({1, 2, 3, 4, 5}, {6, 7}));
  CHECK(choose(conf({1, 2, 3, 4, 5}, {6, 7, 8, 9}), fit_up_to(9)) == conf({1, 2, 3, 4, 5}, {6, 7}));
  auto members = fit_up_to(9);
  SECTION("those that are stay, however long others are alive") {
    members[7].alive_for = members[8].alive_for = 1s;
    CHECK(!choose(conf({1, 2, 3, 4, 5}, {8, 9}), members));
  }
  SECTION("who is not stable does not begin to be one") {
    for (std::size_t i = 5; i < 8; ++i) members[i].alive_for = 9s;
    CHECK(choose(conf({1, 2, 3, 4, 5}), members) == conf({1, 2, 3, 4, 5}, {9}));
  }
  SECTION("a dead one makes room, when its grace is over and there is another one") {
    members[5] = dead(6, 29s);
    CHECK(!choose(conf({1, 2, 3, 4, 5}, {6, 7}), members));
    members[5] = dead(6, 30s);
    CHECK(choose(conf({1, 2, 3, 4, 5}, {6, 7}), members) == conf({1, 2, 3, 4, 5}, {7, 8}));
    members.resize(7);
    CHECK(!choose(conf({1, 2, 3, 4, 5}, {6, 7}), members));
  }
  SECTION("none, if so wanted, but while a vote is missing") {
    voter_rules rules;
    rules.standbys = 0;
    CHECK(choose(conf({1, 2, 3, 4, 5}, {6, 7}), members, true, rules) == conf({1, 2, 3, 4, 5}));
    CHECK(choose(conf({1}), fit_up_to(4), true, rules) == conf({1}, {2, 3}));
    CHECK(choose(conf({1}, {2, 3}), fit_up_to(4), true, rules) == conf({1, 2, 3}));
    members[2] = dead(3, 30s);
    CHECK(choose(conf({1, 2, 3, 4, 5}), members, true, rules) == conf({1, 2, 3, 4, 5}, {6}));
    CHECK(choose(conf({1, 2, 3, 4, 5}, {6}), members, true, rules) == conf({1, 2, 4, 5, 6}));
  }
}

TEST_CASE("standbys are where voters are few") {
  std::vector<voter_candidate> members = {fit(1, "a"), fit(2, "a"), fit(3, "b"), fit(4, "a"), fit(5, "b"), fit(6, "c")};
  voter_rules rules;
  rules.max_voters = 3;
  CHECK(choose(conf({1, 2, 3}), members, false, rules) == conf({1, 2, 3}, {5, 6}));
  // One in a zone with half of the voters is of no use to spread them.
  CHECK(choose(conf({1, 2, 3}, {4, 5}), members, false, rules) == conf({1, 2, 3}, {5, 6}));
  CHECK(choose(conf({1, 2, 3}, {5, 6}), members, true, rules) == conf({1, 3, 6}, {2, 5}));
}

TEST_CASE("voters spread over zones") {
  std::vector<voter_candidate> members = {fit(1, "a"), fit(2, "a"), fit(3, "b"), fit(4, "b"), fit(5, "c"), fit(6, "c")};
  SECTION("the emptiest zone is filled first") {
    const auto next = choose(conf({1}, {2, 3, 5}), {fit(1, "a"), fit(2, "a"), fit(3, "b"), fit(5, "c")});
    CHECK(next == conf({1, 3, 5}, {2}));
  }
  SECTION("a zone with half of them gives one up") {
    members = {fit(1, "a"), fit(2, "a"), fit(3, "b"), fit(4, "c")};
    CHECK(choose(conf({1, 2, 3}, {4}), members) == conf({1, 3, 4}, {2}));
  }
  SECTION("two zones can't help it") {
    members = {fit(1, "a"), fit(2, "a"), fit(3, "b"), fit(4, "b")};
    CHECK(!choose(conf({1, 2, 3}, {4}), members));
  }
  SECTION("the leader stays") {
    members = {fit(1, "a"), fit(2, "a"), fit(3, "b"), fit(4, "c")};
    const auto next = choose_voters(table_of(conf({1, 2, 3}, {4}), n(2), members), {n(2)}, {});
    REQUIRE(next);
    CHECK(next->is_voter(n(2)));
    CHECK(!next->is_voter(n(1)));
  }
}

TEST_CASE("no vote moves between two zones while the third is down") {
  CHECK(!choose(conf({1, 2, 3}, {4, 5}), {fit(1, "a"), fit(2, "a"), fit(3, "b"), fit(4, "b"), dead(5, 1h, "c")}));
}

TEST_CASE("active members take the majority back from passive ones") {
  auto members = fit_up_to(8);
  for (std::size_t i = 3; i < 8; ++i) members[i].active = false;
  CHECK(choose(conf({1, 2, 4, 5, 6}, {3, 7}), members, false) == conf({1, 2, 3, 4, 5}, {6, 7}));
  CHECK(settled(conf({1, 4, 5, 6, 7}, {8}), members, {.standbys = 1}).voters == ids({1, 2, 3, 4, 5}));
  members[3].follows = false;  // its session has lapsed, which does not make it passive
  CHECK(!choose(conf({1, 2, 4, 5, 6}, {3, 7}), members));
}

TEST_CASE("the preferred one of two zones gets the majority") {
  std::vector members{fit(1, "a"), fit(2, "a"), fit(3, "a"), fit(4, "b"), fit(5, "b"), fit(6, "b"), fit(7, "b")};
  for (auto& m : members) m.lead_zone = m.zone == "a";
  CHECK(settled(conf({1, 4, 5, 6, 7}), members).voters == ids({1, 2, 3, 4, 5}));
  members.erase(members.begin() + 2);
  CHECK(settled(conf({1, 2, 4, 5, 6}), members).voters == ids({1, 2, 4}));
}

TEST_CASE("voters that stop together are replaced in one change") {
  auto members = fit_up_to(7);
  for (std::size_t i = 1; i < 5; ++i) members[i].stopping = true;
  CHECK(choose(conf({1, 2, 3, 4, 5}, {6, 7}), members) == conf({1, 2, 3, 6, 7}, {4, 5}));
}

TEST_CASE("non-voters are neither voters nor standbys") {
  auto members = fit_up_to(7);
  for (std::size_t i = 3; i < 7; ++i) members[i].non_voter = true;
  CHECK(settled(conf({1, 4, 5, 6, 7}), members) == conf({1, 2, 3}));
  members[2] = dead(3, 1h);
  CHECK(!choose(conf({1, 2, 3}), members));
}

TEST_CASE("votes come to rest for every mix of zones and roles") {
  for (std::uint64_t seed = 1; seed <= 2'000; ++seed) {
    CAPTURE(seed);
    rng r(seed);
    auto members = fit_up_to(5 + r.below(5));
    const auto zones = 1 + r.below(4), preferred = r.below(5);
    for (auto& m : members) {
      const auto zone = r.below(zones);
      m.active = r.chance(0.6);
      if (m.id > n(3) && r.chance(0.2)) m = dead(m.id.lo, 1h);
      m.zone = std::to_string(zone);
      m.lead_zone = zone == preferred;
      m.non_voter = m.id != n(1) && r.chance(0.2);
      m.is_impaired = (seed + m.id.lo) % 4 == 0;
    }
    const auto last =
        settled(conf({1, 2, 3, 4, 5}), members, {.max_voters = 3 + 2 * r.below(3), .standbys = r.below(3)});
    const auto living = std::ranges::count_if(members, [&](const auto& m) { return m.living && last.is_voter(m.id); });
    REQUIRE(static_cast<std::size_t>(living) > last.voters.size() / 2);
  }
}

TEST_CASE("no sequence of failures and choices loses a quorum or stops short") {
  for (std::uint64_t seed = 1; seed <= 300; ++seed) {
    CAPTURE(seed);
    rng r(seed);
    auto now = conf({1, 2, 3});
    std::map<node_id, voter_candidate> members;
    for (std::uint64_t i = 1; i <= 3; ++i) members[n(i)] = fit(i);
    std::uint64_t next_id = 4;
    const auto list = [&] {
      std::vector<voter_candidate> v;
      for (const auto& [id, m] : members) v.push_back(m);
      return v;
    };
    const auto living = [&](const std::vector<node_id>& voters) {
      return std::ranges::count_if(voters, [&](auto id) { return members.contains(id) && members[id].living; });
    };
    for (int step = 0; step < 60; ++step) {
      const auto what = r.below(4);
      const auto who = std::next(members.begin(), static_cast<std::ptrdiff_t>(r.below(members.size())))->first;
      if (what == 0 && members.size() < 9) {
        members[n(next_id)] = fit(next_id, std::string(1, static_cast<char>('a' + r.below(3))));
        ++next_id;
      } else if (what == 1 && who != n(1) && members.size() > 1) {
        members.erase(who);
      } else if (what == 2 && who != n(1)) {
        // No more than a minority dies before something is done about it.
        members[who].living = members[who].caught_up = false;
        members[who].silent_for = 60s;
        if (static_cast<std::size_t>(living(now.voters)) <= now.voters.size() / 2) members[who] = fit(who.lo);
      } else {
        members[who] = fit(who.lo, members[who].zone);
      }
      if (static_cast<std::size_t>(living(now.voters)) <= now.voters.size() / 2)
        break;  // as after too many left at once
      int changes = 0;
      for (; changes < 20; ++changes) {
        const auto next = choose(now, list());
        if (!next) break;
        REQUIRE(next->well_formed());
        REQUIRE(next->is_voter(n(1)));
        const auto missing = wanted_voters(members.size(), {}) - static_cast<std::size_t>(living(next->voters));
        REQUIRE(next->learners.size() <= std::max<std::size_t>(2, missing));
        // Only a standby gets a vote.
        for (const auto id : next->voters) REQUIRE(now.contains(id));
        REQUIRE(static_cast<std::size_t>(living(next->voters)) > next->voters.size() / 2);
        now = *next;
      }
      REQUIRE(changes < 20);
    }
  }
}
