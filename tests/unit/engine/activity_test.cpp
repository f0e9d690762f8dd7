// Passive nodes: what they are not given, and in which order work is put down.
#include "services/journals/protocol.hpp"
#include "services/locks/protocol.hpp"
#include "unit/engine/job_world.hpp"

using namespace coterie;
using namespace coterie::test;
using namespace std::chrono_literals;
using Catch::Matchers::ContainsSubstring;

namespace {

using enum wire::node_phase;

struct world : job_world {
  using job_world::job_world;
  wire::node_phase phase(std::size_t i) { return expect<wire::status_info>(ask(i, wire::get_status{})).state; }
  bool ready(std::size_t i) { return expect<wire::status_info>(ask(i, wire::get_status{})).ready; }
  engine::call_id lock(std::size_t i, const std::string& name = "l") {
    return call(i, wire::acquire_lock{name, {}, {}});
  }
  bool granted(engine::call_id id) {
    return std::ranges::any_of(answers(id).list,
                               [](const auto& a) { return holds_alternative<wire::lock_granted>(a); });
  }
  bool over(engine::call_id id, duration patience = 10s) {
    return run_until([&] { return answers(id).over; }, patience);
  }
  bool done(engine::call_id id) { return over(id) && is<wire::done>(answers(id).list.back()); }
  /// As the node told it.
  std::vector<std::string> states(std::size_t i) {
    std::vector<std::string> r;
    const auto id = call(i, wire::follow_events{0, false});
    REQUIRE(over(id));
    for (const auto& a : answers(id).list)
      if (const auto* e = get_if<wire::event_out>(&a); e && e->kind == "node.state")
        for (const auto& [key, value] : e->fields)
          if (key == "state") r.push_back(value);
    return r;
  }
};

}  // namespace

TEST_CASE("a passive node gets no locks and no runs, and takes part in everything else") {
  world w(3);
  const auto here = w.runner(0), there = w.runner(1);
  REQUIRE(w.done(w.call(0, wire::passivate_node{})));
  CHECK(w.phase(0) == passive);
  CHECK_FALSE(w.ready(0));
  const auto refused = w.lock(0);
  REQUIRE(w.over(refused));
  CHECK(refusal(w.answers(refused).list.back()) == errc::passive);
  w.schedule("j", 200ms);
  w.run(3s);
  CHECK(w.runs(here).empty());
  CHECK(w.runs(there).size() > 0);
  CHECK(is<wire::appended>(w.ask(0, wire::append_journal{"log", {}, {{"t", "m"}}})));
  w.kill(2);  // its vote is the second of three
  const auto granted = w.lock(1);
  REQUIRE(w.run_until([&] { return w.granted(granted); }, 20s));

  REQUIRE(w.done(w.call(0, wire::activate_node{})));
  CHECK(w.phase(0) == active);
  CHECK(w.run_until([&] { return w.ready(0); }));
  const auto again = w.lock(0, "other");
  CHECK(w.run_until([&] { return w.granted(again); }));
  const auto all = w.states(0);
  REQUIRE(all.size() >= 4);
  CHECK(std::vector(all.end() - 4, all.end()) ==
        std::vector<std::string>{"passivating", "passive", "activating", "active"});
}

TEST_CASE("a node that becomes active again is given runs within a second") {
  world w(1);
  const auto runner = w.runner();
  REQUIRE(w.done(w.call(0, wire::passivate_node{})));
  w.schedule("j", 100ms);
  w.run(2s);
  REQUIRE(w.runs(runner).empty());
  REQUIRE(w.done(w.call(0, wire::activate_node{})));
  CHECK(w.run_until([&] { return !w.runs(runner).empty(); }, 1s));
}

TEST_CASE("runs have their drain, are asked to stop then, and stay active if they continue") {
  world w(1);
  const auto runner = w.runner();
  w.schedule("j", 1h);
  wire::add_job soon;
  soon.job.id = "soon";
  soon.job.config.runner = "backup";
  soon.job.config.when = calendar::once_schedule{};
  REQUIRE(is<wire::job_added>(w.ask(0, soon)));
  const auto run = w.first_run(runner);
  const auto end = w.call(0, wire::passivate_node{1s});
  w.run(900ms);
  CHECK(w.phase(0) == passivating);
  CHECK(w.stops(runner) == 0);
  SECTION("it ends by itself") {
    REQUIRE(is<wire::done>(w.finish(run)));
    REQUIRE(w.done(end));
    CHECK(w.stops(runner) == 0);
  }
  SECTION("it ends when it is asked to") {
    REQUIRE(w.run_until([&] { return w.stops(runner) == 1; }, 1s));
    CHECK_FALSE(w.answers(end).over);
    REQUIRE(is<wire::done>(w.finish(run, machine::outcome::aborted)));
    REQUIRE(w.done(end));
  }
  SECTION("it goes on") {
    REQUIRE(w.done(end));
    CHECK(!expect<wire::run_list>(w.ask(0, wire::job_history{"soon", 1})).runs.front().run.what);
    CHECK(is<wire::done>(w.finish(run)));
  }
  CHECK(w.phase(0) == passive);
}

TEST_CASE("a run that takes long to stop is repeated when it has, and no sooner") {
  world w(3);
  const auto here = w.runner(0);
  REQUIRE(w.run_until([&] { return w[0].look().machine->globals().level == newest_level; }));
  wire::add_job soon;
  soon.job.id = "soon";
  soon.job.config.runner = "backup";
  soon.job.config.when = calendar::once_schedule{};
  soon.job.config.rerun_if_lost = true;
  REQUIRE(is<wire::job_added>(w.ask(0, soon)));
  const auto run = w.first_run(here);
  const auto there = w.runner(1);
  REQUIRE(w.done(w.call(0, wire::passivate_node{0s})));
  w.run(10s);
  CHECK(w.runs(there).empty());
  REQUIRE(is<wire::done>(w.finish(run, machine::outcome::aborted)));
  CHECK(w.run_until([&] { return w.runs(there).size() == 1; }, 1s));
}

TEST_CASE("a lock that is held is waited for, as long as the drain, and others get it then") {
  world w(3);
  const auto held = w.lock(0);
  REQUIRE(w.run_until([&] { return w.granted(held); }));
  const auto waits = w.lock(1);
  const auto end = w.call(0, wire::passivate_node{1s});
  w.run(900ms);
  CHECK_FALSE(w.granted(waits));
  CHECK_FALSE(w.answers(held).over);
  REQUIRE(w.run_until([&] { return w.answers(held).over; }, 1s));
  CHECK(refusal(w.answers(held).list.back()) == errc::passive);
  REQUIRE(w.done(end));
  CHECK(w.run_until([&] { return w.granted(waits); }, 1s));
}

TEST_CASE("a node may start passive, and changes wait for one another") {
  engine::options o;
  o.start_passive = true;
  nodes plain(1, o);
  REQUIRE(plain.run_until([&] {
    const auto s = plain.ask(0, wire::get_status{});
    return s && get<wire::status_info>(*s).state == passive;
  }));
  const auto up = plain.call(0, wire::activate_node{}), down = plain.call(0, wire::passivate_node{}),
             again = plain.call(0, wire::activate_node{});
  REQUIRE(plain.run_until([&] { return plain.answers(again).over; }));
  CHECK(is<wire::done>(plain.answers(up).list.back()));
  CHECK(is<wire::done>(plain.answers(down).list.back()));
  CHECK(is<wire::done>(plain.answers(again).list.back()));
  CHECK(get<wire::status_info>(*plain.ask(0, wire::get_status{})).state == active);
}

TEST_CASE("without a majority a node becomes passive, and active only when there is one") {
  world w(3);
  w.cut(0);
  w.run(7s);  // its session is over
  REQUIRE(w.done(w.call(0, wire::passivate_node{})));
  CHECK(w.phase(0) == passive);
  const auto up = w.call(0, wire::activate_node{}, 2'000ms);
  REQUIRE(w.over(up));
  CHECK(refusal(w.answers(up).list.back()) == errc::timeout);
  CHECK(w.phase(0) == passive);
  w.cut(0, false);
  REQUIRE(w.done(w.call(0, wire::activate_node{}, 20'000ms)));
}

TEST_CASE("a run that ended without a majority holds up no passivation") {
  world w(3);
  const auto runner = w.runner(0);
  w.schedule("j", 500ms);
  const auto run = w.first_run(runner);
  w.cut(0);
  w.run(1s);
  machine::finish_run f;
  f.id = run.run.job;
  f.fence = run.run.fence;
  w.call(0, wire::finish_job{f});
  const auto end = w.call(0, wire::passivate_node{});
  REQUIRE(w.over(end, 10s));
  CHECK(w.phase(0) == passive);
}

TEST_CASE("an activation that is given up, or waits too long for its turn, leaves the node passive") {
  world w(3);
  REQUIRE(w.done(w.call(0, wire::passivate_node{})));
  w.cut(0);
  w.run(7s);
  const auto up = w.call(0, wire::activate_node{}, 60'000ms), next = w.call(0, wire::activate_node{}, 1'000ms);
  REQUIRE(w.over(next, 2s));
  CHECK(refusal(w.answers(next).list.back()) == errc::timeout);
  w.cancel(0, up);
  w.run(1s);
  w.cut(0, false);
  w.run(5s);
  CHECK(w.phase(0) == passive);
}

TEST_CASE("changes that are asked for at once are told one after the other") {
  world w(1);
  const auto down = w.call(0, wire::passivate_node{}), up = w.call(0, wire::activate_node{});
  REQUIRE(w.done(up));
  REQUIRE(w.done(down));
  const auto all = w.states(0);
  REQUIRE(all.size() >= 4);
  CHECK(std::vector(all.end() - 4, all.end()) ==
        std::vector<std::string>{"passivating", "passive", "activating", "active"});
}

TEST_CASE("a passivation begins with a while in which the node goes on as before, but is not ready") {
  engine::options o;
  o.gate_delay = 2s;
  world w(3, o);
  const auto request = w.call(0, wire::passivate_node{});
  w.run(1'900ms);
  CHECK(w.phase(0) == passivating);
  CHECK_FALSE(w.ready(0));
  const auto early = w.lock(0, "early");
  REQUIRE(w.run_until([&] { return w.granted(early); }, 90ms));
  w.call(0, wire::release_lock{"early", get<wire::lock_granted>(w.answers(early).list.front()).fence});
  w.run(200ms);
  const auto late = w.lock(0, "late");
  REQUIRE(w.over(late));
  CHECK(refusal(w.answers(late).list.back()) == errc::passive);
  CHECK(w.done(request));
}

TEST_CASE("a node that stops refuses what waits") {
  world w(3);
  REQUIRE(w.done(w.call(0, wire::passivate_node{})));
  const auto ids = w.calls(0, {wire::activate_node{}, wire::stop_node{}, wire::activate_node{}});
  for (const auto i : {0, 2}) {
    REQUIRE(w.over(ids[i]));
    CHECK(refusal(w.answers(ids[i]).list.back()) == errc::closed);
  }
  REQUIRE(w.over(ids[1]));
}

TEST_CASE("a passive node that could not leave stays passive, an active one takes locks again") {
  const bool rests = GENERATE(false, true);
  world w(3);
  if (rests) REQUIRE(w.done(w.call(0, wire::passivate_node{})));
  for (const std::size_t i : {1, 2}) w.cut(i);
  const auto leave = w.call(0, wire::leave_cluster{}, 1'000ms);
  REQUIRE(w.over(leave, 20s));
  REQUIRE(refusal(w.answers(leave).list.back()) == errc::indeterminate);
  for (const std::size_t i : {1, 2}) w.cut(i, false);
  CHECK(w.run_until([&] { return w.phase(0) == (rests ? passive : active); }, 30s));
  const auto lock = w.lock(0);
  if (rests) {
    REQUIRE(w.over(lock));
    CHECK(refusal(w.answers(lock).list.back()) == errc::passive);
  } else {
    CHECK(w.run_until([&] { return w.granted(lock); }, 10s));
  }
}

namespace {
/// What node `i` sees of node `of`.
wire::member_activity seen(world& w, std::size_t i, std::size_t of) {
  for (const auto& m : expect<wire::member_list>(w.ask(i, wire::get_members{})).members)
    if (m.name == world::name(of)) return m.activity;
  return {};
}
}  // namespace

TEST_CASE("a node that was passivated is passive after a restart, until somebody activates it") {
  world w(3);
  REQUIRE(w.done(w.call(0, wire::passivate_node{})));
  for (int i = 0; i < 2; ++i) {
    w.restart(0);
    CHECK(w.run_until([&] { return w.phase(0) == passive; }));
    const auto lock = w.lock(0);
    REQUIRE(w.over(lock));
    CHECK(refusal(w.answers(lock).list.back()) == errc::passive);
  }
  REQUIRE(w.done(w.call(0, wire::activate_node{})));
  w.restart(0);
  CHECK(w.run_until([&] { return w.phase(0) == active; }));
  const auto lock = w.lock(0);
  CHECK(w.run_until([&] { return w.granted(lock); }));
}

TEST_CASE("a node that ends on its way to active or to passive is passive after a restart") {
  world w(3);
  const bool up = GENERATE(true, false);
  if (up) REQUIRE(w.done(w.call(0, wire::passivate_node{})));
  w.cut(0);
  const auto change = up ? w.call(0, wire::activate_node{}, 60'000ms) : w.call(0, wire::passivate_node{60s});
  w.run(100ms);
  REQUIRE_FALSE(w.answers(change).over);
  w.kill(0);
  w.cut(0, false);
  w.restart(0);
  CHECK(w.run_until([&] { return w.phase(0) == passive; }));
  w.run(10s);
  CHECK(w.phase(0) == passive);
}

TEST_CASE("a new disk begins anew, as an active node") {
  world w(3);
  REQUIRE(w.done(w.call(0, wire::passivate_node{})));
  w.kill(0);
  w.wipe(0);
  w.restart(0);
  CHECK(w.run_until([&] { return w.phase(0) == active; }, 60s));
}

TEST_CASE("a change of state is answered when a crash can't undo it") {
  world w(3);
  for (const bool up : {false, true}) {
    w.hold_disk(0);
    const auto change = up ? w.call(0, wire::activate_node{}) : w.call(0, wire::passivate_node{0s});
    w.run(2s);
    CHECK_FALSE(w.answers(change).over);
    w.release_disk(0);
    REQUIRE(w.done(change));
  }
}

TEST_CASE("all members see who is passive, also without a majority") {
  world w(5);
  engine::call_id events = w.call(1, wire::follow_events{0, true});
  REQUIRE(w.run_until([&] { return seen(w, 1, 0) == wire::member_activity::active; }));
  REQUIRE(w.done(w.call(0, wire::passivate_node{})));
  for (std::size_t i = 0; i < 5; ++i) {
    CHECK(w.run_until([&] { return seen(w, i, 0) == wire::member_activity::passive; }, 1s));
    CHECK(expect<wire::status_info>(w.ask(i, wire::get_status{})).passive == std::vector<std::string>{"a"});
  }
  w.restart(0);
  CHECK(w.run_until([&] { return seen(w, 1, 0) == wire::member_activity::passive; }));
  w.restart(1);
  CHECK(w.run_until([&] { return seen(w, 1, 0) == wire::member_activity::passive; }));
  CHECK(expect<wire::status_info>(w.ask(1, wire::get_status{})).passive == std::vector<std::string>{"a"});
  REQUIRE(w.done(w.call(0, wire::activate_node{})));
  CHECK(w.run_until([&] { return seen(w, 1, 0) == wire::member_activity::active; }, 1s));
  for (const std::size_t i : {2, 3, 4}) w.kill(i);
  w.run(10s);
  REQUIRE(w.done(w.call(0, wire::passivate_node{})));
  CHECK(w.run_until([&] { return seen(w, 1, 0) == wire::member_activity::passive; }, 2s));
  CHECK(seen(w, 1, 2) == wire::member_activity::unknown);
  std::vector<std::string> told;
  for (const auto& a : w.answers(events).list)
    if (const auto* e = get_if<wire::event_out>(&a); e && (e->kind == "member.passive" || e->kind == "member.active"))
      told.push_back(e->kind + " " + e->fields.at("node"));
  CHECK(told == std::vector<std::string>{"member.passive a"});
}

TEST_CASE("others see that a node is about to be passive while it still works") {
  engine::options o;
  o.gate_delay = 2s;
  world w(3, o);
  const auto change = w.call(0, wire::passivate_node{});
  CHECK(w.run_until([&] { return seen(w, 1, 0) == wire::member_activity::passive; }, 1s));
  const auto lock = w.lock(0);
  CHECK(w.run_until([&] { return w.granted(lock); }, 100ms));
  CHECK_FALSE(w.answers(change).over);
}
