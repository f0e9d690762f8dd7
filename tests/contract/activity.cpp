// A node is taken out of service and put back, on clusters of 1, 3 and 5 nodes, as their leader or not
// (docs/how-to/run-a-cluster.md).
#include <algorithm>
#include <map>
#include <set>
#include <string>

#include "catch.hpp"
#include "services/journals/protocol.hpp"
#include "services/locks/protocol.hpp"
#include "unit/engine/job_world.hpp"

using namespace coterie;
using namespace coterie::test;
using namespace std::chrono_literals;

namespace {

struct world : job_world {
  std::map<std::size_t, engine::call_id> runners{};
  std::set<std::uint64_t> ended{};

  explicit world(std::size_t n) : job_world(n) {
    for (std::size_t i = 0; i < n; ++i) runners[i] = runner(i);
  }
  /// Time goes by, and runs that came end at once.
  void work(duration d) {
    for (duration done{}; done < d; done += 50ms) {
      run(50ms);
      for (const auto& [i, id] : runners)
        for (const auto& r : runs(id)) {
          if (!ended.insert(r.run.fence).second) continue;
          machine::finish_run f;
          f.id = r.run.job;
          f.fence = r.run.fence;
          REQUIRE(is<wire::done>(ask(i, wire::finish_job{f})));
        }
    }
  }
  std::size_t all_runs() {
    std::size_t n = 0;
    for (const auto& [i, id] : runners) n += runs(id).size();
    return n;
  }
  wire::status_info status(std::size_t i) { return expect<wire::status_info>(ask(i, wire::get_status{})); }
  engine::call_id lock(std::size_t i) { return call(i, wire::acquire_lock{"l", {}, {}}); }
  bool granted(engine::call_id id) {
    return std::ranges::any_of(answers(id).list,
                               [](const auto& a) { return holds_alternative<wire::lock_granted>(a); });
  }
  bool done(engine::call_id id) {
    return run_until([&] { return answers(id).over; }) && is<wire::done>(answers(id).list.back());
  }
  std::vector<std::string> states(std::size_t i) {
    std::vector<std::string> r;
    const auto id = call(i, wire::follow_events{0, false});
    REQUIRE(run_until([&] { return answers(id).over; }));
    for (const auto& a : answers(id).list)
      if (const auto* e = get_if<wire::event_out>(&a); e && e->kind == "node.state")
        for (const auto& [key, value] : e->fields)
          if (key == "state") r.push_back(value);
    return r;
  }
};

}  // namespace

TEST_CASE("a node that is passivated gives back what it has and gets nothing, until it is activated") {
  world w(GENERATE(1, 3, 5));
  const bool leads = GENERATE(true, false);
  if (w.size() == 1 && !leads) return;
  const auto leader = w.leader().value();
  const auto node = leads ? leader : (leader + 1) % w.size(), other = (node + 1) % w.size();
  const bool alone = w.size() == 1;
  INFO(w.size() << " nodes, " << (leads ? "the leader" : "another"));
  w.schedule("j", 200ms);
  w.work(5s);
  REQUIRE(w.all_runs() >= 20);
  const auto held = w.lock(node);
  REQUIRE(w.run_until([&] { return w.granted(held); }));
  const auto waits = alone ? held : w.lock(other);

  const auto down = w.call(node, wire::passivate_node{1s});
  w.work(500ms);
  CHECK(w.status(node).state == wire::node_phase::passivating);
  CHECK_FALSE(w.answers(held).over);  // the drain is for those who hold locks
  w.work(1s);
  REQUIRE(w.done(down));
  CHECK(refusal(w.answers(held).list.back()) == errc::passive);
  CHECK(w.status(node).state == wire::node_phase::passive);
  CHECK_FALSE(w.status(node).ready);
  if (!alone) CHECK(w.run_until([&] { return w.granted(waits); }, 1s));

  const auto here = w.runs(w.runners[node]).size(), all = w.all_runs();
  w.work(5s);
  CHECK(w.runs(w.runners[node]).size() == here);
  if (alone)
    CHECK(w.all_runs() == all);
  else
    CHECK(w.all_runs() >= all + 24);
  const auto refused = w.lock(node);
  REQUIRE(w.run_until([&] { return w.answers(refused).over; }, 1s));
  CHECK(refusal(w.answers(refused).list.back()) == errc::passive);
  // It votes, and has what the others have.
  CHECK(is<wire::appended>(w.ask(other, wire::append_journal{"log", {}, {{"t", "m"}}})));
  CHECK(is<wire::appended>(w.ask(node, wire::append_journal{"log", {}, {{"t", "m"}}})));
  w.run(1s);
  CHECK(w[node].look().machine->digest() == w[other].look().machine->digest());

  const auto before = w.all_runs();
  REQUIRE(w.done(w.call(node, wire::activate_node{})));
  CHECK(w.status(node).state == wire::node_phase::active);
  CHECK(w.run_until([&] { return w.status(node).ready; }, 1s));
  if (alone) CHECK(w.run_until([&] { return w.all_runs() > before; }, 1s));
  const auto told = w.states(node);
  REQUIRE(told.size() >= 4);
  CHECK(std::vector(told.end() - 4, told.end()) ==
        std::vector<std::string>{"passivating", "passive", "activating", "active"});
}

TEST_CASE("while one node after another is passive, no time of a job is left out or doubled") {
  world w(GENERATE(3, 5));
  w.schedule("j", 500ms);
  for (std::size_t i = 0; i < w.size(); ++i) {
    w.work(1s);
    const auto down = w.call(i, wire::passivate_node{0s});
    w.work(2s);
    REQUIRE(w.done(down));
    const auto up = w.call(i, wire::activate_node{});
    w.work(1s);
    REQUIRE(w.done(up));
  }
  std::set<wall_time> times;
  for (const auto& [i, id] : w.runners)
    for (const auto& r : w.runs(id)) CHECK(times.insert(r.run.scheduled).second);
  REQUIRE(times.size() >= 8 * w.size() - 2);
  CHECK(*times.rbegin() - *times.begin() == 500ms * (times.size() - 1));
}
