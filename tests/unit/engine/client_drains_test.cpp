// The work of inactive client sessions whose handlers ignore the stop request, and an instance's last known state.
#include <algorithm>
#include <optional>

#include "catch.hpp"
#include "services/queues/queues.hpp"
#include "unit/engine/client_session.hpp"
#include "unit/engine/job_world.hpp"

using namespace coterie;
using namespace coterie::test;

namespace {

constexpr duration long_drain = 70s;

/// A client that polls one node, and never reports the outcome of its deliveries.
struct stuck_client : client_session {
  explicit stuck_client(job_world& world) : client_session(world), w(world) {}

  void start_run(bool rerun_if_lost = false, machine::overlap_policy on_overlap = machine::overlap_policy::skip) {
    expect<wire::done>(write(w, node, wire::client_runner{"backup"}));
    wire::add_job add;
    add.job.id = "j";
    add.job.config.runner = "backup";
    add.job.config.when = calendar::interval_schedule{1s, {}};
    add.job.config.rerun_if_lost = rerun_if_lost;
    add.job.config.on_overlap = on_overlap;
    expect<wire::job_added>(w.ask(node, add));
    REQUIRE(poll_until(10s, [&] { return !state.deliveries.empty(); }));
  }
  void start_entry(machine::queue_item item) {
    expect<wire::appended>(w.ask(0, wire::add_entries{"q", {std::move(item)}}));
    expect<wire::done>(write(w, 0, wire::client_work{{"q", 1}}));
    REQUIRE(poll_until(10s, [&] { return !state.entries.empty(); }));
  }
  wire::queue_info queue() { return expect<wire::queue_list>(w.ask(0, wire::list_queues{"q"})).queues.at(0); }
  void set_passive(bool passive) {
    expect<wire::done>(w.ask(node, wire::set_instance_state{{opening().open.instance, passive}}));
  }
  /// Returns how long it took until the condition held, or nullopt if it did not within the limit.
  template <class Condition>
  std::optional<duration> poll_until(duration limit, Condition holds) {
    for (const auto begin = w.now().steady; w.now().steady < begin + limit;) {
      w.ask(node, own(wire::client_renew{}));
      const auto response = w.ask(node, own(wire::client_poll{state.index, state.deliveries, 1s}));
      if (!is<wire::client_state>(response)) continue;  // The cluster is electing a leader.
      state = expect<wire::client_state>(response);
      if (holds()) return w.now().steady - begin;
    }
    return std::nullopt;
  }
  void keep_polling(duration time) {
    poll_until(time, [] { return false; });
  }
  wire::response finish(std::uint64_t fence, machine::outcome what = machine::outcome::success) {
    return write(w, node, wire::client_finish{{"j", fence, what, "", w.now().wall}});
  }
  machine::job_run_record first_run() {
    return expect<wire::run_list>(w.ask(node, wire::job_history{"j", 1'000})).runs.back().run;
  }

  job_world& w;
  std::size_t node = 0;
  wire::client_state state{};
};

}  // namespace

TEST_CASE("client drains: a run blocks its job until it returns") {
  job_world w(3);
  stuck_client c(w);
  c.start_run();
  const auto fence = c.state.deliveries.at(0).fence;
  const auto other_runner = w.runner(1);
  SECTION("an operator passivates its client") { c.set_passive(true); }
  SECTION("it is cancelled") { expect<wire::job_ordered>(w.ask(1, wire::order_job{"j", machine::job_order::cancel})); }
  SECTION("its job is removed and added again") {
    expect<wire::done>(w.ask(1, wire::remove_job{"j"}));
    w.schedule();
  }
  CHECK(!c.poll_until(15s, [&] { return !c.state.runs.empty(); }));
  CHECK(w.runs(other_runner).empty());
  CHECK_THAT(w.hung_handlers(), Catch::Matchers::ContainsSubstring("j (on shop/web"));
  c.set_passive(true);
  expect<wire::done>(c.finish(fence));
  w.first_run(other_runner);
  CHECK(w.hung_handlers().empty());
}

TEST_CASE("client drains: a run with rerun_if_lost that fails during the drain is lost") {
  const std::string drain = GENERATE("none", "in the log", "reported");
  const bool rerun_if_lost = GENERATE(true, false);
  CAPTURE(drain, rerun_if_lost);
  job_world w;
  stuck_client c(w);
  c.start_run(rerun_if_lost);
  if (drain == "in the log") c.set_passive(true);
  machine::finish_run end{"j", c.state.deliveries.at(0).fence, machine::outcome::failed, "", w.now().wall};
  end.draining = drain == "reported";
  expect<wire::done>(c.write(w, 0, wire::client_finish{end}));
  CHECK(c.first_run().what == (rerun_if_lost && drain != "none" ? machine::outcome::lost : machine::outcome::failed));
}

TEST_CASE("client drains: an abandoned run is asked to stop, and stays a delivery until it returns") {
  job_world w(3);
  stuck_client c(w);
  c.start_run();
  const auto hung = c.state.deliveries.at(0);
  expect<wire::job_ordered>(w.ask(1, wire::order_job{"j", machine::job_order::abandon}));
  CHECK(c.poll_until(10s, [&] { return !c.state.runs.empty(); }));
  CHECK(c.state.stop == std::vector{hung});
  CHECK(c.state.deliveries.size() == 2);
  expect<wire::done>(c.finish(hung.fence));
  CHECK(c.poll_until(10s, [&] { return c.state.stop.empty(); }));
  CHECK(c.first_run().what == machine::outcome::aborted);
}

TEST_CASE("client drains: a removed job's run that has not reached its client never starts") {
  job_world w;
  stuck_client c(w);
  c.start_run();
  c.state.deliveries.clear();  // The response was lost.
  expect<wire::done>(w.ask(0, wire::remove_job{"j"}));
  w.schedule("j", 1h);
  REQUIRE(c.poll_until(10s, [&] { return !c.state.runs.empty(); }));
  CHECK(c.state.runs[0].runner.empty());
  expect<wire::done>(c.finish(c.state.runs[0].run.fence, machine::outcome::unavailable));
  CHECK(w.job().running.empty());
  CHECK(w.job().owed.empty());
}

TEST_CASE("client drains: a queue entry stays with its handler until the session is revoked") {
  job_world w(3);
  stuck_client c(w);
  c.start_entry({"t", "m"});
  c.set_passive(true);
  c.keep_polling(long_drain);
  CHECK(c.queue().taken == 1);
  const auto waiting = expect<wire::status_info>(w.ask(1, wire::get_status{})).conditions.back();
  CHECK(waiting.summary == fmt::format("the queue q has the entry 1 at the passive instance shop/web (session {})",
                                       c.header.session.value));
  CHECK_THAT(waiting.remedy, Catch::Matchers::Matches(".*coterie instance revoke.*"));
  expect<wire::done>(w.ask(0, wire::revoke_session{c.header.session}));
  w.run(2 * client_session::ttl);
  CHECK(c.queue().due == 1);
}

TEST_CASE("an application whose running instances have all been passive for a while is named") {
  job_world w(3);
  stuck_client c(w);
  const auto is_named = [&] {
    return std::ranges::any_of(expect<wire::status_info>(w.ask(1, wire::get_status{})).conditions, [](const auto& x) {
      return x.is("no_active_instance") && x.subjects == std::vector<std::string>{"shop"};
    });
  };
  CHECK(!c.poll_until(25s, is_named));
  c.set_passive(true);
  CHECK(!c.poll_until(15s, is_named));
  REQUIRE(c.poll_until(15s, is_named));
  SECTION("until it is activated") { c.set_passive(false); }
  SECTION("until another instance starts") {
    expect<wire::client_opened>(
        w.ask(0, wire::client_open{{.credential = {2, 0}, .instance = {"shop", "other"}, .ttl = client_session::ttl}}));
  }
  CHECK(c.poll_until(5s, [&] { return !is_named(); }));
}

TEST_CASE("a handler timeout counts only if the client polls after it") {
  job_world w(3);
  stuck_client c(w);
  c.start_entry({.handler_timeout = 2s, .attempts = 1});
  const bool is_alive = GENERATE(false, true);
  if (is_alive) {
    REQUIRE(c.poll_until(10s, [&] { return !c.state.stop.empty(); }));
    CHECK(c.state.timed_out == c.state.deliveries);
    c.keep_polling(1s);
  }
  w.run(2 * client_session::ttl);
  CHECK(c.queue().aside == (is_alive ? 1 : 0));
  CHECK(c.queue().due == (is_alive ? 0 : 1));
  CHECK(c.queue().failure_streak == 1);
}

TEST_CASE("an instance's last known state needs no quorum, but a replica that has been current") {
  active_nodes w(3);
  const bool passive = GENERATE(false, true);
  auto opening = client_session::opening();
  opening.open.named = true;
  expect<wire::client_opened>(w.ask(0, opening));
  if (passive) expect<wire::done>(w.ask(0, wire::set_instance_state{{opening.open.instance, true}}));
  const wire::get_instance_state read{opening.open.instance};
  SECTION("after a graceful stop") {
    w.ask(0, wire::stop_node{});
    w.run(3s);
  }
  SECTION("after an immediate crash") {}
  for (std::size_t i = 0; i < w.size(); ++i) w.kill(i);
  w.restart(0);
  w.run(10s);
  CHECK(expect<wire::instance_state>(w.ask(0, read)).passive == passive);

  w.wipe(0);
  w.restart(0);
  w.run(10s);
  CHECK(refusal(w.ask(0, read)) == errc::unavailable);
}

TEST_CASE("a founder that has never received the log does not know an instance's state") {
  nodes w(3);
  w.lose = [](std::size_t, std::size_t, const wire::peer_message& m) { return holds_alternative<raft::message>(m); };
  REQUIRE(w.run_until([&] { return w[0].look().machine != nullptr; }));
  w.run(10s);
  CHECK(refusal(w.ask(0, wire::get_instance_state{{"shop", "web"}})) == errc::unavailable);
}
