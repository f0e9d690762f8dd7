// Two nodes with the setting transfer-vote-on-stop, and what the status says when the only voter is missing.
#include "catch.hpp"
#include "services/clients/protocol.hpp"
#include "services/journals/protocol.hpp"
#include "services/locks/protocol.hpp"
#include "unit/engine/expect.hpp"
#include "unit/engine/nodes.hpp"

namespace {

using namespace coterie;
using namespace coterie::test;
using Catch::Matchers::ContainsSubstring;

engine::options pair_options(bool transfers) {
  engine::options o;
  o.transfer_vote_on_stop = transfers;
  o.data_directory = "/srv/my data/";
  return o;
}

/// `voter` and `standby` are the roles at the beginning.
struct node_pair : active_nodes {
  explicit node_pair(bool transfers = true, duration age = 15s) : active_nodes(2, pair_options(transfers)) { run(age); }
  const std::size_t voter = *leader(), standby = 1 - voter;

  const raft::configuration& conf(std::size_t i) const { return (*this)[i].look().raft->conf(); }
  bool votes_alone(std::size_t i) const { return !conf(i).joint() && conf(i).voters == std::vector{id(i)}; }
  bool writes(std::size_t i) { return is<wire::appended>(ask(i, wire::append_journal{"orders", "", {{"t", "m"}}})); }
  void stop(std::size_t i) { REQUIRE(is<wire::done>(ask(i, wire::stop_node{}, 5'100ms))); }
  void announce(std::size_t i, bool is_stopping) { REQUIRE(is<wire::done>(ask(i, wire::announce_stop{is_stopping}))); }
  void passivate(std::size_t i) { REQUIRE(is<wire::done>(ask(i, wire::passivate_node{}))); }
  void activate(std::size_t i) { REQUIRE(is<wire::done>(ask(i, wire::activate_node{}))); }
  bool transfers(std::size_t asked, std::size_t to) {
    return is<wire::done>(ask(asked, wire::transfer_leadership{name(to)}));
  }
  bool gets_vote(std::size_t i) {
    return run_until([&] { return votes_alone(i) && leader() == i; }, 3s);
  }
  bool keeps_vote(std::size_t i) {
    return !run_until([&] { return !votes_alone(i); }, 5s);
  }
  void open_instance(std::size_t i, const std::string& instance) {
    expect<wire::client_opened>(
        ask(i, wire::client_open{{.credential = {++last_key, 0}, .instance = {"shop", instance}, .ttl = 60s}}));
  }
  void passivate_instance(const std::string& instance) {
    REQUIRE(is<wire::done>(ask(voter, wire::set_instance_state{{{"shop", instance}, true}})));
  }
  std::uint64_t last_key = 0;
  wire::replaceable_info replaceable(std::size_t i) {
    return expect<wire::replaceable_info>(ask(i, wire::get_replaceable{}));
  }
  wire::conditions conditions(std::size_t i) {
    return expect<wire::status_info>(ask(i, wire::get_status{})).conditions;
  }
  wire::condition condition(std::size_t i, wire::condition_code code) {
    for (auto& c : conditions(i))
      if (c.is(code)) return c;
    return {};
  }
  void run_without_warnings(duration d, std::string_view except = "") {
    for (const auto end = now().steady + d; now().steady < end; run(50ms))
      for (const std::size_t i : {0, 1})
        for (const auto& c : end_of(i) ? wire::conditions() : conditions(i))
          if (c.level != wire::severity::notice && !c.is("unencrypted") && c.code != except)
            FAIL(c.code << ": " << c.summary);
  }
  /// Loses all Raft messages from the first configuration entry on that is joint, or is not.
  void interrupt_transfer(bool at_joint, bool& has_begun) {
    lose = [at_joint, &has_begun](std::size_t, std::size_t, const wire::peer_message& m) {
      const auto* message = get_if<raft::message>(&m);
      if (const auto* append = message != nullptr ? std::get_if<raft::append_request>(&message->body) : nullptr)
        for (const auto& e : append->entries)
          has_begun |= e.kind == raft::entry_kind::configuration && e.conf.joint() == at_joint;
      return has_begun && (message != nullptr || holds_alternative<wire::fetched>(m));
    };
  }
};

}  // namespace

TEST_CASE("a pair restarts in turn, and shows nothing worse than a notice") {
  node_pair w;
  for (const auto i : {w.voter, w.standby, w.voter}) {
    REQUIRE(w.condition(1 - i, "sole_voter").subjects == std::vector{w.name(i)});
    REQUIRE(w.replaceable(1 - i).is);
    CHECK(w.replaceable(i).may_fail == 0);
    const auto id = w.id(i);
    w.call(i, wire::stop_node{});
    w.run_without_warnings(1s);
    REQUIRE(w.end_of(i));
    CHECK(!w[1 - i].look().machine->has_session(id));
    CHECK(w.writes(1 - i));
    w.run_without_warnings(18s);
    w.run_without_warnings(7s, "only_copy");
    CHECK_THAT(w.replaceable(1 - i).why, ContainsSubstring("no other member is ready to take its vote"));
    w.restart(i);
    w.run_without_warnings(2s, "only_copy");
    CHECK(w.condition(1 - i, "only_copy").code.empty());
  }
}

TEST_CASE("a standby with a full disk does not take the vote") {
  node_pair w;
  w.tell(w.standby, engine::disk_space{true});
  w.run(2s);
  CHECK(!w.replaceable(w.voter).is);
  const auto voter = w.id(w.voter);
  w.call(w.voter, wire::stop_node{}, 20s);
  CHECK(w.run_until([&] { return w.end_of(w.voter).has_value(); }, 2s));
  CHECK(w.conf(w.standby).voters == std::vector{voter});
}

TEST_CASE("a stop without a timeout ends although nobody takes the vote") {
  node_pair w;
  w.hold_disk(w.standby);
  w.call(w.voter, wire::stop_node{}, std::chrono::milliseconds::max());
  CHECK(!w.run_until([&] { return w.end_of(w.voter).has_value(); }, 2s));
  CHECK(w.run_until([&] { return w.end_of(w.voter).has_value(); }, 29s));
}

TEST_CASE("without the setting, the only voter keeps its vote") {
  node_pair w(false);
  CHECK(w.condition(w.voter, "sole_voter").code.empty());
  CHECK(!w.replaceable(w.voter).is);
  CHECK(!w.transfers(w.voter, w.standby));
  w.passivate(w.voter);
  CHECK(w.keeps_vote(w.voter));
  w.stop(w.voter);
  CHECK(!w.writes(w.standby));
}

TEST_CASE("an operator moves the only vote from either node") {
  node_pair w(true, GENERATE(0s, 15s));
  const std::size_t asked = GENERATE(0, 1);
  for (const auto to : {w.standby, w.voter, w.voter, w.standby}) {
    REQUIRE(w.transfers(asked, to));
    CHECK(w.votes_alone(to));
  }
  CHECK(w.keeps_vote(w.standby));
  w.kill(w.voter);
  CHECK(w.writes(w.standby));
}

TEST_CASE("the only vote follows the active node") {
  node_pair w;
  w.passivate(w.voter);
  REQUIRE(w.gets_vote(w.standby));
  w.passivate(w.standby);
  CHECK(w.keeps_vote(w.standby));
  w.activate(w.voter);
  REQUIRE(w.gets_vote(w.voter));
  // The vote returns to the active node after its restart.
  w.stop(w.voter);
  w.restart(w.voter);
  REQUIRE(w.run_until([&] { return w.active(w.voter); }));
  REQUIRE(w.gets_vote(w.voter));
  w.kill(w.standby);
  CHECK(w.writes(w.voter));
}

TEST_CASE("the only vote leaves a machine whose instances are all passive") {
  node_pair w;
  for (const auto* instance : {"web", "worker"}) w.open_instance(w.voter, instance);
  w.open_instance(w.standby, "other");
  w.passivate_instance("web");
  CHECK(w.keeps_vote(w.voter));
  w.passivate_instance("worker");
  CHECK(w.gets_vote(w.standby));
  w.passivate_instance("other");
  CHECK(w.keeps_vote(w.standby));
}

TEST_CASE("a cold standby that runs as a passive node leaves the vote to the machine with the application") {
  node_pair w;
  w.passivate(w.standby);
  w.open_instance(w.voter, "web");
  w.passivate_instance("web");
  CHECK(w.keeps_vote(w.voter));
  w.kill(w.standby);
  CHECK(w.writes(w.voter));
}

TEST_CASE("an operator moves the only vote away from a failing disk, and it does not return there") {
  node_pair w;
  w.passivate(w.standby);
  w.fail_probes(w.voter, "No space left on device");
  REQUIRE(w.run_until([&] { return !w.condition(w.standby, "disk_failing").code.empty(); }));
  REQUIRE(w.transfers(w.standby, w.standby));
  CHECK(!w.transfers(w.voter, w.voter));
  CHECK(w.keeps_vote(w.standby));
}

TEST_CASE("a voter that is paused at the beginning of its stop still transfers its vote") {
  node_pair w;
  w.call(w.voter, wire::stop_node{});
  w.pass(2'600ms);
  REQUIRE(w.run_until([&] { return w.end_of(w.voter).has_value(); }, 2'400ms));
  CHECK(w.writes(w.standby));
}

TEST_CASE("a passive voter that an operator has chosen keeps its vote until the roles change") {
  node_pair w;
  w.passivate(w.standby);
  REQUIRE(w.transfers(GENERATE(0, 1), w.standby));
  CHECK(w.keeps_vote(w.standby));
  w.activate(w.standby);
  w.run(1s);
  w.passivate(w.standby);
  CHECK(w.gets_vote(w.voter));
}

TEST_CASE("a running voter keeps its vote if its partner is not fit to take it") {
  node_pair w;
  SECTION("it has just been cut off") { w.cut(w.standby); }
  SECTION("it has announced its stop") { w.announce(w.standby, true); }
  SECTION("its disk does not keep up") { w.hold_disk(w.standby); }
  SECTION("its disk is full") {
    w.tell(w.standby, engine::disk_space{true});
    w.run(2s);
  }
  w.passivate(w.voter);
  CHECK(!w.transfers(w.voter, w.standby));
  CHECK(w.votes_alone(w.voter));
  CHECK(w.writes(w.voter));
}

TEST_CASE("a standby does not take the vote of a passive voter that has crashed") {
  node_pair w;
  w.passivate(w.standby);
  w.passivate(w.voter);
  w.kill(w.voter);
  w.call(w.standby, wire::activate_node{});
  CHECK(!w.transfers(w.standby, w.standby));
  CHECK(!w.conf(w.standby).is_voter(w.id(w.standby)));
}

TEST_CASE("the vote does not return to an active node that may be about to be killed") {
  node_pair w;
  w.passivate(w.standby);
  REQUIRE(is<wire::done>(w.ask(w.voter, wire::announce_stop{.is_stopping = true, .keeps_serving = true})));
  CHECK(w.keeps_vote(w.standby));
  if (GENERATE(true, false))
    w.announce(w.voter, false);
  else
    w.run(55s);
  CHECK(w.gets_vote(w.voter));
}

TEST_CASE("a member that has only just joined takes the only vote") {
  node_pair w(true, 0s);
  w.stop(w.voter);
  CHECK(w.writes(w.standby));
}

TEST_CASE("the only voter keeps its vote if its partner is not fit to take it") {
  node_pair w;
  SECTION("it has just been cut off") { w.cut(w.standby); }
  SECTION("it has stopped") { w.stop(w.standby); }
  SECTION("it has announced its stop") { w.announce(w.standby, true); }
  SECTION("it is a non-voter") {
    REQUIRE(is<wire::done>(w.ask(w.standby, wire::set_tags{{{wire::non_voter_tag, "true"}}, {}})));
    w.run(1s);
  }
  SECTION("its disk does not keep up") { w.hold_disk(w.standby); }
  w.stop(w.voter);
  if (!w.end_of(w.standby)) w.kill(w.standby);
  w.restart(w.voter);
  CHECK(w.writes(w.voter));
}

TEST_CASE("after both nodes have stopped, one starts alone, and the other one names it") {
  node_pair w;
  const auto delay = GENERATE(range(0, 300, 20));
  CAPTURE(delay);
  w.call(w.voter, wire::stop_node{});
  w.run(delay * 1ms);
  w.call(w.standby, wire::stop_node{});
  REQUIRE(w.run_until([&] { return w.end_of(0) && w.end_of(1); }, 5s));
  const std::size_t last = w.votes_alone(0) ? 0 : 1;
  w.restart(1 - last);
  w.run(6s);
  const auto down = w.condition(1 - last, "sole_voter_down");
  CHECK_THAT(down.summary, ContainsSubstring(w.name(last) + " is down or cut off, and was the only voter when"));
  w.kill(1 - last);
  w.restart(last);
  CHECK(w.writes(last));
}

TEST_CASE("a pair recovers from an interrupted transfer when both nodes run again") {
  node_pair w;
  const bool at_joint = GENERATE(true, false), crashes = GENERATE(true, false), voter_first = GENERATE(true, false);
  CAPTURE(at_joint, crashes, voter_first);
  REQUIRE(w.writes(w.voter));
  bool has_begun = false;
  w.interrupt_transfer(at_joint, has_begun);
  w.call(w.voter, wire::stop_node{});
  REQUIRE(w.run_until([&] { return has_begun; }));
  if (crashes) w.kill(w.voter);
  REQUIRE(w.run_until([&] { return w.end_of(w.voter) || crashes; }, 5s));
  w.kill(w.standby);
  w.lose = nullptr;
  const auto first = voter_first ? w.voter : w.standby;
  w.restart(first);
  w.run(6s);
  CHECK_THAT(w.condition(first, "sole_voter_down").summary,
             ContainsSubstring(w.conf(first).joint() ? "both nodes may be needed" : "was the only voter"));
  w.restart(1 - first);
  REQUIRE(w.run_until_active());
  CHECK((w.writes(0) && w.writes(1)));
  CHECK((w.votes_alone(0) || w.votes_alone(1)));
}

TEST_CASE("an announced stop transfers the only vote") {
  node_pair w;
  if (GENERATE(false, true)) REQUIRE(is<wire::lock_granted>(w.ask(w.voter, wire::acquire_lock{"l", "", {}})));
  const wire::announce_stop announcement{.is_stopping = true, .keeps_serving = GENERATE(false, true)};
  REQUIRE(is<wire::done>(w.ask(w.voter, announcement)));
  w.kill(w.voter);
  CHECK(w.writes(w.standby));
}

TEST_CASE("if both nodes have announced their stops, the one that resumes gets the vote") {
  node_pair w;
  for (const auto i : {w.standby, w.voter}) w.announce(i, true);
  w.run(5s);
  REQUIRE(w.votes_alone(w.voter));
  w.announce(w.standby, false);
  CHECK(w.run_until([&] { return w.leader() == w.standby; }));
  w.announce(w.voter, false);
  w.run(5s);
  CHECK(w.votes_alone(w.standby));
  CHECK(w.writes(w.voter));
}

TEST_CASE("a voter that has resumed keeps its vote") {
  node_pair w;
  for (const auto i : {w.standby, w.voter}) w.announce(i, true);
  for (const auto i : {w.voter, w.standby}) w.announce(i, false);
  w.run(5s);
  CHECK(w.votes_alone(w.voter));
}

TEST_CASE("after a crash of the only voter, the survivor says how to recover and what that costs") {
  node_pair w(GENERATE(true, false));
  w.kill(w.voter);
  w.run(10s);
  const auto down = w.condition(w.standby, "sole_voter_down");
  CHECK(down.subjects == std::vector{w.name(w.voter)});
  CHECK_THAT(
      down.remedy,
      ContainsSubstring("`coterie cluster recover --from '/srv/my data/' --data '/srv/my data-recovered' --name " +
                        w.name(w.standby) + " --bind " + w.address_of(w.standby).str() + "`"));
  CHECK_THAT(down.remedy, ContainsSubstring("loses all writes") && ContainsSubstring("would run a second cluster"));
  CHECK(w.condition(w.standby, "sole_voter").code.empty());
  w.restart(w.voter);
  REQUIRE(w.run_until_active());
  CHECK(w.condition(w.standby, "sole_voter_down").code.empty());
}

TEST_CASE("a sole voter reports since when it has had the only copy") {
  node_pair w(false);
  const auto since = [&] { return expect<wire::status_info>(w.ask(w.voter, wire::get_status{})).only_copy_since; };
  const auto began = w.now().wall;
  SECTION("while its partner is down, also after its own restart") {
    w.kill(w.standby);
    w.run(15s);
    CHECK(since() == wall_time());
    w.run(10min);
    w.restart(w.voter);
    w.run(3s);
    CHECK(std::chrono::abs(since() - began) < 10s);
    w.restart(w.standby);
  }
  SECTION("while its partner lives but receives no entries") {
    w.lose = [](std::size_t, std::size_t, const wire::peer_message& m) { return holds_alternative<raft::message>(m); };
    REQUIRE(w.writes(w.voter));
    w.run(35s);
    CHECK(std::chrono::abs(since() - began) < 15s);
    CHECK_THAT(w.condition(w.voter, "only_copy").summary, ContainsSubstring("the disk of " + w.name(w.voter)));
    w.lose = nullptr;
  }
  SECTION("while its partner is an observer that hears only gossip") {
    w.kill(w.standby);
    w.run(1min);
    w.lose = [](std::size_t, std::size_t, const wire::peer_message& m) { return !holds_alternative<swim::hello>(m); };
    w.restart(w.standby);
    w.run(30s);
    CHECK(std::chrono::abs(since() - began) < 10s);
    w.lose = nullptr;
  }
  SECTION("but not once its partner was removed") {
    w.kill(w.standby);
    w.run(30s);
    CHECK(w.condition(w.voter, "only_copy").subjects == std::vector{w.name(w.voter)});
    REQUIRE(is<wire::done>(w.ask(w.voter, wire::remove_node{w.name(w.standby)})));
  }
  CHECK(w.run_until([&] { return since() == wall_time(); }, 10s));
  CHECK(w.condition(w.voter, "only_copy").code.empty());
}
