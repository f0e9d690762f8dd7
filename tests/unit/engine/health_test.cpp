// Health conditions, as any node reports them.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "catch.hpp"
#include "kernel/members/health_report.hpp"
#include "kernel/members/leader_findings.hpp"
#include "services/jobs/protocol.hpp"
#include "services/journals/protocol.hpp"
#include "services/queues/protocol.hpp"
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
  std::optional<wire::condition> condition(std::size_t i, wire::condition_code code) {
    for (auto& c : status(i).conditions)
      if (c.is(code)) return c;
    return std::nullopt;
  }
  wire::replaceable_info replaceable(std::size_t i) {
    return expect<wire::replaceable_info>(ask(i, wire::get_replaceable{}));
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
    CHECK(w[w.other].look().members->datum(w.id(i), "conditions") == nullptr);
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
  const auto at_once = w.replaceable(w.other);
  CHECK(!at_once.is);
  CHECK_THAT(at_once.why, ContainsSubstring("large packets") && ContainsSubstring(" " + w.name(w.one) + " "));
  w.run(25s);
  CHECK(w.status(w.other).may_fail == 0u);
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
  for (const auto i : {0u, 1u})
    w.tell(i, engine::local_conditions{{wire::make_condition("certificate_expiry", "x.pem expires soon", "renew it")}});
  w.tell(w.one, engine::disk_space{true});
  w.run(3s);
  CHECK_THAT(w.warnings(2), ContainsSubstring("on a, b, x.pem expires soon: renew it"));
  for (const auto i : {0u, 1u}) CHECK(w.status(i).conditions == w.status(2).conditions);
  CHECK(std::ranges::count(w.member(w.other, w.one).conditions, "disk_full") == 1);
  CHECK_THAT(w.warnings(w.lead), ContainsSubstring("on " + w.name(w.one) + ", the disk is nearly full"));
  w.tell(1, engine::local_conditions{});
  w.tell(w.one, engine::disk_space{false});
  w.restart(0);
  w.repair();
}

TEST_CASE("a condition whose text does not fit into gossip still has its code and severity everywhere") {
  health_world w(3);
  w.tell(0, engine::local_conditions{{wire::make_condition("cpu_throttled", std::string(1'000, 'x'), "raise it"),
                                      wire::make_condition("certificate_expiry", "x.pem expires", "renew it")}});
  w.run(3s);
  CHECK(w.condition(0, "cpu_throttled").value().remedy == "raise it");
  CHECK(w.condition(1, "cpu_throttled").value().remedy == "run coterie status there for details");
  CHECK(w.condition(1, "cpu_throttled").value().subjects == std::vector<std::string>{"a"});
  CHECK(w.condition(1, "certificate_expiry").value().remedy == "renew it");
}

TEST_CASE("an expired certificate is critical on every node, and impairs no voter") {
  health_world w(3);
  auto expired = wire::make_condition("certificate_expiry", "api.pem expired", "renew it");
  expired.level = wire::severity::critical;
  w.tell(w.lead, engine::local_conditions{{wire::make_condition("certificate_expiry", "ca.pem expires", ""), expired}});
  w.run(1min);
  CHECK(w.leader() == w.lead);
  for (std::size_t i = 0; i < 3; ++i) {
    const auto status = w.status(i);
    CHECK(status.conditions.at(0).level == wire::severity::critical);
    CHECK_THAT(status.conditions.at(0).summary, ContainsSubstring("api.pem expired"));
    CHECK(status.ready);
    CHECK(status.may_fail == 1u);
    CHECK(w.replaceable(i).is);
  }
}

TEST_CASE("every node has a notice for a job whose runner, tag or parent does not exist") {
  health_world w(3);
  const auto add = [&](const char* id, const char* after, std::map<std::string, std::string> tags = {}) {
    wire::add_job r;
    r.job.id = id;
    r.job.replace = true;
    r.job.config.runner = "backup";
    r.job.config.when = calendar::interval_schedule{24h, {}};
    r.job.config.after = after;
    r.job.config.tags = std::move(tags);
    expect<wire::job_added>(w.ask(w.lead, r));
  };
  const auto all_name = [&](wire::condition_code code, const std::vector<std::string>& jobs) {
    w.run(3s);
    for (std::size_t i = 0; i < w.size(); ++i) {
      CHECK(w.condition(i, code).value_or(wire::condition()).subjects == jobs);
      CHECK(w.warnings(i).empty());
    }
  };
  SECTION("runner and tag") {
    add("plain", "");
    add("tagged", "", {{"disk", "big"}});
    all_name("job_without_runner", {"plain", "tagged"});
    w.call(w.one, wire::add_runner{"backup"});
    expect<wire::done>(w.ask(w.one, wire::set_tags{{{"disk", "small"}}, {}}));
    expect<wire::done>(w.ask(w.other, wire::set_tags{{{"disk", "big"}}, {}}));
    all_name("job_without_runner", {"tagged"});
    w.call(w.other, wire::add_runner{"backup"});
    all_name("job_without_runner", {});
  }
  SECTION("parent") {
    add("early", "parent");
    add("upload", "parent");
    all_name("job_without_parent", {"early", "upload"});
    CHECK_THAT(w.condition(w.one, "job_without_parent")->summary, ContainsSubstring("upload (after parent)"));
    add("parent", "");
    expect<wire::job_ordered>(w.ask(w.lead, wire::order_job{"parent", machine::job_order::pause}));
    all_name("job_without_parent", {});
    w.restart(w.one);  // It loads one dependent job before the parent, and one after it.
    all_name("job_without_parent", {});
    expect<wire::done>(w.ask(w.lead, wire::remove_job{"parent"}));
    all_name("job_without_parent", {"early", "upload"});
    add("early", "");
    expect<wire::done>(w.ask(w.lead, wire::remove_job{"upload"}));
    all_name("job_without_parent", {});
  }
}

TEST_CASE("gossiped conditions are bounded, and any bytes decode safely") {
  wire::conditions all;
  for (const auto& kind : wire::condition_kinds)
    all.push_back({std::string(kind.code), kind.level, "", {}, 0, "s", "r"});
  const auto encoded = engine::encode_conditions(all);
  CHECK(encoded.size() <= 390);
  CHECK(engine::decode_conditions(encoded).at(0).code == "data_deleted");
  rng random(1);
  for (int round = 0; round < 20'000; ++round) {
    auto damaged = encoded;
    damaged.resize(random.below(encoded.size()) + 1);
    for (int i = 0; i < 3; ++i) damaged[random.below(damaged.size())] = static_cast<std::byte>(random.below(256));
    std::size_t size = 0;
    for (const auto& c : engine::decode_conditions(damaged)) size += c.code.size() + c.summary.size() + c.remedy.size();
    REQUIRE(size < damaged.size());
  }
}

TEST_CASE("a voter that cannot store the log does not count for the fault tolerance") {
  const auto voters = GENERATE(3u, 5u);
  health_world w(voters);
  SECTION("its disk is full") {
    w.tell(w.one, engine::disk_space{true});
    w.run(2s);
    CHECK(w.status(w.other).may_fail == voters / 2 - 1);
    if (voters == 3) CHECK_THAT(w.replaceable(w.other).why, ContainsSubstring("the disk is nearly full"));
  }
  SECTION("its disk hangs") {
    w.hold_disk(w.one);
    REQUIRE(is<wire::appended>(w.ask(w.lead, wire::append_journal{"j", "", {{"t", "x"}}})));
  }
  CHECK(w.replaceable(w.other).may_fail == voters / 2 - 1);
  CHECK(w.replaceable(w.other).is == (voters == 5));
}

TEST_CASE("above 16 members, every node reports an observer that cannot commit") {
  active_nodes w(3);
  while (w.size() < 18) w.add(w.name(w.size()));
  REQUIRE(w.run_until_active());
  w.run(30s);
  std::size_t observer = w.size() - 1;
  while (w[*w.leader()].look().raft->conf().contains(w.id(observer))) --observer;
  const auto is_named = [&](std::size_t asked) {
    const auto all = expect<wire::status_info>(w.ask(asked, wire::get_status{})).conditions;
    return std::ranges::any_of(
        all, [&](const auto& c) { return c.is("cannot_commit") && c.subjects.at(0) == w.name(observer); });
  };
  CHECK(!is_named(0));
  w.lose = [&](auto from, auto to, const auto&) { return from == observer || to == observer; };
  w.run(15s);
  for (std::size_t i = 0; i < w.size(); ++i) CHECK(is_named(i) == (i != observer));
  w.lose = nullptr;
  CHECK(w.run_until([&] { return !is_named(0); }));
}

TEST_CASE("a node whose data was deleted stays up, but acknowledges nothing and leaves its work to others") {
  health_world w(3);
  const auto victim = GENERATE(false, true) ? w.lead : w.one;
  w.tell(victim, engine::data_deleted{});
  const wire::append_journal write{"j", "", {{"t", "x"}}};
  CHECK(refusal(w.ask(victim, write)) == errc::unavailable);
  CHECK(is<wire::appended>(w.ask(w.other, write)));
  w.run(30s);
  CHECK(!w.end_of(victim));
  CHECK(!w[w.other].look().machine->has_session(w.id(victim)));
  for (std::size_t i = 0; i < 3; ++i) CHECK(w.status(i).conditions.at(0).is("data_deleted"));
  CHECK(!w.replaceable(w.other).is);
  w.kill(3 - victim - w.other);
  CHECK(!is<wire::appended>(w.ask(w.other, write)));
}

TEST_CASE("a queue is reported while its attempts fail, or while all its handlers hang") {
  health_world w(3);
  const auto worker = w.call(0, wire::work_queue{"q", 6});
  const auto end_attempt = [&](std::size_t number, machine::work_outcome what) {
    std::vector<std::uint64_t> fences;
    REQUIRE(w.run_until([&] {
      fences.clear();
      for (const auto& a : w.answers(worker).list)
        if (const auto* given = get_if<wire::entry_given>(&a)) fences.push_back(given->entry.fence);
      return fences.size() > number;
    }));
    REQUIRE(is<wire::done>(w.ask(0, wire::end_entry{"q", {.fence = fences[number], .what = what}})));
    w.run(1s);
  };
  REQUIRE(is<wire::appended>(w.ask(0, wire::add_entries{"q", std::vector(6, machine::queue_item{"t", "m"})})));
  SECTION("attempts fail") {
    for (std::size_t i = 0; i < 5; ++i) {
      CHECK(!w.condition(1, "queue_failing"));
      end_attempt(i, machine::work_outcome::failed);
    }
    w.run(2s);
    w.disk(2).flush();
    w.restart(2);
    REQUIRE(w.run_until_active());
    for (const auto i : {1, 2})
      CHECK(w.condition(i, "queue_failing").value().subjects == std::vector<std::string>{"q"});
    const auto row = expect<wire::queue_list>(w.ask(1, wire::list_queues{})).queues.at(0);
    CHECK((row.failure_streak == 5 && row.warning == "the queue q has failed or lost its last 5 deliveries"));
    end_attempt(5, machine::work_outcome::done);
    CHECK(!w.condition(1, "queue_failing"));
  }
  SECTION("handlers hang") {
    w.run(290s);
    CHECK(!w.condition(1, "queue_stalled"));
    w.run(20s);
    CHECK_THAT(w.condition(1, "queue_stalled").value().remedy, ContainsSubstring("queue set q --handler-timeout"));
    for (std::size_t i = 0; i < 6; ++i) end_attempt(i, machine::work_outcome::done);
    CHECK(w.warnings(1).empty());
  }
}

TEST_CASE("a stopped voter is a notice during a restart, and a warning after that") {
  health_world w(3);
  REQUIRE(is<wire::done>(w.ask(w.one, wire::stop_node{})));
  w.run(15s);
  CHECK(w.condition(w.other, "voter_restarting"));
  CHECK(w.warnings(w.other).empty());
  w.run(10s);
  CHECK(w.condition(w.other, "voter_stopped"));
}

TEST_CASE("a restarted founder does not wait for a founder that has left") {
  health_world w(3);
  REQUIRE(is<wire::done>(w.ask(w.one, wire::leave_cluster{})));
  w.run(2s);
  w.restart(w.other);
  w.run(20s);
  CHECK(w.warnings(w.other).empty());
}

TEST_CASE("the leader's findings travel as fields") {
  health_world w(3);
  w.run(5s);
  w.set_wall(w.one, 1h);
  REQUIRE(w.run_until([&] { return w.condition(w.other, "clock_skew").has_value(); }));
  w.run(2s);
  const auto found = w.condition(w.other, "clock_skew").value();
  CHECK(found.subjects == std::vector{w.name(w.one)});
  const auto& gossip = *w[w.other].look().members;
  CHECK(found.summary == fmt::format("the clock of {} is 3600 s ahead", w.name(w.one)));
  CHECK(engine::finding_of(w.id(w.lead), "clock_skew", gossip) == found);
  CHECK_FALSE(engine::finding_of(w.id(w.one), "clock_skew", gossip));

  w.set_wall(w.one, 0ms);
  w.repair();
}

TEST_CASE("a cluster whose running nodes are all passive says so") {
  health_world w(3);
  w.run(5s);
  const auto passivate = [&](std::size_t i) { expect<wire::done>(w.ask(i, wire::passivate_node{})); };
  const auto has_no_active = [&] { return w.condition(w.lead, "no_active_node").has_value(); };
  passivate(w.lead);
  passivate(w.one);
  CHECK_FALSE(w.run_until(has_no_active, 5s));

  SECTION("until one is activated") {
    passivate(w.other);
    w.run(2s);
    for (std::size_t i = 0; i < 3; ++i) {
      CHECK(w.condition(i, "no_active_node").value().subjects == std::vector<std::string>{"a", "b", "c"});
      CHECK_THAT(w.warnings(i), ContainsSubstring("coterie activate"));
    }
    expect<wire::done>(w.ask(w.one, wire::activate_node{}));
    w.repair();
  }
  SECTION("when the active node has crashed") {
    w.kill(w.other);
    CHECK(w.run_until(has_no_active));
  }
  SECTION("but not while the active node restarts gracefully") {
    w.call(w.other, wire::stop_node{});
    CHECK_FALSE(w.run_until(has_no_active, 15s));
    w.restart(w.other);
    CHECK_FALSE(w.run_until(has_no_active));
  }
  SECTION("and not on a node that is cut off from the active one") {
    w.cut(w.lead);
    CHECK_FALSE(w.run_until(has_no_active));
  }
}
