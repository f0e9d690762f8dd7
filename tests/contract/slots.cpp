// A handler occupies its slot until it returns, across sessions, and blocks no other slot. The rule is the same for job
// runners, queue workers and journal consumers. In each case, a handler on node 0 ignores the end of its work.
#include <string>
#include <vector>

#include "catch.hpp"
#include "services/journals/protocol.hpp"
#include "services/queues/protocol.hpp"
#include "services/transactions/protocol.hpp"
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

  void add_job(const std::string& id, const std::string& runner_name = "backup") {
    wire::add_job add;
    add.job.id = id;
    add.job.config.runner = runner_name;
    add.job.config.when = calendar::once_schedule{};
    expect<wire::job_added>(ask(0, add));
  }

  /// Starts a run of the job "j", which continues after the cluster has recorded its outcome.
  wire::run_job abandoned_run(engine::call_id backup, const std::string& cause) {
    add_job("j");
    auto hung = first_run(backup);
    if (cause == "cancellation")
      expect<wire::job_ordered>(ask(0, wire::order_job{"j", machine::job_order::cancel}));
    else
      interrupt(cause);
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
  CHECK(refusal(finish(hung)) == errc::lock_lost);
  run(5s);
  CHECK(runs(backup).size() == slots + 1);
  // Runs are returned to the leader only while every slot is hung.
  if (slots > 1) CHECK(counted(0, "job_runs.unavailable") == 0);
}

TEST_CASE_METHOD(slot_nodes, "a node whose job slots are all hung neither keeps nor loses later runs") {
  REQUIRE(is<wire::done>(ask(0, wire::set_places{1})));
  const auto backup = runner();
  abandoned_run(backup, "cancellation");
  add_job("x");
  run(70s);  // A run waits only for a minute if no node has its runner.
  SECTION("another node gets them") {
    const auto other = runner(1);
    CHECK(run_until([&] { return runs(other).size() == 1; }, 2min));
  }
  SECTION("the slot is freed when the runner's process exits") {
    cancel(0, backup);
    const auto restarted = runner();
    CHECK(run_until([&] { return runs(restarted).size() == 1; }, 2min));
  }
  SECTION("a runner with its own executor needs no slot") {
    const auto other = call(0, wire::add_runner{.runner = "mail", .apart = true});
    add_job("y", "mail");
    CHECK(first_run(other).run.job == "y");
  }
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
