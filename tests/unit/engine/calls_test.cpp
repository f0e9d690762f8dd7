// What a caller is told: which requests a node takes in which state, what the answer to a command says, and what it
// says when the leader's disk is nearly full.

#include "catch.hpp"
#include "node/services.hpp"
#include "services/jobs/protocol.hpp"
#include "services/journals/journals.hpp"
#include "services/journals/protocol.hpp"
#include "services/kv/protocol.hpp"
#include "services/locks/locks.hpp"
#include "services/locks/protocol.hpp"
#include "unit/engine/expect.hpp"
#include "unit/engine/nodes.hpp"

namespace {

using namespace coterie;
using namespace coterie::engine;
using test::refusal;

/// Calls f with a default value of every request there is.
template <class F>
void for_each_request(F f) {
  const auto all = []<class... Request>(type_list<Request...>) { return std::vector<wire::request>{Request()...}; };
  for (const auto& r : all(all_requests())) f(r);
}

wire::append_journal append(std::string text) { return {"orders", "", {{"created", std::move(text)}}}; }

TEST_CASE("an answer is read by the plan of its write, not by its numbers") {
  const machine::machine m;
  const machine::answer a{errc{}, 7, 9, {}};
  const auto ids = [&](std::uint64_t count, std::size_t first) {
    return get<wire::appended>(respond_with_ids(count).respond({a, first, m})).ids;
  };
  REQUIRE(ids(3, 0) == std::vector<std::uint64_t>{7, 8, 9});
  REQUIRE(ids(1, 1) == std::vector<std::uint64_t>{8});
  REQUIRE(holds_alternative<wire::done>(respond_done().respond({a, 0, m})));
}

TEST_CASE("callers get the answers of their own commands") {
  test::nodes w(1);
  REQUIRE(w.run_until_active());
  const auto first = get<wire::appended>(*w.ask(0, append("1"))).ids;
  REQUIRE(first.size() == 1);
  REQUIRE(get<wire::appended>(*w.ask(0, append("2"))).ids.front() == first.front() + 1);
  wire::add_job job;
  job.job.id = "nightly";
  job.job.config.runner = "backup";
  job.job.config.when = calendar::interval_schedule{std::chrono::hours(1), {}};
  const auto added = get<wire::job_added>(*w.ask(0, job));
  REQUIRE(added.id == "nightly");
  REQUIRE(added.version == 1);
  REQUIRE(added.changed);
  REQUIRE(added.next);
  REQUIRE(holds_alternative<wire::done>(*w.ask(0, wire::remove_job{"nightly"})));
  REQUIRE(holds_alternative<wire::done>(*w.ask(0, wire::keep_journal{"orders", std::chrono::hours(1)})));
}

TEST_CASE("appends of one turn are one command, and each caller gets its own answer") {
  coterie::engine::options o;
  o.max_calls = 7;
  test::nodes w(3, o);
  REQUIRE(w.run_until_active());
  const auto other = (*w.leader() + 1) % 3;
  REQUIRE(w.ask(other, append("0")));  // commands leave as they come
  std::size_t sent = 0;
  w.lose = [&](std::size_t from, std::size_t, const wire::peer_message& m) {
    if (const auto* f = get_if<wire::forward>(&m); f && from == other) sent += f->commands.size();
    return false;
  };
  const auto append_two = wire::append_journal{"orders", "", {{"t", "1"}, {"t", "2"}}};
  const auto by_key = wire::append_journal{"orders", "k", {{"t", "4"}}};
  const auto elsewhere = wire::append_journal{"bills", "", {{"t", "5"}}};
  const auto calls =
      w.calls(other, {append_two, append("3"), by_key, elsewhere, append("6"), append("7"), append("8"), append("9")});
  REQUIRE(refusal(w.answers(calls.back()).list.front()) == errc::limit);
  REQUIRE(w.run_until([&] { return w.answers(calls[6]).over; }));
  CHECK(sent == 4);
  std::map<std::uint64_t, std::string> all;
  const auto peeked = w.ask(other, wire::peek_journal{"orders", 100, {}});
  for (const auto& e : get<wire::entries>(*peeked).list) all[e.id] = e.message;
  const auto texts = [&](std::size_t call) {
    std::string out;
    for (const auto id : get<wire::appended>(w.answers(calls[call]).list.front()).ids) out += all[id];
    return out;
  };
  CHECK(texts(0) == "12");
  CHECK(texts(1) == "3");
  CHECK(texts(2) == "4");
  CHECK(texts(4) == "6");
  CHECK(texts(6) == "8");

  w.lose = [&](std::size_t from, std::size_t, const wire::peer_message& m) {
    return from == other && holds_alternative<wire::forward>(m);
  };
  const auto lost = w.calls(other, {append("10"), append("11"), append("12")});
  w.cancel(other, lost[1]);
  REQUIRE(w.run_until([&] { return w.answers(lost[2]).over; }));
  CHECK(refusal(w.answers(lost[0]).list.front()) == errc::indeterminate);
  CHECK(w.answers(lost[1]).list.empty());
  CHECK(refusal(w.answers(lost[2]).list.front()) == errc::indeterminate);
}

TEST_CASE("a node without a log refuses exactly what needs one") {
  coterie::engine::options o;
  o.gossip_only = true;
  for_each_request([&](const wire::request& r) {
    test::nodes w(1, o);
    INFO(r.type().name);
    const auto code = refusal(w.ask(0, r, 20ms));
    if (traits_of(r).needs != wire::prerequisite::none && !holds_alternative<wire::remove_node>(r))
      REQUIRE(code == errc::unavailable);
    else
      REQUIRE(code != errc::unavailable);
  });
}

TEST_CASE("before the cluster is formed what reads the log here is refused at once, the rest waits") {
  for_each_request([&](const wire::request& r) {
    if (holds_alternative<wire::leave_cluster>(r)) return;  // has a reason of its own
    // kernel::level_for_clients refuses these, because a gossip-only node must respond with not_found.
    const bool has_fallback = holds_alternative<wire::poll_cache>(r) || holds_alternative<wire::poll_caches>(r) ||
                              holds_alternative<wire::client_open>(r);
    test::nodes w(3);
    REQUIRE(w[0].look().raft == nullptr);
    INFO(r.type().name);
    REQUIRE((refusal(w.ask(0, r, 20ms)) == errc::unavailable) ==
            (has_fallback || traits_of(r).needs >= wire::prerequisite::formed_cluster));
  });
}

TEST_CASE("a request waits for the base level unless it names a higher one") {
  constexpr wire::operation usual = wire::get_kv::traits();
  STATIC_REQUIRE(usual.level == base_level);
  STATIC_REQUIRE(usual.from_level(first_level).level == base_level);
  STATIC_REQUIRE(usual.from_level(base_level + 1).level == base_level + 1);
}

TEST_CASE("writes that wait for a new cluster keep their order") {
  test::nodes w(3);
  std::vector<coterie::engine::call_id> calls;
  REQUIRE(w.run_until([&] {
    calls.push_back(w.call(0, wire::set_kv{{"k", "v"}}, 30s));
    return w.active(0);
  }));
  REQUIRE(w.run_until([&] { return std::ranges::all_of(calls, [&](auto id) { return w.answers(id).over; }); }));
  std::vector<std::uint64_t> revisions;
  for (const auto id : calls) revisions.push_back(test::expect<wire::kv_set>(w.take_answer(id)).revision);
  CHECK(std::ranges::is_sorted(revisions));
}

TEST_CASE("the size of the writes that wait for a new cluster is limited") {
  test::nodes w(3);
  w.kill(1);
  w.kill(2);
  const auto large = append(std::string(8u << 20, 'x'));
  for (int round = 0; round < 2; ++round) {
    std::vector<coterie::engine::call_id> calls(32);
    for (auto& id : calls) id = w.call(0, large, 1s);
    CHECK(refusal(w.ask(0, append("m"), 100ms)) == errc::limit);
    w.cancel(0, calls.front());
    calls.push_back(w.call(0, large, 1s));
    REQUIRE(w.run_until([&] { return w.answers(calls.back()).over; }));
    CHECK(refusal(w.take_answer(calls.back())) == errc::no_quorum);
  }
}

TEST_CASE("until a cluster forms, calls time out with no_quorum, and a lock's caller waits no longer than it asked") {
  test::nodes w(3);
  w.kill(1);
  w.kill(2);
  const auto append = w.call(0, wire::append_journal{"j", "", {{"t", "m"}}}, 1s);
  const auto read = w.call(0, wire::get_kv{"k"}, 1s);
  const auto lock = w.call(0, wire::acquire_lock{"l", "", 1s, false, true}, 60s);
  w.run(500ms);
  for (const auto id : {append, read, lock}) CHECK(w.answers(id).list.empty());
  w.run(1s);
  for (const auto id : {append, read, lock}) REQUIRE(w.answers(id).over);
  for (const auto id : {append, read}) CHECK(refusal(w.take_answer(id)) == errc::no_quorum);
}

TEST_CASE("a node that stops takes only what ends or looks") {
  for_each_request([&](const wire::request& r) {
    test::nodes w(1);
    REQUIRE(w.run_until_active());
    w.call(0, wire::acquire_lock{"l", "", {}});
    REQUIRE(w.run_until([&] { return !locks_in(*w[0].look().machine).all().empty(); }));
    w.run(100ms);
    w.call(0, wire::stop_node{});  // goes on while the lock is held
    INFO(r.type().name);
    const auto code = refusal(w.ask(0, r, 10ms));
    if (traits_of(r).while_stopping())
      REQUIRE(code != errc::closed);
    else
      REQUIRE(code == errc::closed);
  });
}

TEST_CASE("a call without a time-out of its own waits as long as its node says") {
  for (const duration patience : {300ms, 9'000ms}) {
    coterie::engine::options o;
    o.call_timeout = patience;
    test::active_nodes w(3, o);
    w.kill(1);
    w.kill(2);
    const auto began = w.now().steady;
    const auto own = w.call(0, append("1"), 2'000ms), usual = w.call(0, append("2"));
    const auto waited = [&](coterie::engine::call_id id) {
      REQUIRE(w.run_until([&] { return w.answers(id).over; }));
      CHECK(refusal(w.answers(id).list.back()));
      return w.now().steady - began;
    };
    if (patience < 2s) CHECK(waited(usual) < 1s);
    CHECK(waited(own) < 3s);
    if (patience > 2s) CHECK(waited(usual) >= patience);
  }
}

TEST_CASE("a full disk of the leader is told as a limit, wherever the caller is") {
  test::nodes w(3);
  REQUIRE(w.run_until_active());
  const auto leader = *w.leader();
  const auto other = (leader + 1) % 3;
  w.tell(leader, disk_space{true});
  w.run(10ms);
  REQUIRE(refusal(w.ask(leader, append("here"), 1s)) == errc::limit);
  REQUIRE(refusal(w.ask(other, append("there"), 1s)) == errc::limit);
  // What is no data goes on, and so does data once there is space.
  REQUIRE(holds_alternative<wire::lock_granted>(*w.ask(other, wire::acquire_lock{"l", "", {}}, 1s)));
  w.tell(leader, disk_space{false});
  w.run(10ms);
  REQUIRE(holds_alternative<wire::appended>(*w.ask(other, append("again"), 1s)));
  REQUIRE(journals_in(*w[other].look().machine).all().at("orders").total == 1);
}

}  // namespace
