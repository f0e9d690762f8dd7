// What the services do during the faults of docs/services/failure-modes.md.
#include "catch.hpp"
#include "services/journals/protocol.hpp"
#include "services/kv/protocol.hpp"
#include "services/locks/protocol.hpp"
#include "services/messages/protocol.hpp"
#include "services/queues/protocol.hpp"
#include "services/transactions/protocol.hpp"
#include "unit/engine/job_world.hpp"

namespace {

using namespace coterie;
using namespace coterie::test;

struct failing_nodes : job_world {
  explicit failing_nodes(std::size_t n = 3) : job_world(n) {}

  std::size_t leading = leader().value(), victim = (leading + 1) % size(), other = (leading + 2) % size();
  const wire::acquire_lock acquire{"l", "", {}};
  const wire::append_journal append{"j", "", {{"t", "m"}}};
  const wire::add_entries enqueue{"q", {{"t", "m"}}};
  const wire::set_kv put{{"k", "v"}}, put_ephemeral{{"k", "v", true}};

  static wire::add_job periodic_job(bool is_local) {
    wire::add_job request{{}, is_local};
    request.job.id = "periodic";
    request.job.config.runner = "backup";
    request.job.config.when = calendar::interval_schedule{10s};
    request.job.config.on_overlap = machine::overlap_policy::allow;
    return request;
  }
  template <class Response>
  std::vector<Response> received(engine::call_id id) {
    std::vector<Response> all;
    for (const auto& response : answers(id).list)
      if (const auto* x = get_if<Response>(&response)) all.push_back(*x);
    return all;
  }
  template <class Response>
  Response wait_for(engine::call_id id) {
    REQUIRE(run_until([&] { return !received<Response>(id).empty(); }));
    return received<Response>(id).front();
  }
  bool has_key(std::size_t i) { return !expect<wire::kv_list>(ask(i, wire::get_kv{"k", true})).values.empty(); }
  /// Processes one batch of the journal, and returns its size.
  std::size_t consume(std::size_t i) {
    const auto batch = expect<wire::entries>(ask(i, wire::begin_process{"j", 100}));
    REQUIRE(!batch.list.empty());
    expect<wire::done>(ask(i, wire::end_process{"j", batch.token, batch.list.back().id}));
    return batch.list.size();
  }
};

}  // namespace

TEST_CASE("a crashed node's lock, entry and ephemeral key last for its TTL, even if it restarts sooner") {
  failing_nodes w;
  const auto hold = w.call(w.victim, w.acquire);
  expect<wire::kv_set>(w.ask(w.victim, w.put_ephemeral));
  expect<wire::appended>(w.ask(w.victim, w.enqueue));
  w.wait_for<wire::entry_given>(w.call(w.victim, wire::work_queue{"q", 1}));
  w.wait_for<wire::lock_renewed>(hold);
  const auto waiter = w.call(w.other, w.acquire), worker = w.call(w.other, wire::work_queue{"q", 1});
  w.kill(w.victim);
  if (GENERATE(false, true)) w.restart(w.victim);
  for (const bool has_expired : {false, true}) {
    w.run(has_expired ? 1s : 4'500ms);
    CHECK(w.received<wire::lock_granted>(waiter).empty() == !has_expired);
    CHECK(w.received<wire::entry_given>(worker).empty() == !has_expired);
    CHECK(w.has_key(w.other) == !has_expired);
  }
}

TEST_CASE("a crashed or partitioned node misses messages, also after it has returned") {
  failing_nodes w;
  const wire::listen subscribe{"news"};
  const auto near = w.call(w.other, subscribe);
  auto far = w.call(w.victim, subscribe);
  const bool crashes = GENERATE(false, true);
  crashes ? w.kill(w.victim) : w.cut(w.victim);
  expect<wire::done>(w.ask(w.leading, wire::publish{"news", "during"}));
  CHECK(w.wait_for<wire::message_out>(near).body == "during");
  w.run(10s);
  crashes ? w.restart(w.victim) : w.cut(w.victim, false);
  if (crashes) far = w.call(w.victim, subscribe);
  w.run(10s);
  expect<wire::done>(w.ask(w.leading, wire::publish{"news", "after"}));
  CHECK(w.wait_for<wire::message_out>(far).body == "after");
}

TEST_CASE("a subscriber learns of a gap once its node is back and every peer sends to it again") {
  failing_nodes w;
  const auto cut_off = GENERATE(false, true) ? w.leading : w.victim;
  const wire::listen subscribe{.channel = "news", .gaps = true};
  const auto far = w.call(cut_off, subscribe), near = w.call(w.other, subscribe);
  const auto older = w.call(cut_off, wire::listen{"news"});
  w.cut(cut_off);
  w.run(GENERATE(as<duration>(), 2'500ms, 30s));
  CHECK(w.received<wire::message_gap>(far).empty());
  CHECK(!expect<wire::status_info>(w.ask(cut_off, wire::get_brief_status{})).quorum);
  w.cut(cut_off, false);
  REQUIRE(w.run_until([&] { return !w.received<wire::message_gap>(far).empty(); }, 9s));
  for (std::size_t i = 0; i < w.size(); ++i) expect<wire::done>(w.ask(i, wire::publish{"news", "after"}));
  w.run(20s);
  CHECK(w.received<wire::message_out>(far).size() == 2);
  CHECK(w.received<wire::message_gap>(far).size() == 1);
  CHECK(!w.answers(far).over);
  CHECK(expect<wire::status_info>(w.ask(cut_off, wire::get_brief_status{})).quorum);
  CHECK(w.received<wire::message_gap>(near).empty());
  CHECK(w.received<wire::message_gap>(older).empty());
}

TEST_CASE("an election or a pause of all nodes reports no gap, but a lasting loss of the other voters does") {
  failing_nodes w;
  const auto subscriber = w.call(w.victim, wire::listen{.channel = "news", .gaps = true});
  w.pass(10s);
  w.run(20s);
  w.leading = w.leader().value();
  const auto first = w.leading == w.victim ? w.other : w.leading, second = 3 - first - w.victim;
  w.kill(first);
  w.run(20s);
  CHECK(w.received<wire::message_gap>(subscriber).empty());
  w.kill(second);
  w.run(5s);
  w.restart(second);
  w.wait_for<wire::message_gap>(subscriber);
}

TEST_CASE("messages reach the other nodes of a minority") {
  failing_nodes w(5);
  const auto subscriber = w.call(1, wire::listen{"news"});
  for (std::size_t i = 2; i < w.size(); ++i) w.cut(i);
  w.run(10s);
  REQUIRE(!w.active(0));
  expect<wire::done>(w.ask(0, wire::publish{"news", "during"}));
  CHECK(w.wait_for<wire::message_out>(subscriber).body == "during");
}

TEST_CASE("a write that is pending when the leader fails is applied once, and its node keeps its lock") {
  failing_nodes w;
  const auto hold = w.call(w.victim, w.acquire);
  w.wait_for<wire::lock_granted>(hold);
  const bool is_committed = GENERATE(false, true);
  w.lose = [&](std::size_t from, std::size_t to, const wire::peer_message&) {
    return from == w.leading && (to == w.victim || !is_committed);
  };
  const auto write = w.call(w.victim, w.append), read = w.call(w.victim, wire::get_kv{"k", true});
  w.run(50ms);
  REQUIRE(w.answers(write).list.empty());
  w.cut(w.leading);
  w.wait_for<wire::appended>(write);
  w.wait_for<wire::kv_list>(read);
  w.run(10s);
  CHECK(w[w.leading].look().raft->current_role() != raft::role::leader);
  CHECK(w.consume(w.other) == 1);
  CHECK(!w.answers(hold).over);
}

TEST_CASE("a partitioned node processes its journal entries and runs local jobs, and its watches are silent") {
  failing_nodes w;
  const auto runner = w.runner(w.victim), watch = w.call(w.victim, wire::watch_kv{"k", false});
  expect<wire::job_added>(w.ask(w.victim, w.periodic_job(true)));
  expect<wire::appended>(w.ask(w.victim, w.append));
  w.run(1s);
  const auto responses = w.answers(watch).list.size();
  w.cut(w.victim);
  expect<wire::kv_set>(w.ask(w.other, w.put));
  REQUIRE(w.run_until([&] { return !w.active(w.victim); }));
  const auto runs = w.runs(runner).size();
  CHECK(w.run_until([&] { return w.runs(runner).size() > runs; }));
  CHECK(w.stops(runner) == 0);
  CHECK(refusal(w.ask(w.victim, w.append)) == errc::no_quorum);
  CHECK(w.consume(w.victim) == 1);
  CHECK(w.answers(watch).list.size() == responses);
  w.cut(w.victim, false);
  CHECK(w.wait_for<wire::kv_out>(watch).value == "v");
}

TEST_CASE("a worker stops during a partition or pause and then resumes, but its lock and ephemeral key are gone") {
  failing_nodes w;
  expect<wire::lock_granted>(w.ask(w.victim, w.acquire));
  expect<wire::kv_set>(w.ask(w.victim, w.put_ephemeral));
  expect<wire::appended>(w.ask(w.other, w.enqueue));
  const auto worker = w.call(w.victim, wire::work_queue{"q", 2});
  w.wait_for<wire::entry_given>(worker);
  w.cut(w.victim);
  expect<wire::appended>(w.ask(w.other, w.enqueue));
  GENERATE(false, true) ? w.pass(5s) : w.run(5s);
  w.run(10ms);
  CHECK(w.received<wire::stop_entry>(worker).size() == 1);
  w.run(10s);
  CHECK(w.received<wire::entry_given>(worker).size() == 1);
  w.cut(w.victim, false);
  REQUIRE(w.run_until([&] { return w.received<wire::entry_given>(worker).size() > 1; }));
  CHECK(!w.has_key(w.victim));
  CHECK(is<wire::lock_granted>(w.ask(w.other, w.acquire)));
}

TEST_CASE("a broken link between the leader and a voter moves the leadership to the third voter") {
  failing_nodes w;
  w.run(30s);
  const auto is_broken = [&](std::size_t from, std::size_t to) { return from != w.other && to != w.other; };
  w.lose = [&](std::size_t from, std::size_t to, const wire::peer_message&) { return is_broken(from, to); };
  w.way = [&](std::size_t from, std::size_t to) { return is_broken(from, to) ? 1h : 0h; };
  w.run(6s);
  REQUIRE(w.leader() == w.leading);
  CHECK(w.active(w.victim));  // It renews its session through the relay tree.
  CHECK(is<wire::kv_set>(w.ask(w.victim, w.put, 1s)));
  REQUIRE(w.run_until([&] { return w.leader() == w.other; }, 7s));
  for (std::size_t i = 0; i < w.size(); ++i) CHECK(is<wire::appended>(w.ask(i, w.append)));
  CHECK(!w.run_until([&] { return w.leader() != w.other; }, 60s));
}

TEST_CASE("blocked TCP between the leader and a voter moves the leadership too, unless the voter has no TCP at all") {
  failing_nodes w;
  const bool reaches_third = GENERATE(true, false);
  w.run(30s + GENERATE(0s, 3s, 6s));  // The links are tested every 10 s.
  w.lose = [&](std::size_t from, std::size_t to, const wire::peer_message&) {
    return reaches_third ? from != w.other && to != w.other : from == w.victim || to == w.victim;
  };
  const auto& raft = *w[w.other].look().raft;
  if (reaches_third) {
    REQUIRE(w.run_until([&] { return w.leader() == w.other; }, 14s));
    for (std::size_t i = 0; i < w.size(); ++i) CHECK(is<wire::appended>(w.ask(i, w.append)));
  }
  CHECK(!w.run_until([&, term = raft.current_term()] { return raft.current_term() != term; }, 60s));
}

TEST_CASE("a jump of every clock neither ends nor extends a lease or the TTL of a key") {
  failing_nodes w;
  w.run(10ms);  // The stamp of a new cluster's first entry is not trusted, so the key needs a later one.
  const auto hold = w.call(w.victim, w.acquire);
  w.wait_for<wire::lock_granted>(hold);
  const auto waiter = w.call(w.other, w.acquire);
  expect<wire::kv_stepped>(w.ask(w.other, wire::step_kv{{.ops = {{machine::kv_action::put, "k", "v", 0, 12s}}}}));
  const auto jump = GENERATE(-1h, 1h);
  for (std::size_t i = 0; i < w.size(); ++i) w.set_wall(i, jump);
  w.run(11s);
  CHECK(w.has_key(w.other));
  CHECK(!w.answers(hold).over);
  CHECK(w.received<wire::lock_granted>(waiter).empty());
  w.cut(w.victim);
  for (std::size_t i = 0; i < w.size(); ++i) w.set_wall(i, 2 * jump);
  w.run(6s);
  CHECK(!w.has_key(w.other));
  CHECK(w.answers(hold).over);
  CHECK(!w.received<wire::lock_granted>(waiter).empty());
}

TEST_CASE("nearly full disks refuse new data of every service, and allow reads, removals, locks and workers") {
  failing_nodes w;
  const auto at = GENERATE(false, true) ? w.leading : w.other;
  const std::vector<wire::request> additions{w.periodic_job(false), w.enqueue, w.append, w.put};
  for (const auto& request : additions) REQUIRE(!refusal(w.ask(at, request).value()));
  for (std::size_t i = 0; i < w.size(); ++i) w.tell(i, engine::disk_space{true});
  for (const auto& request : additions) CHECK(refusal(w.ask(at, request)) == errc::limit);
  CHECK(w.has_key(at));
  CHECK(is<wire::kv_set>(w.ask(at, wire::set_kv{{"k", std::nullopt}})));
  CHECK(is<wire::done>(w.ask(at, wire::remove_job{"periodic"})));
  CHECK(is<wire::lock_granted>(w.ask(at, w.acquire)));
  const auto fence = w.wait_for<wire::entry_given>(w.call(at, wire::work_queue{"q", 1})).entry.fence;
  CHECK(is<wire::done>(w.ask(at, wire::end_entry{"q", {.fence = fence, .what = machine::work_outcome::done}})));
  w.tell(w.leading, engine::disk_space{false});
  for (const auto& request : additions) CHECK(!refusal(w.ask(at, request).value()));
}

TEST_CASE("a disk that hangs for 40 s ends its node's session, unless a caller holds something with it") {
  failing_nodes w;
  bool holds = true;
  SECTION("nothing") { holds = false; }
  SECTION("an ephemeral key") { expect<wire::kv_set>(w.ask(w.victim, w.put_ephemeral)); }
  SECTION("a job run") {
    const auto runner = w.runner(w.victim);
    w.schedule();
    w.first_run(runner);
  }
  SECTION("a queue entry") {
    expect<wire::appended>(w.ask(w.other, w.enqueue));
    w.wait_for<wire::entry_given>(w.call(w.victim, wire::work_queue{"q", 1}));
  }
  const auto session = w[w.victim].look().session;
  const auto has_expired = [&] { return w[w.other].look().machine->session(session) == nullptr; };
  w.hold_disk(w.victim);
  expect<wire::appended>(w.ask(w.other, w.append));
  CHECK(!w.run_until(has_expired, 40s));
  CHECK(w.run_until(has_expired, 6s) == !holds);
}

TEST_CASE("a standby does not replace a lost majority, whose return restores every write") {
  failing_nodes w;
  const auto standby = w.add("d");
  w.run(30s);
  expect<wire::kv_set>(w.ask(standby, w.put));
  for (const auto i : {w.victim, w.other}) w.kill(i);
  w.run(90s);
  for (const auto i : {w.leading, standby}) CHECK(refusal(w.ask(i, w.append)) == errc::no_quorum);
  for (const auto i : {w.victim, w.other}) w.restart(i);
  REQUIRE(w.run_until_active());
  for (std::size_t i = 0; i < w.size(); ++i) CHECK(w.has_key(i));
}
