// Comparisons of the replicas: what they find, what they must not find, and how long their condition lasts.
#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "catch.hpp"
#include "kernel/members/health_report.hpp"
#include "node/protocol.hpp"
#include "node/scan_report.hpp"
#include "services/kv/protocol.hpp"
#include "services/queues/protocol.hpp"
#include "services/tokens/types.hpp"
#include "unit/engine/expect.hpp"

namespace {

using namespace coterie;
using namespace coterie::test;
using names = std::vector<std::string>;

template <class Record, class Change>
machine::record record_with(Change change) {
  Record r{};
  change(r);
  return r;
}

struct compared_nodes : active_nodes {
  explicit compared_nodes(std::size_t n, engine::options o = {}) : active_nodes(n, std::move(o)) { run(2s); }

  void plant(std::size_t i, const machine::record& r) { disk(i).write({engine::state_write(machine::put{r})}, true); }
  void plant_text(std::size_t i, const std::string& value) { plant(i, machine::kv_text{"planted", value}); }
  /// Adds so many rows to each disk that a scan has 30 pages.
  void fill() {
    for (std::size_t i = 0; i < size(); ++i)
      for (int n = 0; n < 30; ++n) plant(i, machine::kv_text{std::to_string(n), std::string(100'000, 'x')});
  }

  void start() { expect<wire::done>(ask(0, wire::start_comparison{})); }
  wire::comparison_info state() { return expect<wire::comparison_info>(ask(0, wire::get_comparison{})); }
  /// Returns one character for each member: = is equal, ! is different, and ? is not compared.
  std::string finish() {
    REQUIRE(run_until([&] { return !state().is_running; }, 60s));
    std::string verdicts;
    for (const auto& m : state().members) verdicts += "?.=!"[static_cast<int>(m.verdict)];
    run(2s);
    return verdicts;
  }
  std::string verify() {
    start();
    return finish();
  }

  wire::status_info status(std::size_t i) { return expect<wire::status_info>(ask(i, wire::get_status{})); }
  names suspects(std::size_t i) {
    for (const auto& c : status(i).conditions)
      if (c.is("replicas_differ")) return c.subjects;
    return {};
  }
  void restart_and_wait(std::size_t i, bool rejoin = false) {
    restart(i, rejoin);
    REQUIRE(run_until_active());
    run(2s);
  }
};

TEST_CASE("comparisons: a different field in any service's data is found, and attributed") {
  using namespace machine;
  const auto records = [](const std::string& text) -> std::vector<std::pair<std::string, record>> {
    return {{"cluster", record_with<member_record>([&](auto& r) { r.name = text; })},
            {"locks", record_with<lock_record>([&](auto& r) { r.holder.emplace().label = text; })},
            {"clients", record_with<client_record>([&](auto& r) { r.endpoint = text; })},
            {"jobs", record_with<job_run_record>([&](auto& r) { r.message = text; })},
            {"journals", journal_block{"j", {{1, 1, {}, "type", text}}}},
            {"kv", kv_text{"key", text}},
            {"queues", record_with<entry_text>([&](auto& r) { r.message = text; })},
            {"tokens", token_record{"id", text}}};
  };
  const auto right = records("right"), wrong = records("wrong");
  REQUIRE(right.size() == engine::state_parts.size());
  compared_nodes w(3);
  for (std::size_t i = 0; i < 3; ++i)
    for (const auto& [part, r] : right) w.plant(i, r);
  REQUIRE(w.verify() == "===");
  for (std::size_t n = 0; n < right.size(); ++n) {
    w.plant(1, wrong[n].second);
    CHECK(w.verify() == "=!=");
    CHECK(w.state().members[1].differs_in == names{right[n].first});
    w.plant(1, right[n].second);
  }
  CHECK(w.verify() == "===");
  CHECK(w.suspects(2).empty());
}

TEST_CASE("comparisons: a difference is only reported, until a comparison finds its members equal") {
  compared_nodes w(3);
  w.plant_text(2, "only here");
  REQUIRE(w.verify() == "==!");
  for (std::size_t i = 0; i < 3; ++i) {
    CHECK(w.suspects(i) == names{"c"});
    CHECK(w.logged(i, "[replicas_differ]") == 1);
    CHECK(w.status(i).ready);
    CHECK(w.status(i).may_fail == 1u);
  }
  // A suspect does not report the difference as a condition of its own.
  const auto& gossip = *w[0].look().members;
  CHECK(engine::conditions_reported_by(*gossip.find(w.id(2)), gossip).empty());

  for (std::size_t i = 0; i < 3; ++i) w.restart_and_wait(i);
  CHECK(w.suspects(0) == names{"c"});
  w.kill(2);
  w.kill(1);
  w.restart(0);
  w.restart_and_wait(1);
  CHECK(w.logged(0, "the replicas were compared") == 1);
  CHECK(w.verify() == "==?");
  CHECK(w.suspects(0) == names{"c"});
  w.restart_and_wait(2);
  REQUIRE(w.verify() == "==!");

  w.call(2, wire::leave_cluster{}, 20s);
  REQUIRE(w.run_until([&] { return w.end_of(2).has_value(); }));
  w.restart_and_wait(2, true);
  CHECK(w.suspects(0) == names{"c"});
  CHECK(w.verify() == "===");
  CHECK_FALSE(w.state().members[2].snapshot_source.empty());
  for (std::size_t i = 0; i < 3; ++i) CHECK(w.suspects(i).empty());
}

TEST_CASE("comparisons: the entries that a wrong leader has skipped are delivered after its repair") {
  using machine::entry_place;
  const auto place = GENERATE(entry_place::line, entry_place::behind, entry_place::later);
  const bool lacks_all = GENERATE(false, true);
  engine::options o;
  o.limits.line_cards = 4;
  o.limits.group_cards = 1;
  compared_nodes w(3, o);
  const auto lead = [&](std::size_t i) {
    expect<wire::done>(w.ask(0, wire::transfer_leadership{nodes::name(i)}));
    REQUIRE(w.run_until([&] { return w.leader() == i; }));
  };
  const auto add = [&](std::size_t count, std::chrono::milliseconds delay) {
    const machine::queue_item item{.type = "t", .group = place == entry_place::behind ? "g" : "", .delay = delay};
    expect<wire::appended>(w.ask(0, wire::add_entries{"q", std::vector(count, item)}));
  };
  lead(0);
  add(20, place == entry_place::later ? 60s : 0s);
  if (place == entry_place::later) add(100, 24h);  // They keep the leader from reading to the lane's end.
  w.run(20s);                                      // The state is saved.

  const machine::lane_name lane{place, static_cast<std::uint8_t>(place == entry_place::line ? 4 : 0),
                                place == entry_place::behind ? "g" : ""};
  const auto from = machine::lane_key("q", lane, 0), to = machine::lane_key("q", lane, ~0ull);
  std::vector<bytes> rows;
  for (const auto& [key, value] : w.disk(2).load(from, to).state)
    if (from <= key && key < to) rows.push_back(key);
  REQUIRE(rows.size() >= 10);
  const std::size_t lost = lacks_all ? 10 : 2;
  for (std::size_t i = 0; i < lost; ++i)
    w.disk(2).write(
        {disk::erase(disk::space::state, rows[lacks_all && place != entry_place::later ? rows.size() - 1 - i : i + 1])},
        true);
  lead(2);

  const auto worker = w.call(0, wire::work_queue{"q", 1});
  std::set<std::uint64_t> delivered;
  std::size_t seen = 0;
  const auto work = [&] {
    while (seen < w.answers(worker).list.size()) {
      const auto answer = w.answers(worker).list[seen++];
      const auto* given = get_if<wire::entry_given>(&answer);
      if (given == nullptr) continue;
      CHECK(delivered.insert(given->entry.id).second);
      w.call(0, wire::end_entry{"q", {.fence = given->entry.fence, .what = machine::work_outcome::done}});
    }
    return delivered.size() == 20;
  };
  REQUIRE(!w.run_until(work, 70s));
  CHECK(delivered.size() == 20 - lost);
  const auto before = w[0].look().raft->commit();
  w.run(10s);
  CHECK(w[0].look().raft->commit().value - before.value < 5);

  lead(0);
  expect<wire::done>(w.ask(2, wire::leave_cluster{}, 60s));
  REQUIRE(w.run_until([&] { return w.end_of(2).has_value(); }));
  w.restart_and_wait(2, true);
  REQUIRE(w.verify() == "===");
  CHECK(w.run_until(work));
}

TEST_CASE("comparisons: without a largest group, all members are suspect") {
  compared_nodes w(2);
  w.plant_text(0, "x");
  CHECK(w.verify() == "!!");
  CHECK(w.suspects(1) == names{"a", "b"});
}

TEST_CASE("comparisons: suspects that share a fault do not clear each other") {
  compared_nodes w(5);
  for (const std::size_t i : {0, 1}) w.plant_text(i, "x");
  REQUIRE(w.verify() == "!!===");
  for (const std::size_t i : {2, 3, 4}) w.tell(i, engine::disk_space{true});
  REQUIRE(w.verify() == "==???");
  CHECK(w.suspects(0) == names{"a", "b"});
}

TEST_CASE("comparisons: replicas that all have the same fault are equal") {
  compared_nodes w(3);
  for (std::size_t i = 0; i < w.size(); ++i) w.plant_text(i, "x");
  CHECK(w.verify() == "===");
}

TEST_CASE("comparisons: a single node is equal unless it cannot read a row") {
  compared_nodes w(1);
  CHECK(w.verify() == "=");
  const auto value =
      GENERATE(shared_bytes(to_bytes("garbage")), wire::encode(machine::record(machine::kv_text{"y", ""})));
  w.disk(0).write({disk::put(disk::space::state, machine::kv_text_key("x"), value)}, true);
  CHECK(w.verify() == "!");
  CHECK(w.logged(0, "a record of the class \"V\" is malformed") == 1);
  CHECK(w.active(0));
}

TEST_CASE("comparisons: a member that cannot finish is not compared, and raises no alarm") {
  compared_nodes w(3);
  expect<wire::done>(w.ask(0, wire::transfer_leadership{"a"}));
  w.fill();
  w.start();
  w.run(30ms);
  std::string reason, verdicts = "==?";
  SECTION("its disk fills up") {
    w.tell(2, engine::disk_space{true});
    reason = "its disk is nearly full";
    SECTION("alone") {}
    SECTION("and so does another") {
      w.tell(1, engine::disk_space{true});
      verdicts = "???";
    }
  }
  SECTION("its disk hangs") {
    w.hold_disk(2);
    reason = "it reported no progress for 30 s";
  }
  SECTION("it restarts") {
    w.disk(2).flush();
    w.restart(2);
    reason = "it restarted or received a snapshot during the comparison";
  }
  CHECK(w.finish() == verdicts);
  CHECK(w.state().members[2].reason == reason);
  CHECK(w.suspects(0).empty());
  if (w.active(2) && !reason.ends_with("30 s")) CHECK(w.disk(2).open_views() == 0);
}

TEST_CASE("comparisons: a node runs one paced scan at a time, at exactly the marker") {
  compared_nodes w(3);
  w.fill();
  for (int round = 0; round < 3; ++round) {
    w.calls(1, {wire::set_kv{{"before", "1"}}, wire::start_comparison{}, wire::set_kv{{"after", "1"}}});
    w.run(30ms);
    CHECK(w.disk(1).open_views() == 1);
  }
  w.hold_disk(2);
  w.run(2s);
  const auto running = w.state().index;
  w.start();
  CHECK(w.state().index == running);
  w.release_disk(2);
  CHECK(w.finish() == "===");
  CHECK(w.counted(1, "replica.comparisons") == 1);
  CHECK(w.disk(1).open_views() == 0);
}

TEST_CASE("comparisons: voters and standbys compare themselves periodically, also across restarts") {
  engine::options o;
  o.verify_interval = GENERATE(0s, 20s);
  o.voters.standbys = 1;
  o.voters.max_voters = 3;
  compared_nodes w(3, o);
  w.add("d");
  w.add("e");
  const auto comparisons = [&] {
    std::multiset<std::size_t> counts;
    for (std::size_t i = 0; i < w.size(); ++i) counts.insert(w.logged(i, "the replicas were compared"));
    return counts;
  };
  const std::size_t each = o.verify_interval == 0s ? 0 : 1;
  w.run(25s);
  CHECK(comparisons() == std::multiset<std::size_t>{0, each, each, each, each});
  const auto history = engine::recover(w.image(0), 1, 1, false).value().state.comparisons;
  CHECK((w.now().wall - history.last_marker < 20s) == (each == 1));
  w.plant_text(1, "x");
  w.run(20s);
  CHECK(comparisons() == std::multiset<std::size_t>{0, 2 * each, 2 * each, 2 * each, 2 * each});
  CHECK(w.suspects(4) == names(each, "b"));
  CHECK(w.verify() == "=!===");
}

TEST_CASE("comparisons: the hash ignores how and by which version a replica was stored") {
  using namespace machine;
  coterie::machine::machine state;
  state.restore({record_with<journal_record>([](auto& j) { j.name = "j", j.trimmed = 1; })});
  const auto hash = [&](const std::vector<record>& rows) {
    engine::state_hasher hasher(state);
    for (const auto& r : rows) REQUIRE(hasher.add(key_of(r), wire::encode(r).view()));
    return hasher.hashes();
  };
  const auto block = [](std::uint64_t first, std::uint64_t last) {
    journal_block b{"j", {}};
    for (auto id = first; id <= last; ++id) b.entries.push_back({id, id, {}, "type", "message"});
    return b;
  };
  CHECK(hash({block(1, 4)}) == hash({block(2, 2), block(3, 4)}));
  CHECK(hash({block(1, 4)}) != hash({block(3, 4)}));

  const auto session = [](errc code, const char* text) {
    return record_with<session_record>([&](auto& s) { s.used[request_seq(1)] = {code, 0, 0, text}; });
  };
  CHECK(hash({session(errc::limit, "old wording")}) == hash({session(errc::limit, "new wording")}));
  CHECK(hash({session(errc::limit, "")}) != hash({session(errc::not_found, "")}));
  CHECK(hash({queue_record{}}) == hash({record_with<queue_record>([](auto& q) { q.failure_streak = 3; })}));
  CHECK(hash({job_record{}}) == hash({record_with<job_record>([](auto& j) { j.owner = session_epoch(7); })}));
  CHECK(hash({job_record{}}) == hash({record_with<job_record>([](auto& j) { j.outputs_first = 7; })}));
}

TEST_CASE("comparisons: any gossiped bytes are either a report or refused") {
  rng random(1);
  const auto valid = engine::encode_scan_report({.marker = {log_index(5), true}, .records = 9, .hashes = {1, 2, 3}});
  CHECK(engine::encode_scan_report(engine::decode_scan_report(valid).value()) == valid);
  for (int round = 0; round < 2'000; ++round) {
    auto changed = valid;
    changed[random.below(changed.size())] = static_cast<std::byte>(random.next());
    if (random.chance(0.5)) changed.resize(random.below(2 * valid.size()));
    if (const auto report = engine::decode_scan_report(changed))
      REQUIRE((changed.size() == valid.size() && report->stage <= engine::scan_stage::missed));
  }
}

TEST_CASE("a violation of Raft's safety is logged as an error") {
  compared_nodes w(3);
  const auto leader = w.leader().value(), follower = (leader + 1) % 3, other = (leader + 2) % 3;
  const auto& core = *w[follower].look().raft;
  const auto contradict = [&](std::size_t from) {
    const raft::append_request append{core.commit(), core.current_term().prev(), core.commit(), {}, 0};
    w.say(from, follower, raft::message{w.id(from), w.id(follower), core.current_term(), append});
    w.run(1s);
  };
  contradict(other);
  CHECK(w.logged(follower, "[raft_conflict_below_commit]") == 0);
  contradict(leader);
  CHECK(w.logged(follower, "[raft_two_leaders]") == 1);
  CHECK(w.logged(follower, "[raft_conflict_below_commit]") == 1);
}

}  // namespace
