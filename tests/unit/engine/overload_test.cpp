// Bulk writes: each turn applies a bounded amount, producers wait, and other callers overtake them.
#include <algorithm>
#include <string>
#include <vector>

#include "catch.hpp"
#include "services/kv/protocol.hpp"
#include "services/locks/locks.hpp"
#include "services/locks/protocol.hpp"
#include "services/queues/protocol.hpp"
#include "services/queues/queues.hpp"
#include "unit/engine/expect.hpp"
#include "unit/engine/nodes.hpp"

namespace {

using namespace coterie;
using namespace coterie::test;

constexpr std::size_t batch_size = 20;

engine::options small_budgets() {
  engine::options o;
  o.work_per_turn = batch_size;
  o.max_inflight_work = 2 * batch_size;
  return o;
}

wire::add_entries keyed_batch(std::size_t number, std::size_t size = batch_size) {
  wire::add_entries batch{"bulk"};
  for (std::size_t i = 0; i < size; ++i) batch.items.push_back({.key = fmt::format("{}/{}", number, i)});
  return batch;
}

std::uint64_t entries_at(const nodes& w, std::size_t i) {
  const auto* q = queues_in(*w[i].look().machine).find("bulk");
  return q == nullptr ? 0 : q->record().entries;
}

}  // namespace

TEST_CASE("a node that catches up applies a bounded number of entries in each turn", "[overload]") {
  active_nodes w(3, small_budgets());
  const auto leader = *w.leader(), late = (leader + 1) % 3;
  w.cut(late);
  for (std::size_t n = 0; n < 20; ++n) expect<wire::appended>(w.ask(leader, keyed_batch(n)));
  std::uint64_t applied = 0, most = 0;
  w.took = [&](std::size_t, duration) {
    const auto before = std::exchange(applied, entries_at(w, late));
    most = std::max(most, applied - before);
  };
  w.cut(late, false);
  REQUIRE(w.run_until([&] { return applied == 20 * batch_size; }));
  CHECK(most == batch_size);
  CHECK(w.same_state());
}

TEST_CASE("a large batch is saved over several turns, and reaches the disk as a whole", "[overload]") {
  active_nodes w(1, small_budgets());
  w.run(2s);
  const auto rows_before = w.disk(0).size(disk::space::state);
  std::size_t turns = 0;
  w.took = [&](std::size_t, duration) {
    if (!w[0].has_backlog()) return;
    ++turns;
    CHECK(w.disk(0).size(disk::space::state) == rows_before);
  };
  const auto ids = expect<wire::appended>(w.ask(0, keyed_batch(0, 200))).ids;
  w.took = {};
  CHECK(turns >= 6);
  CHECK(w.disk(0).size(disk::space::state) == rows_before + 601);  // the queue, and three rows for each entry
  w.restart(0);
  CHECK(entries_at(w, 0) == 200);
  REQUIRE(w.run_until_active());
  CHECK(expect<wire::appended>(w.ask(0, keyed_batch(0, 200))).ids == ids);
}

TEST_CASE("locks and other queues overtake waiting batches, which keep their order", "[overload]") {
  active_nodes w(3, small_budgets());
  const auto at = (*w.leader() + GENERATE(0u, 1u)) % 3;
  std::vector<wire::request> requests;
  for (std::size_t n = 0; n < 20; ++n) requests.emplace_back(keyed_batch(n));
  requests.emplace_back(wire::add_entries{"mail", {{"t", "m"}}});
  requests.emplace_back(wire::acquire_lock{"bystander", "", {}});
  std::uint64_t before_lock = 0;
  w.took = [&](std::size_t, duration) {
    if (locks_in(*w[at].look().machine).all().empty()) before_lock = entries_at(w, at);
  };
  const auto calls = w.calls(at, std::move(requests));
  REQUIRE(w.run_until([&] { return entries_at(w, at) == 20 * batch_size; }));
  CHECK(before_lock <= 2 * batch_size);
  CHECK(expect<wire::appended>(w.take_answer(calls[20])).ids.front() == 3 * batch_size + 1);
  std::vector<std::uint64_t> first_ids;
  for (std::size_t n = 0; n < 20; ++n) first_ids.push_back(expect<wire::appended>(w.take_answer(calls[n])).ids.front());
  CHECK(std::ranges::is_sorted(first_ids));
}

TEST_CASE("a batch that has waited too long to be answered in time is not sent", "[overload]") {
  active_nodes w(1, small_budgets());
  w.hold_disk(0);
  w.call(0, keyed_batch(0, 2 * batch_size));
  const auto hurried = w.call(0, keyed_batch(1), 150ms), patient = w.call(0, keyed_batch(2), 5s);
  w.run(100ms);
  w.release_disk(0);
  REQUIRE(w.run_until([&] { return w.answers(patient).over && w.answers(hurried).over; }));
  CHECK(refusal(w.take_answer(hurried)) == errc::timeout);
  CHECK(is<wire::appended>(w.take_answer(patient)));
  CHECK(entries_at(w, 0) == 3 * batch_size);
}

TEST_CASE("a leader with a lasting backlog defers forwarded batches, and each is added once", "[overload]") {
  auto o = small_budgets();
  o.max_inflight_work = 10'000;
  active_nodes w(3, o);
  const auto leader = *w.leader(), follower = (leader + 1) % 3;
  const auto refused_before = w.counted(leader, "forward.refused");
  const engine::call_id late(1'000'000);
  int busy_turns = 0;
  w.took = [&](std::size_t i, duration) {
    if (i != leader || !w[i].has_backlog() || ++busy_turns > 30) return;
    w.pass(10ms);
    if (busy_turns == 30) w.tell(follower, engine::call{late, keyed_batch(1), {}});
  };
  w.calls(leader, {keyed_batch(0, 5'000), keyed_batch(2)});
  REQUIRE(w.run_until([&] { return w.answers(late).over; }));
  CHECK(w.counted(leader, "forward.refused") == refused_before + 1);
  CHECK(is<wire::appended>(w.take_answer(late)));
  CHECK(entries_at(w, follower) == 5'000 + 2 * batch_size);
}

TEST_CASE("a queue warns of its key quota and of its group limit before its length", "[overload][queues]") {
  engine::options o;
  o.limits.queue_keys = 100;
  o.limits.groups = 1;
  active_nodes w(1, o);
  const auto info = [&](const char* name) {
    return expect<wire::queue_list>(w.ask(0, wire::list_queues{name})).queues.at(0);
  };
  w.ask(0, keyed_batch(0, 80));
  CHECK(info("bulk").warning.empty());
  w.ask(0, keyed_batch(1, 1));
  CHECK(info("bulk").warning.find("holds 81 idempotency keys and has room for only 19") != std::string::npos);

  w.ask(0, wire::set_queue{"grouped", {.warn_length = 1}});
  w.call(0, wire::work_queue{"grouped", 2});
  w.ask(0, wire::add_entries{"grouped", {{.group = "a"}, {.group = "b"}, {.group = "c"}}});
  w.run(2s);
  CHECK(info("grouped").warning.find("its limit of active groups") != std::string::npos);
  CHECK(info("grouped").oldest >= 2s);
}

TEST_CASE("a leader whose disk is behind its followers defers large values, but not small ones", "[overload]") {
  active_nodes w(3);
  const auto leader = *w.leader(), follower = (leader + 1) % 3;
  const auto put = [&](std::size_t size) { return w.call(follower, wire::set_kv{{"k", std::string(size, 'x')}}); };
  w.hold_disk(leader);
  put(1);
  w.run(400ms);
  const auto large = put(100'000), small = put(1);
  w.run(200ms);
  CHECK(w.answers(small).over);
  CHECK(!w.answers(large).over);
  w.release_disk(leader);
  REQUIRE(w.run_until([&] { return w.answers(large).over; }));
  CHECK(is<wire::kv_set>(w.take_answer(large)));
  CHECK(w.leader() == leader);
}
