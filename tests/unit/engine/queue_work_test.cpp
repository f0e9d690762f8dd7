// Workers of queues on a node: when an entry goes to another one, and that none waits in vain.
#include <numeric>
#include <string>
#include <tuple>
#include <vector>

#include "catch.hpp"
#include "services/locks/protocol.hpp"
#include "services/queues/protocol.hpp"
#include "unit/engine/expect.hpp"
#include "unit/engine/nodes.hpp"

namespace {

using namespace coterie;
using namespace coterie::test;

struct work_world : active_nodes {
  work_world() : active_nodes(3) {}

  std::uint64_t add_entries(std::size_t count, machine::queue_item item = {"t", "m"}) {
    return expect<wire::appended>(ask(0, wire::add_entries{"q", std::vector(count, item)})).ids.front();
  }
  engine::call_id work(std::size_t i, std::uint32_t at_a_time) {
    const auto id = call(i, wire::work_queue{"q", at_a_time});
    run(500ms);
    return id;
  }
  template <class Answer>
  std::vector<Answer> told(engine::call_id worker) {
    std::vector<Answer> all;
    for (const auto& a : answers(worker).list)
      if (const auto* x = get_if<Answer>(&a)) all.push_back(*x);
    return all;
  }
  std::vector<wire::entry_given> given(engine::call_id worker) { return told<wire::entry_given>(worker); }
  /// The last one that the worker was told.
  instant deadline(engine::call_id worker) {
    const auto renewals = told<wire::lock_renewed>(worker);
    return instant(duration(renewals.empty() ? given(worker).back().deadline_raw_ns : renewals.back().deadline_raw_ns));
  }
  std::optional<wire::response> end(std::size_t i, const wire::entry_given& g, machine::work_outcome what) {
    return ask(i, wire::end_entry{"q", {.fence = g.entry.fence, .what = what}});
  }
};

}  // namespace

TEST_CASE("the entry of a worker that was killed waits for its last deadline, and takes no other's place", "[queues]") {
  work_world w;
  const auto killed = w.work(1, 1);
  w.add_entries(2);
  w.run(3s);
  const auto until = w.deadline(killed);
  const auto first = w.given(killed).at(0).entry;
  w.cancel(1, killed);
  const auto next = w.work(1, 1);
  REQUIRE(w.given(next).size() == 1);
  CHECK(w.given(next).at(0).entry.id == first.id + 1);
  CHECK(is<wire::done>(w.end(1, w.given(next).at(0), machine::work_outcome::done)));
  REQUIRE(w.run_until([&] { return w.given(next).size() == 2; }));
  CHECK(w.now().steady >= until);
  const auto again = w.given(next).at(1).entry;
  CHECK(again.id == first.id);
  CHECK(again.fence > first.fence);
  CHECK(again.error == "its worker was lost");
}

TEST_CASE("a handler that outlasts the passivation of its node keeps its entry", "[queues]") {
  work_world w;
  const auto stubborn = w.work(1, 1);
  w.add_entries(1);
  const auto other = w.work(2, 1);
  const auto passivation = w.call(1, wire::passivate_node{});
  REQUIRE(w.run_until([&] { return !w.told<wire::stop_entry>(stubborn).empty(); }));
  const auto until = w.deadline(stubborn);
  REQUIRE(w.run_until([&] { return !w.given(other).empty() || w.answers(passivation).over; }));
  CHECK(w.now().steady >= until);
  w.run(60s);
  CHECK(w.answers(passivation).over);
  CHECK(w.given(other).empty());
  CHECK(expect<wire::status_info>(w.ask(0, wire::get_status{})).conditions.back().summary ==
        "the queue q has the entry 1 at the passive node b");
  SECTION("its result counts") {
    CHECK(is<wire::done>(w.end(1, w.given(stubborn).at(0), machine::work_outcome::done)));
    REQUIRE(is<wire::done>(w.ask(1, wire::activate_node{})));
    w.add_entries(2);
    REQUIRE(w.run_until([&] { return w.given(stubborn).size() == 2; }));
    CHECK(w.given(other).at(0).entry.id != 1);
    return;
  }
  const auto last = w.deadline(stubborn);
  SECTION("its worker is killed") { w.cancel(1, stubborn); }
  SECTION("its node stops") { w.call(1, wire::stop_node{}); }
  REQUIRE(w.run_until([&] { return !w.given(other).empty(); }));
  CHECK(w.now().steady >= last);
  CHECK(w.given(other).at(0).entry.attempt == 1);
}

TEST_CASE("a handler keeps its entry if its node fails to leave", "[queues]") {
  work_world w;
  const auto stubborn = w.work(1, 1);
  w.add_entries(1);
  const auto other = w.work(2, 1);
  const auto leaving = w.call(1, wire::leave_cluster{}, 1s);
  w.run(60s);
  CHECK(holds_alternative<failure>(w.answers(leaving).list.at(0)));
  CHECK(w.given(other).empty());
  CHECK(is<wire::done>(w.end(1, w.given(stubborn).at(0), machine::work_outcome::done)));
}

TEST_CASE("a node confirms a handler timeout only if the worker is still connected", "[queues]") {
  work_world w;
  const auto first = w.work(1, 1);
  w.add_entries(1, {.handler_timeout = 1s, .attempts = 2});
  const auto other = w.work(2, 1);
  const bool is_killed = GENERATE(false, true);
  if (is_killed) w.cancel(1, first);
  REQUIRE(w.run_until([&] { return !w.given(other).empty(); }));
  CHECK(w.given(other).at(0).entry.attempt == (is_killed ? 1 : 2));
  CHECK(w.given(other).at(0).entry.error ==
        (is_killed ? "its worker was lost" : "the handler timed out after 1000 ms"));
}

TEST_CASE("a worker that ends keeps what it has, and a failure then is no attempt", "[queues]") {
  work_world w;
  const auto leaving = w.work(1, 1);
  w.add_entries(1);
  const auto other = w.work(2, 1);
  w.ask(1, wire::end_work{w.told<wire::working>(leaving).at(0).worker});
  w.run(20s);
  CHECK(w.given(other).empty());
  CHECK(w.deadline(leaving) > w.now().steady);
  CHECK_FALSE(w.answers(leaving).over);
  w.end(1, w.given(leaving).at(0), machine::work_outcome::failed);
  w.run(100ms);
  CHECK(w.answers(leaving).over);
  CHECK(w.given(other).at(0).entry.attempt == 1);
}

TEST_CASE("texts are read in the order of taking: an urgent entry waits for no backlog", "[queues]") {
  work_world w;
  const std::string large(200'000, 'x');
  w.add_entries(3, {"t", large});
  const auto urgent = w.add_entries(1, {.type = "t", .message = large, .priority = 9});
  const auto given = w.given(w.work(1, 4));
  REQUIRE(given.size() == 4);
  CHECK(given.front().entry.id == urgent);
  CHECK(given.front().entry.item.message == large);
}

TEST_CASE("a listing returns each entry once, from memory and from disk, in either order", "[queues]") {
  work_world w;
  w.add_entries(1'100, {.message = "m", .delay = 1h});
  w.add_entries(2'100);
  const auto needle = w.add_entries(1, {.message = "a Needle", .priority = 9});
  const auto list = [&](const wire::entry_filter& filter, bool newest_first) {
    std::vector<std::uint64_t> all;
    for (wire::list_entries next{"q", filter, 700, newest_first}; !next.filter.range.empty();) {
      const auto page = expect<wire::entry_page>(w.ask(1, next));
      for (const auto& e : page.entries) all.push_back(e.entry.id);
      next.filter.range = page.rest;
    }
    if (newest_first) std::ranges::reverse(all);
    return all;
  };
  std::vector<std::uint64_t> everything(needle);
  std::iota(everything.begin(), everything.end(), 1);
  for (const bool newest_first : {false, true}) {
    CHECK(list({}, newest_first) == everything);
    CHECK(list({.search = "nEEDLE"}, newest_first) == std::vector{needle});
    CHECK(list({.states = bit_of(machine::entry_state::delayed)}, newest_first).size() == 1'100);
  }

  const auto worker = w.work(2, 1);
  std::vector<std::uint64_t> pages;
  for (wire::change_entries purge{"q", machine::entry_action::purge}; !purge.filter.range.empty();) {
    const auto changed = expect<wire::entries_changed>(w.ask(1, purge));
    pages.push_back(changed.ids.size());
    purge.filter.range = changed.rest;
    w.add_entries(1);
  }
  CHECK(pages == std::vector<std::uint64_t>{1'000, 1'000, 1'000, 201});
  CHECK(list({}, false) == std::vector{needle, needle + 1, needle + 2, needle + 3, needle + 4});
  CHECK(w.told<wire::stop_entry>(worker).size() == 1);
  CHECK(w.same_state());
}

TEST_CASE("a listing or change of rare states finds the same entries without reading the whole queue", "[queues]") {
  using enum machine::entry_state;
  work_world w;
  w.ask(0, wire::control_queue{{.queue = "q", .result_ttl = 1h}});
  const auto worker = w.work(1, 3);
  w.add_entries(3);
  REQUIRE(w.run_until([&] { return w.given(worker).size() == 3; }));
  for (const std::size_t i : {2, 1})  // Their lane is sorted by the time at which they finish.
    w.ask(1, wire::end_entry{"q", {.fence = w.given(worker).at(i).entry.fence, .message = std::to_string(i)}});
  w.ask(0, wire::control_queue{{.queue = "q", .paused = true}});
  for (const auto* group : {"h", "g", "h"}) w.add_entries(12, {.group = group, .priority = 9});
  w.add_entries(1, {.delay = 2h});
  w.add_entries(1, {.not_before = w.now().wall + 90min});
  const bool are_ready_rare = GENERATE(true, false);
  for (int i = 0; i < 8; ++i) w.add_entries(1'000, {.delay = are_ready_rare ? 3h : 0h});
  w.add_entries(are_ready_rare ? 1'020 : 1, {.priority = 2});
  w.add_entries(1, {.delay = 1h});

  using found = std::vector<std::tuple<std::uint64_t, machine::entry_state, std::string>>;
  const auto list = [&](machine::entry_states states, std::uint32_t max, bool newest_first) {
    found all;
    for (wire::list_entries next{"q", {.states = states}, max, newest_first}; !next.filter.range.empty();) {
      const auto page = expect<wire::entry_page>(w.ask(1, next));
      for (const auto& e : page.entries) all.emplace_back(e.entry.id, e.state, e.result);
      next.filter.range = page.rest;
    }
    if (newest_first) std::ranges::reverse(all);
    return all;
  };
  const auto everything = list(machine::all_entry_states, 1'000, false);
  const auto rare = bit_of(are_ready_rare ? ready : delayed);
  for (const int states : {+rare, +bit_of(active), +bit_of(completed), bit_of(blocked) | bit_of(completed) | rare}) {
    auto expected = everything;
    std::erase_if(expected, [&](const auto& e) { return (bit_of(std::get<1>(e)) & states) == 0; });
    REQUIRE(!expected.empty());
    for (const bool newest_first : {false, true})
      CHECK(list(static_cast<machine::entry_states>(states), 25, newest_first) == expected);
  }

  const auto reads_before = w.disk_reads(1);
  CHECK(list(bit_of(completed), 25, true) == found{{2, completed, "1"}, {3, completed, "2"}});
  const wire::change_entries cancel{"q", machine::entry_action::cancel, {.states = bit_of(blocked)}};
  CHECK(expect<wire::entries_changed>(w.ask(1, cancel)).ids.size() == 34);
  CHECK(w.disk_reads(1) - reads_before == 5);  // two lanes, the texts and two results
  CHECK(list(bit_of(cancelled), 25, false).size() == 34);
  CHECK(w.same_state());
}

TEST_CASE("a listing of a rare state is complete if its lane exceeds the size of one read", "[queues]") {
  work_world w;
  w.add_entries(2'100);
  const auto worker = w.work(1, 1'000);
  REQUIRE(w.run_until([&] { return w.given(worker).size() == 1'000; }));
  w.ask(0, wire::control_queue{{.queue = "q", .paused = true}});
  for (const auto& g : w.given(worker))
    w.call(1, wire::end_entry{"q",
                              {.fence = g.entry.fence,
                               .what = machine::work_outcome::failed,
                               .message = std::string(1'000, 'e'),
                               .pause = 1h}});
  w.add_entries(1'000);
  w.run(1s);
  const wire::list_entries delayed{"q", {.states = bit_of(machine::entry_state::delayed)}, 1'000};
  const auto page = expect<wire::entry_page>(w.ask(1, delayed));
  REQUIRE(page.entries.size() == 1'000);
  CHECK(page.entries.back().entry.id == 1'000);
}

TEST_CASE("another node sees an entry's progress, warns about its group and waits for its result", "[queues]") {
  work_world w;
  const auto id = w.add_entries(2, {.group = "g"});
  CHECK(expect<failure>(w.ask(0, wire::wait_entry{"q", id, 1h})).code == errc::bad_argument);
  w.ask(0, wire::control_queue{{.queue = "q", .result_ttl = 5s}});
  w.ask(0, wire::set_queue{"q", {.warn_age = 10s}});
  const auto look_up = [&] {
    return expect<wire::entry_page>(w.ask(0, wire::list_entries{"q", {wire::entry_range::of(id)}})).entries;
  };
  const auto waiter = w.call(0, wire::wait_entry{"q", id, 1h});
  const auto fence = w.given(w.work(1, 2)).at(0).entry.fence;
  w.ask(1, wire::tell_progress{"q", fence, "half"});
  w.run(40s);
  CHECK(look_up().at(0).progress == "half");
  CHECK(look_up().at(0).worker == "b");
  CHECK(expect<wire::queue_list>(w.ask(0, wire::list_queues{}))
            .queues.at(0)
            .warning.ends_with("'g' is blocked by entry 1"));
  CHECK(w.answers(waiter).list.empty());
  w.ask(1, wire::end_entry{"q", {.fence = fence, .message = "42"}});
  w.run(4s);
  CHECK(w.told<wire::done>(waiter).size() == 1);
  CHECK(look_up().at(0).result == "42");
  w.run(3s);
  CHECK(look_up().empty());
}

TEST_CASE("a retry prefers another worker of the same node", "[queues]") {
  work_world w;
  const auto broken = w.work(1, 8), healthy = w.work(1, 1);
  w.add_entries(1);
  w.run(1s);
  w.end(1, w.given(broken).at(0), machine::work_outcome::failed);
  w.run(13s);
  CHECK(w.given(healthy).size() == 1);
}
