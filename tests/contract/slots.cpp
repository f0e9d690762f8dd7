// A handler occupies its slot until it returns, across sessions, and blocks no other slot. The rule is the same for job
// runners, queue workers and journal consumers. In each case, a handler on node 0 ignores the end of its work.
#include <string>
#include <vector>

#include "catch.hpp"
#include "services/journals/protocol.hpp"
#include "services/queues/protocol.hpp"
#include "services/transactions/protocol.hpp"
#include "unit/engine/client_session.hpp"
#include "unit/engine/job_world.hpp"

using namespace coterie;
using namespace coterie::test;

namespace {

struct slot_nodes : job_world {
  slot_nodes() : job_world(3) {
    REQUIRE(run_until([&] { return (*this)[0].look().machine->globals().level == newest_level; }));
  }

  /// Interrupts all work on node 0, and waits until that node is active again.
  void interrupt(const std::string& cause) {
    if (cause == "passivation") {
      REQUIRE(is<wire::done>(ask(0, wire::passivate_node{}, 2min)));
      REQUIRE(is<wire::done>(ask(0, wire::activate_node{})));
      return;
    }
    const auto session = (*this)[0].look().session;
    if (cause == "pause") {
      pass(1min);
    } else {
      REQUIRE(cause == "partition");
      cut(0);
      run(30s);
      cut(0, false);
    }
    REQUIRE(run_until([&] { return (*this)[0].look().session > session; }));
    REQUIRE(run_until_active());
  }

  void add_job(const std::string& id, const std::string& runner_name = "backup",
               machine::misfire_policy on_misfire = machine::misfire_policy::skip) {
    wire::add_job add;
    add.job.id = id;
    add.job.config.runner = runner_name;
    add.job.config.when = calendar::once_schedule{};
    add.job.config.on_misfire = on_misfire;
    expect<wire::job_added>(ask(0, add));
  }

  /// Returns the summary of the warning about hung handlers as node 1 reports it, or an empty string.
  std::string warning() {
    for (const auto& c : expect<wire::status_info>(ask(1, wire::get_status{})).conditions)
      if (c.code == "job_behind_hung_handler") return c.summary;
    return {};
  }

  /// Lets time pass while the client renews its session, and returns its active runs.
  std::vector<machine::job_run_record> runs_after(std::chrono::seconds time, const client_session& client) {
    for (; time > 0s; time -= 1s) {
      client.renew(*this, 0);
      run(1s);
    }
    std::vector<machine::job_run_record> all;
    for (const auto* r : jobs_in(*(*this)[0].look().machine).running_in(client.header.session)) all.push_back(*r);
    return all;
  }

  /// Starts a run of the job "j", which continues after the cluster has recorded its outcome.
  wire::run_job abandoned_run(engine::call_id backup, const std::string& cause) {
    add_job("j");
    auto hung = first_run(backup);
    if (cause != "cancellation") interrupt(cause);
    if (cause == "cancellation" || cause == "passivation")
      expect<wire::job_ordered>(ask(0, wire::order_job{"j", machine::job_order::abandon}));
    REQUIRE(run_until([&] { return job().running.empty(); }));
    return hung;
  }

  void end_delivery(const wire::queue_entry& entry, const std::string& cause) {
    if (cause == "cancellation" || cause == "purge") {
      const auto action = cause == "purge" ? machine::entry_action::purge : machine::entry_action::cancel;
      expect<wire::entries_changed>(ask(0, wire::change_entries{"q", action}));
    } else if (cause == "transaction") {
      machine::step_kv completion;
      completion.delivery = {"q", entry.id, entry.fence, true, ""};
      REQUIRE(expect<wire::kv_stepped>(ask(0, wire::step_kv{completion})).done);
    } else if (cause == "timeout") {
      run(5s);
    } else {
      interrupt(cause);
    }
  }

  std::vector<wire::queue_entry> deliveries(engine::call_id worker) {
    std::vector<wire::queue_entry> all;
    for (const auto& answer : answers(worker).list)
      if (const auto* given = get_if<wire::entry_given>(&answer)) all.push_back(given->entry);
    return all;
  }

  std::size_t active_entries() {
    const wire::list_entries list{"q", {.states = machine::bit_of(machine::entry_state::active), .type = "later"}};
    return expect<wire::entry_page>(ask(0, list)).entries.size();
  }
};

}  // namespace

TEST_CASE_METHOD(slot_nodes, "a hung job run occupies exactly one slot until it returns") {
  const std::string cause = GENERATE("partition", "pause", "passivation", "cancellation");
  const auto slots = GENERATE(1u, 2u);
  CAPTURE(cause, slots);
  REQUIRE(is<wire::done>(ask(0, wire::set_places{slots})));
  const auto backup = runner();
  const auto hung = abandoned_run(backup, cause);
  for (const auto* id : {"x", "y", "z"}) add_job(id);
  run(3s);
  REQUIRE(runs(backup).size() == slots);
  CHECK_THAT(warning(), Catch::Matchers::ContainsSubstring("slots on " + name(0)));
  CHECK(is<wire::done>(finish(hung)) == (cause == "passivation" || cause == "cancellation"));
  run(5s);
  CHECK(runs(backup).size() == slots + 1);
  CHECK(warning().empty());
  CHECK(counted(0, "job_runs.unavailable") == 0);
}

TEST_CASE_METHOD(slot_nodes, "a node whose job slots are all hung neither keeps nor loses later runs") {
  REQUIRE(is<wire::done>(ask(0, wire::set_places{1})));
  const auto backup = runner();
  abandoned_run(backup, "cancellation");
  CHECK(warning().empty());
  add_job("x", "backup", machine::misfire_policy::fire_once);
  run(70s);
  SECTION("another node gets them") {
    const auto other = runner(1);
    CHECK(run_until([&] { return runs(other).size() == 1; }, 1s));
  }
  SECTION("the slot is freed when the runner's process exits") {
    cancel(0, backup);
    run(70s);
    const auto restarted = runner();
    CHECK(run_until([&] { return runs(restarted).size() == 1; }, 1s));
  }
  SECTION("a runner with its own executor needs no slot") {
    const auto other = call(0, wire::add_runner{.runner = "mail", .apart = true});
    add_job("y", "mail");
    CHECK(first_run(other).run.job == "y");
  }
}

TEST_CASE_METHOD(slot_nodes, "the run of a removed job occupies its slot until it returns") {
  REQUIRE(is<wire::done>(ask(0, wire::set_places{1})));
  const auto backup = runner();
  add_job("j");
  const auto removed = first_run(backup);
  REQUIRE(is<wire::done>(ask(0, wire::remove_job{"j"})));
  add_job("x");
  run(3s);
  CHECK(runs(backup).size() == 1);
  finish(removed);
  CHECK(run_until([&] { return runs(backup).size() == 2; }, 1s));
}

TEST_CASE_METHOD(slot_nodes, "a run that waits for a slot is not missed, even if the leader changes") {
  REQUIRE(is<wire::done>(ask(0, wire::set_places{1})));
  const auto backup = runner();
  add_job("j");
  const auto first = first_run(backup);
  wire::add_job dependent;
  dependent.job.id = "dependent";
  dependent.job.config = {.runner = "backup", .when = {}, .params = {}, .catch_up = 2s, .after = "j"};
  expect<wire::job_added>(ask(0, dependent));
  for (const auto* id : {"x", "y"}) add_job(id);
  finish(first);
  for (std::size_t started = 2; started < 4; ++started) {
    run(5s);
    REQUIRE(is<wire::done>(ask(0, wire::transfer_leadership{name((*leader() + 1) % 3)})));
    run(5s);
    REQUIRE(runs(backup).size() == started);
    finish(runs(backup).back());
  }
  CHECK(run_until([&] { return runs(backup).size() == 4; }, 1s));
}

TEST_CASE_METHOD(slot_nodes, "a client's runner gets no runs for its hung slots, and stays registered") {
  client_session client(*this);
  REQUIRE(client.renew(*this, 0).level == newest_level);
  const auto own = GENERATE(0u, 2u);
  const auto slots = own != 0 ? own : machine::usual_places;
  const auto set_hung = [&](std::uint32_t hung) {
    expect<wire::done>(client.write(*this, 0, wire::client_runner{"backup", true, {own, hung}}));
  };
  set_hung(slots - 1);
  for (const auto* id : {"j", "x"}) add_job(id);
  const auto assigned = runs_after(3s, client);
  REQUIRE(assigned.size() == 1);

  set_hung(slots);
  const machine::finish_run requeue{"j", assigned[0].fence, machine::outcome::unavailable, "", now().wall};
  expect<wire::done>(client.write(*this, 0, wire::client_finish{requeue}));
  add_job("y");
  CHECK(runs_after(70s, client).empty());
  CHECK_THAT(warning(), Catch::Matchers::ContainsSubstring("slots on shop/web"));
  SECTION("its handlers return") {
    if (GENERATE(false, true)) REQUIRE(is<wire::done>(ask(0, wire::transfer_leadership{name((*leader() + 1) % 3)})));
    run(10s);  // The leader takes a client for silent after half of its TTL.
    runs_after(1s, client);
    set_hung(slots - 2);
    const auto resumed = runs_after(1s, client);
    REQUIRE(resumed.size() == (own != 0 ? 3 : 2));  // Without a hung handler, runs queue up behind its own slots.
    CHECK(resumed[0].job + resumed[1].job == "jx");
  }
  SECTION("another runner appears") {
    const auto other = runner(1);
    CHECK(run_until([&] { return runs(other).size() == 3; }, 1s));
    CHECK(warning().empty());
  }
  SECTION("its other runners have their own slots") {
    expect<wire::done>(client.write(*this, 0, wire::client_runner{"mail", true, {1, 0}}));
    REQUIRE(is<wire::done>(ask(1, wire::set_places{1})));
    const auto other = runner(1, "mail");
    for (const auto* id : {"m", "n", "o"}) add_job(id, "mail");
    CHECK(runs_after(1s, client).size() == 2);  // One queues up there, because both runners are busy.
    CHECK(runs(other).size() == 1);
  }
}

TEST_CASE_METHOD(slot_nodes, "a time that passes during an outage is missed, although a handler outlasts the outage") {
  REQUIRE(is<wire::done>(ask(0, wire::set_places{1})));
  const auto backup = runner();
  add_job("long");
  const auto hung = first_run(backup);
  wire::add_job add;
  add.job.id = "j";
  add.job.config = {"backup", calendar::once_schedule{now().wall + 30s}, {}, machine::misfire_policy::skip};
  expect<wire::job_added>(ask(0, add));
  interrupt("pause");
  run(10s);
  finish(hung);
  run(5s);
  CHECK(recorded().what == machine::outcome::skipped);
}

TEST_CASE_METHOD(slot_nodes, "a hung job run on its own executor occupies no slot") {
  REQUIRE(is<wire::done>(ask(0, wire::set_places{1})));
  abandoned_run(call(0, wire::add_runner{.runner = "backup", .apart = true}), "cancellation");
  const auto other = runner(0, "mail");
  add_job("x", "mail");
  CHECK(first_run(other).run.attempt == 1);
}

TEST_CASE_METHOD(slot_nodes, "a hung queue handler occupies exactly one slot until it returns") {
  const std::string cause =
      GENERATE("partition", "pause", "passivation", "cancellation", "purge", "transaction", "timeout");
  const auto slots = GENERATE(1u, 2u);
  CAPTURE(cause, slots);
  const auto worker = call(0, wire::work_queue{"q", slots});
  const machine::queue_item first{.handler_timeout = cause == "timeout" ? 1s : 0s, .attempts = 1};
  expect<wire::appended>(ask(0, wire::add_entries{"q", {first}}));
  REQUIRE(run_until([&] { return !deliveries(worker).empty(); }));
  const auto hung = deliveries(worker).front();
  end_delivery(hung, cause);
  expect<wire::appended>(ask(0, wire::add_entries{"q", std::vector(3, machine::queue_item{"later", "m"})}));
  run(5s);
  CHECK(deliveries(worker).size() == slots);
  CHECK(active_entries() < slots);
  ask(0, wire::end_entry{"q", {.fence = hung.fence}});
  run(5s);
  CHECK(deliveries(worker).size() == slots + 1);
}

TEST_CASE_METHOD(slot_nodes, "a hung journal handler blocks only its own cursor, until it returns") {
  const std::string cause = GENERATE("partition", "pause", "passivation", "reset");
  CAPTURE(cause);
  const auto append = [&] { return expect<wire::appended>(ask(0, wire::append_journal{"orders", "", {{"t", "m"}}})); };
  const wire::begin_process process{"orders", 10, "index"};
  append();
  const auto hung = expect<wire::entries>(ask(0, process));
  if (cause == "reset")
    REQUIRE(is<wire::done>(ask(0, wire::reset_journal{"orders", "index"})));
  else
    interrupt(cause);
  const auto later = append().ids.at(0);
  const auto waiter = call(0, process);
  run(1s);
  CHECK(answers(waiter).list.empty());
  CHECK(expect<wire::entries>(ask(0, wire::begin_process{"orders", 10, "mail"})).list.size() == 2);
  CHECK(expect<wire::entries>(ask(1, process)).list.size() == 2);
  REQUIRE(is<wire::done>(ask(0, wire::end_process{"orders", hung.token, hung.list.at(0).id, "index"})));
  CHECK(expect<wire::entries>(answers(waiter).list.at(0)).list.at(0).id == later);
}
