// What HTTP clients and `--json` read of a node.
#include "render/documents.hpp"

#include <set>
#include <sstream>
#include <string>
#include <vector>

#include "catch.hpp"
#include "node/protocol.hpp"
#include "render/cluster.hpp"
#include "render/metrics.hpp"
#include "wire/conditions.hpp"

using namespace coterie;
using Catch::Matchers::ContainsSubstring;

namespace {

wire::status_info status() {
  wire::status_info s;
  s.node = "a\"\n";
  s.cluster = "shop";
  s.state = wire::node_phase::passive;
  s.leader = "b";
  s.term = 7;
  s.passive = {"c"};
  s.counters = {{"raft_elections_won", 2}, {"datagram.undecodable", 3}, {"promises not used", 4}};
  s.counters["loop.longest_turn_us"] = 1'500'000;
  return s;
}

}  // namespace

TEST_CASE("times are RFC 3339, with milliseconds when there are any") {
  using namespace std::chrono;
  const wall_time t = sys_days(2026y / 2 / 3) + 4h + 5min + 6s;
  CHECK(rfc3339(t) == "2026-02-03T04:05:06Z");
  CHECK(rfc3339(t + 7ms) == "2026-02-03T04:05:06.007Z");
  CHECK(rfc3339(wall_time(-1ms)) == "1969-12-31T23:59:59.999Z");
}

TEST_CASE("counters have names that say their part, beside those of the first releases") {
  const auto j = render::to_json(status());
  CHECK(j["state"] == "passive");
  CHECK(j["counters"]["datagram.undecodable"] == 3);
  CHECK(j["counters"]["datagram_undecodable"] == 3);
  CHECK(j["counters"]["promises not used"] == 4);
  CHECK(j["counters"]["promises_not_used"] == 4);
  CHECK(j["counters"]["genesis_promises_not_used"] == 4);
  CHECK(j["cluster_id"].is_null());
}

TEST_CASE("who is passive is named, and beside the state, which programs compare") {
  wire::member_info m;
  m.state = wire::member_standing::alive;
  CHECK_FALSE(render::to_json(m)["passive"]);
  m.activity = wire::member_activity::passive;
  CHECK(render::to_json(m)["passive"]);
  CHECK(render::to_json(m)["state"] == "alive");
  CHECK(render::to_json(status())["passive"] == std::vector<std::string>{"c"});
}

TEST_CASE("metrics have Prometheus' names and units, and texts stay texts") {
  wire::member_list all;
  all.members.resize(2);
  all.members[0].state = all.members[1].state = wire::member_standing::alive;
  all.members[1].name = "b\\";
  all.members[1].rtt_ms = 0.25;
  const auto text = render::metrics(status(), all);
  CHECK_THAT(
      text, ContainsSubstring("# TYPE coterie_raft_elections_won_total counter\ncoterie_raft_elections_won_total 2\n"));
  CHECK_THAT(text, ContainsSubstring("coterie_datagram_undecodable_total 3\n"));
  CHECK_THAT(text, ContainsSubstring("coterie_genesis_promises_not_used_total 4\n"));
  CHECK_THAT(text, ContainsSubstring("coterie_longest_turn_seconds 1.5\n"));
  CHECK_THAT(text, ContainsSubstring("coterie_node_state{state=\"passive\"} 1\n"));
  CHECK_THAT(text, ContainsSubstring("coterie_members{state=\"alive\"} 2\n"));
  CHECK_THAT(text, ContainsSubstring("coterie_passive_members 1\n"));
  CHECK_THAT(text, ContainsSubstring("coterie_round_trip_seconds{member=\"b\\\\\"} 0.00025\n"));
  CHECK_THAT(text, ContainsSubstring("coterie_node_info{node=\"a\\\"\\n\",cluster=\"shop\""));
  CHECK_THAT(text, ContainsSubstring("coterie_leads 0\n"));
}

TEST_CASE("an alert sees the first event: what is counted is there before, as 0") {
  const auto text = render::metrics({}, {});
  CHECK_THAT(text, ContainsSubstring("\ncoterie_job_runs_failed_total 0\n"));
  CHECK_THAT(text, ContainsSubstring("\ncoterie_control_closed_total 0\n"));
  CHECK_THAT(text, ContainsSubstring("\ncoterie_gossip_probes_total 0\n"));
  CHECK_THAT(text, !ContainsSubstring("coterie_probes_total"));
  CHECK_THAT(text, ContainsSubstring("\ncoterie_members{state=\"failed\"} 0\n"));
  CHECK_THAT(text, ContainsSubstring("\ncoterie_longest_turn_seconds 0\n"));
}

TEST_CASE("every metric has a help text that no other metric shares") {
  auto s = status();
  s.may_fail = 1;
  s.has_recovered = true;
  wire::member_list all;
  all.members.emplace_back().rtt_ms = 1;
  wire::services_info services;
  services.queues.emplace_back();
  services.tokens.push_back({"shop", wall_time(std::chrono::seconds(1)), wall_time(std::chrono::seconds(2))});
  const auto text = render::metrics(s, all, services, std::vector<wire::job_success>(1));
  CHECK_THAT(text, ContainsSubstring("# HELP coterie_raft_elections_won_total Raft elections that this node won\n"));

  constexpr std::string_view marker = "# HELP ";
  std::set<std::string> help_texts;
  std::size_t metric_count = 0;
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    CAPTURE(line);
    if (line.starts_with("# TYPE ")) ++metric_count;
    if (line.starts_with(marker)) CHECK(help_texts.insert(line.substr(line.find(' ', marker.size()))).second);
  }
  CHECK(help_texts.size() == metric_count);
}

TEST_CASE("the subjects of conditions are a bounded number of distinct series") {
  wire::status_info s;
  const auto series = [](const std::string& code, const std::string& type, const std::string& subject, int value) {
    return "\ncoterie_condition_subjects{code=\"" + code + R"(",severity="warning",subject_type=")" + type +
           "\",subject=\"" + subject + "\"} " + std::to_string(value) + "\n";
  };
  CHECK_THAT(render::metrics(s, {}), !ContainsSubstring("coterie_condition_subjects"));

  wire::add_condition(s, wire::make_condition("link_tcp", "", "", {"a\"", "b"}));
  wire::add_condition(s, wire::make_condition("link_tcp", "", "", {"b", "c"}));
  wire::add_condition(s, wire::make_condition("unencrypted", "", ""));
  std::vector<std::string> queues;
  for (int i = 100; i < 170; ++i) queues.push_back(std::to_string(i));
  wire::add_condition(s, wire::make_condition("dead_letters", "", "", queues));
  wire::add_condition(s, wire::make_condition("dead_letters", "", "", {"one more"}));

  const auto text = render::metrics(s, {});
  CHECK_THAT(text, ContainsSubstring(series("link_tcp", "node", "a\\\"", 1)));
  CHECK_THAT(text, ContainsSubstring(series("link_tcp", "node", "b", 1)));
  CHECK(text.find(series("link_tcp", "node", "b", 1)) == text.rfind(series("link_tcp", "node", "b", 1)));
  CHECK_THAT(text, ContainsSubstring(series("unencrypted", "cluster", "", 1)));
  CHECK_THAT(text, ContainsSubstring(series("dead_letters", "queue", "149", 1)));
  CHECK_THAT(text, ContainsSubstring(series("dead_letters", "queue", "", 21)));
  CHECK_THAT(text, !ContainsSubstring("\"150\"") && !ContainsSubstring("one more"));
  CHECK_THAT(text, ContainsSubstring("\ncoterie_conditions{code=\"dead_letters\",severity=\"warning\"} 71\n"));
}

TEST_CASE("a dead member and its successor of the same name are one series, by the living one") {
  wire::member_list all;
  all.members.resize(3);
  for (auto& m : all.members) m.name = "c", m.state = wire::member_standing::failed, m.rtt_ms = 9;
  all.members[1].state = wire::member_standing::alive;
  all.members[1].rtt_ms = 0.5;
  const auto text = render::metrics(status(), all);
  const std::string series = "coterie_round_trip_seconds{member=\"c\"}";
  CHECK_THAT(text, ContainsSubstring(series + " 0.0005\n"));
  CHECK(text.find(series) == text.rfind(series));
}

TEST_CASE("each queue has its metrics, in seconds, and its totals as counters") {
  const wire::queue_info q{
      .name = "mail", .due = 1, .behind = 2, .later = 4, .oldest = std::chrono::milliseconds(1'500), .totals = {9, 2}};
  wire::status_info s;
  wire::services_info services;
  services.queues = {q, {.name = "a\""}};
  CHECK_THAT(render::metrics(s, {}, services),
             ContainsSubstring("coterie_queue_length") && !ContainsSubstring("coterie_queue_done_total"));
  s.has_recovered = true;
  const auto text = render::metrics(s, {}, services);
  CHECK_THAT(text,
             ContainsSubstring("coterie_queue_length{queue=\"mail\"} 7\ncoterie_queue_length{queue=\"a\\\"\"} 0\n"));
  CHECK_THAT(text, ContainsSubstring("coterie_queue_oldest_seconds{queue=\"mail\"} 1.5\n"));
  CHECK_THAT(
      text, ContainsSubstring("# TYPE coterie_queue_done_total counter\ncoterie_queue_done_total{queue=\"mail\"} 2\n"));
}

TEST_CASE("of many queues the page has those that need a person") {
  wire::services_info all;
  all.queues.resize(1'000, {.name = "usual", .due = 5});
  all.queues[700] = {.name = "long", .due = 6};
  all.queues[800] = {.name = "failing", .aside = 1};
  all.queues[900] = {.name = "old", .warning = "it is old"};
  const auto j = render::cluster({}, {}, all)["queues"];
  CHECK(j["total"] == 1'000);
  REQUIRE(j["shown"].size() == 200);
  CHECK(j["shown"][0]["name"] == "old");
  CHECK(j["shown"][1]["name"] == "failing");
  CHECK(j["shown"][2]["name"] == "long");
}
