// The jobs of a new cluster that is founded from a snapshot.
#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "catch.hpp"
#include "node/new_cluster.hpp"
#include "services/snapshots/protocol.hpp"
#include "unit/calendar/zones.hpp"
#include "unit/engine/job_world.hpp"

using namespace coterie;
using namespace coterie::test;

namespace {

struct restorable_jobs : job_world {
  using ids = std::vector<std::string>;

  void add_job(const std::string& id, machine::job_config config) {
    wire::add_job r;
    r.job.id = id;
    r.job.config = std::move(config);
    expect<wire::job_added>(ask(0, r));
  }

  /// Takes a snapshot, and replaces the cluster with one that is founded from it after `outage`.
  machine::restored_jobs restore_after(duration outage, const calendar::zone_set* zones = nullptr) {
    const auto page = expect<wire::snapshot_page>(ask(0, wire::read_snapshot{}));
    REQUIRE_FALSE(page.more);
    kill(0);
    pass(outage);
    std::vector<machine::record> records;
    for (const auto& [key, value] : page.items)
      if (auto r = *wire::decode_record(key, value); engine::concerns_first_node(r)) records.push_back(std::move(r));
    machine::machine state;
    state.restore(records);
    const engine::new_cluster founded{"default",     7,          node_id{1, 2}, "a",
                                      address_of(0), page.index, page.term,     now().wall};
    auto affected = engine::lose_due_runs(founded, state, zones);
    auto writes = engine::state_writes(state);
    for (auto& write : engine::first_node(founded, state)) writes.push_back(std::move(write));
    disk(0) = {};
    disk(0).install_begin();
    disk(0).install_chunk(page.items);
    disk(0).install_commit(writes);
    restart(0);
    REQUIRE(run_until_active());
    return affected;
  }

  /// Registers the runner, and returns the jobs that start within the next seconds.
  ids started(const std::string& name = "backup") {
    const auto registered = runner(0, name);
    run(5s);
    ids all;
    for (const auto& r : runs(registered)) all.push_back(r.run.job);
    std::ranges::sort(all);
    return all;
  }
};

}  // namespace

TEST_CASE("a restore records the times since the snapshot as lost, except with rerun_if_lost") {
  restorable_jobs w;
  const auto start = w.now().wall;
  const calendar::once_schedule soon{start + 1min};
  w.add_job("j", {.runner = "backup", .when = calendar::interval_schedule{3min, start + 3min}, .params = {}});
  w.add_job("once", {.runner = "backup", .when = soon, .params = {}, .on_failure = "alarm"});
  w.add_job("dependent", {.runner = "backup", .when = {}, .params = {}, .after = "once"});
  w.add_job("later", {.runner = "backup", .when = calendar::once_schedule{start + 1h}, .params = {}});
  w.add_job("paused", {.runner = "backup", .when = soon, .params = {}});
  w.add_job("rerun", {.runner = "backup", .when = soon, .params = {}, .rerun_if_lost = true});
  expect<wire::job_ordered>(w.ask(0, wire::order_job{"paused", machine::job_order::pause}));

  CHECK(w.restore_after(10min).lost == restorable_jobs::ids{"j", "once"});
  expect<wire::job_ordered>(w.ask(0, wire::order_job{"paused", machine::job_order::resume}));
  CHECK(w.started() == restorable_jobs::ids{"rerun"});
  CHECK(w.started("alarm") == restorable_jobs::ids{"once.failure.1"});
  const auto lost = w.recorded();
  CHECK(lost.what == machine::outcome::lost);
  CHECK(lost.scheduled == start + 9min);
  CHECK(lost.coalesced == 3);
  CHECK(w.job().next == start + 12min);
}

TEST_CASE("a restore repeats no active run, and keeps a retry only until it is due") {
  const bool has_failed = GENERATE(false, true), is_due = GENERATE(false, true);
  restorable_jobs w;
  w.add_job("j",
            {.runner = "backup", .when = calendar::once_schedule{}, .params = {}, .retries = 1, .retry_pause = 1min});
  const auto first = w.first_run(w.runner());
  if (has_failed) expect<wire::done>(w.finish(first, machine::outcome::failed));
  const bool is_retried = has_failed && !is_due;
  CHECK(w.restore_after(is_due ? 2min : 50s).lost.empty() == is_retried);
  const auto runner = w.runner();
  w.run(40s);
  CHECK(w.runs(runner).size() == (is_retried ? 1u : 0u));
  CHECK((w.recorded().what == machine::outcome::lost) == !is_retried);
}

TEST_CASE("a restore keeps a time that still waits for its jitter") {
  restorable_jobs w;
  w.add_job("j", {.runner = "backup", .when = calendar::once_schedule{}, .params = {}, .jitter = 1h});
  const auto delay = machine::delay_of(w.job());
  REQUIRE(delay > 1min);
  CHECK(w.restore_after(delay - 3s).lost.empty());
  CHECK(w.started() == restorable_jobs::ids{"j"});
}

TEST_CASE("a restore computes times in the job's zone, and pauses a job whose zone is unknown") {
  const bool is_known = GENERATE(false, true);
  const auto berlin = std::make_shared<const calendar::zone_set>(calendar::set_of({calendar::berlin()}));
  restorable_jobs w;
  w.tell(0, engine::zones_in{berlin});
  w.add_job("j", {.runner = "backup", .when = calendar::cron_schedule{"0 0 12 * * ?", "Europe/Berlin"}, .params = {}});
  const auto noon = w.job().next.value();
  const auto affected = w.restore_after(noon - w.now().wall + 1min, is_known ? berlin.get() : nullptr);
  CHECK((is_known ? affected.lost : affected.paused) == restorable_jobs::ids{"j"});
  w.tell(0, engine::zones_in{berlin});
  expect<wire::job_ordered>(w.ask(0, wire::order_job{"j", machine::job_order::resume}));
  CHECK(w.started().empty());
  CHECK(w.recorded().scheduled == noon);
  CHECK(w.job().next == noon + 24h);
}
