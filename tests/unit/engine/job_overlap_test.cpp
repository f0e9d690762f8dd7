// A run blocks its job's id until its code has returned, its session has ended, or an operator abandons it.
#include <string>

#include "catch.hpp"
#include "unit/engine/job_world.hpp"

using namespace coterie;
using namespace coterie::test;

namespace {

/// A node on which the first run of the job "j" ignores all stop requests.
struct overlap_world : job_world {
  explicit overlap_world(bool is_local) : backup(runner()) {
    add.local = is_local;
    add.job.id = "j";
    add.job.config.runner = "backup";
    add.job.config.when = calendar::interval_schedule{1s, {}};
    expect<wire::job_added>(ask(0, add));
    hung = first_run(backup);
  }
  std::uint64_t order(machine::job_order what) {
    return expect<wire::job_ordered>(ask(0, wire::order_job{"j", what})).count;
  }
  void remove_job() { expect<wire::done>(ask(0, wire::remove_job{"j"})); }
  void interrupt(const std::string& cause) {
    if (cause == "cancellation") {
      CHECK(order(machine::job_order::cancel) == 1);
    } else if (cause == "drain") {
      const auto began = now().steady;
      expect<wire::done>(ask(0, wire::passivate_node{1s}, 2min));
      CHECK(now().steady < began + 6s);
      expect<wire::done>(ask(0, wire::activate_node{}));
    } else {
      remove_job();
      expect<wire::job_added>(ask(0, add));
    }
  }
  bool starts_next_run() {
    return run_until([&] { return runs(backup).size() == 2; }, 3s);
  }
  std::size_t count_recorded(machine::outcome what) {
    std::size_t n = 0;
    for (const auto& r : expect<wire::run_list>(ask(0, wire::job_history{"j", 100})).runs) n += r.run.what == what;
    return n;
  }

  engine::call_id backup;
  wire::add_job add;
  wire::run_job hung;
};

}  // namespace

TEST_CASE("overlap: a run blocks its job's id until it returns or is abandoned") {
  const std::string cause = GENERATE("cancellation", "drain", "removal");
  const bool is_local = GENERATE(false, true), abandons = GENERATE(false, true);
  CAPTURE(cause, is_local, abandons);
  overlap_world w(is_local);
  w.interrupt(cause);
  CHECK(w.hung_handlers().empty());
  w.run(15s);
  CHECK(w.runs(w.backup).size() == 1);
  CHECK_THAT(w.hung_handlers(), Catch::Matchers::EndsWith("j (on " + w.name(0) + ", despite a " + cause + ")"));
  if (abandons) {
    const auto stops = w.stops(w.backup);
    CHECK(w.order(machine::job_order::abandon) == 1);
    CHECK(w.stops(w.backup) == stops + 1);
    CHECK(w.starts_next_run());
  }
  expect<wire::done>(w.finish(w.hung));
  CHECK(w.starts_next_run());
  CHECK(w.hung_handlers().empty());
  CHECK(w.count_recorded(machine::outcome::success) == (cause != "removal" && !abandons ? 1 : 0));
  CHECK(w.count_recorded(machine::outcome::aborted) == (cause != "removal" && abandons ? 1 : 0));
}

TEST_CASE("overlap: the run of a removed job can be cancelled and abandoned, and nothing remains of it") {
  overlap_world w(GENERATE(false, true));
  w.remove_job();
  CHECK(refusal(w.ask(0, wire::list_jobs{"j", ""})) == errc::not_found);
  CHECK(refusal(w.ask(0, wire::order_job{"j", machine::job_order::run})) == errc::not_found);
  CHECK(w.stops(w.backup) == 0);
  CHECK(w.order(machine::job_order::cancel) == 1);
  CHECK(w.stops(w.backup) == 1);
  SECTION("it returns") {
    expect<wire::done>(w.finish(w.hung));
    CHECK(refusal(w.ask(0, wire::order_job{"j", machine::job_order::abandon})) == errc::not_found);
  }
  SECTION("its process exits") {
    w.cancel(0, w.backup);
    w.run(100ms);
    CHECK(refusal(w.ask(0, wire::order_job{"j", machine::job_order::abandon})) == errc::not_found);
  }
  SECTION("it is abandoned on a passive node") {
    expect<wire::done>(w.ask(0, wire::passivate_node{1s}, 2min));
    CHECK(w.order(machine::job_order::abandon) == 1);
  }
  SECTION("it is abandoned") {
    CHECK(w.order(machine::job_order::abandon) == 1);
    CHECK(is<wire::done>(w.ask(0, wire::passivate_node{1min}, 5s)));
    expect<wire::done>(w.ask(0, wire::activate_node{}));
    expect<wire::job_added>(w.ask(0, w.add));
    CHECK(w.starts_next_run());
  }
}

TEST_CASE("overlap: a run that schedules its own job again is no hung handler, and the job continues") {
  overlap_world w(false);
  w.add.job.config.when = calendar::once_schedule{w.now().wall + 20s};
  w.add.job.config.retries = 1;
  w.add.job.config.retry_pause = 0s;
  w.interrupt("removal");
  w.run(18s);
  CHECK(w.hung_handlers().empty());
  expect<wire::done>(w.finish(w.hung, machine::outcome::failed));
  CHECK(w.job().owed.empty());
  CHECK(w.starts_next_run());
  CHECK(w.count_recorded(machine::outcome::failed) == 0);
}

TEST_CASE("overlap: a job that its own run schedules for the present starts when that run returns") {
  overlap_world w(GENERATE(false, true));
  w.add.job.config.when = calendar::once_schedule{};
  w.interrupt("removal");
  CHECK(!w.starts_next_run());
  expect<wire::done>(w.finish(w.hung));
  CHECK(w.starts_next_run());
}

TEST_CASE("overlap: a job that allows it does not wait for the run of a removed job") {
  overlap_world w(false);
  w.add.job.config.on_overlap = machine::overlap_policy::allow;
  w.interrupt("removal");
  CHECK(w.starts_next_run());
}
